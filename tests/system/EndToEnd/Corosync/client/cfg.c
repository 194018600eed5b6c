#include "client.h"
#include <arpa/inet.h>
#include <corosync/cfg.h>

static corosync_cfg_shutdown_reply_flags_t answer;

static void on_shutdown(corosync_cfg_handle_t handle, corosync_cfg_shutdown_flags_t flags)
{
    printf("asked flags=%d\n", flags);
    MUST(corosync_cfg_replyto_shutdown(handle, answer));
}

static corosync_cfg_handle_t connect_cfg(void)
{
    corosync_cfg_callbacks_t callbacks = { on_shutdown };
    corosync_cfg_handle_t handle;
    MUST(corosync_cfg_initialize(&handle, &callbacks));
    return handle;
}

void call_cfg(const char *argument)
{
    corosync_cfg_handle_t handle = connect_cfg();
    corosync_cfg_node_address_t addresses[CFG_MAX_LINKS];
    struct corosync_cfg_node_status_v1 status;
    unsigned int node;
    int count, fd;
    MUST(corosync_cfg_fd_get(handle, &fd));
    MUST(corosync_cfg_local_get(handle, &node));
    printf("local node %u\n", node);
    for (node = 0; node <= 3; node++) {
        struct sockaddr_in address;
        MUST(corosync_cfg_get_node_addrs(handle, node, CFG_MAX_LINKS, &count, addresses));
        memcpy(&address, addresses[0].address, sizeof address);
        printf("node=%u addresses=%d family=%d %s\n", node, count, address.sin_family, inet_ntoa(address.sin_addr));
    }
    MUST(corosync_cfg_node_status_get(handle, 2, CFG_NODE_STATUS_V1, &status));
    printf("node=%u reachable=%u\n", status.nodeid, status.reachable);
    for (const struct corosync_knet_link_status_v1 *link = status.link_status; link < status.link_status + 2; link++)
        printf("enabled=%u connected=%u from '%s' to '%s'\n", link->enabled, link->connected, link->src_ipaddr, link->dst_ipaddr);
    SHOW(corosync_cfg_get_node_addrs(handle, 99, CFG_MAX_LINKS, &count, addresses));
    SHOW(corosync_cfg_node_status_get(handle, 99, CFG_NODE_STATUS_V1, &status));
    SHOW(corosync_cfg_kill_node(handle, 99, "no such node"));
    SHOW(corosync_cfg_reopen_log_files(handle));
    SHOW(corosync_cfg_reload_config(handle));
    MUST(corosync_cfg_finalize(handle));
}

void answer_shutdown(const char *reply)
{
    corosync_cfg_handle_t handle = connect_cfg();
    answer = strcmp(reply, "yes") == 0 ? COROSYNC_CFG_SHUTDOWN_FLAG_YES : COROSYNC_CFG_SHUTDOWN_FLAG_NO;
    SHOW(corosync_cfg_trackstart(handle, 0));
    MUST(corosync_cfg_dispatch(handle, CS_DISPATCH_BLOCKING));
}

void request_shutdown(const char *argument)
{
    corosync_cfg_handle_t handle = connect_cfg();
    SHOW(corosync_cfg_try_shutdown(handle, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST));
}

void kill_node(const char *node)
{
    corosync_cfg_handle_t handle = connect_cfg();
    SHOW(corosync_cfg_kill_node(handle, (unsigned int)atoi(node), "a test"));
}
