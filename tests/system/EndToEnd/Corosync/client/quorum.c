#include "client.h"
#include <corosync/quorum.h>
#include <corosync/votequorum.h>

static void on_quorum(quorum_handle_t handle, uint32_t quorate, struct quorum_ring_id ring, uint32_t count, const uint32_t *nodes)
{
    printf("quorate=%u ring=%u.%" PRIx64, quorate, ring.nodeid, ring.seq);
    print_ids("nodes", nodes, count);
    puts("");
}

static void on_quorum_v0(quorum_handle_t handle, uint32_t quorate, uint64_t sequence, uint32_t count, uint32_t *nodes)
{
    on_quorum(handle, quorate, (struct quorum_ring_id){ 0, sequence }, count, nodes);
}

static void on_nodes(quorum_handle_t handle, struct quorum_ring_id ring, uint32_t count, const uint32_t *nodes,
    uint32_t joined_count, const uint32_t *joined, uint32_t left_count, const uint32_t *left)
{
    printf("nodelist ring=%u.%" PRIx64, ring.nodeid, ring.seq);
    print_ids("nodes", nodes, count);
    print_ids("joined", joined, joined_count);
    print_ids("left", left, left_count);
    puts("");
}

static int compare_nodes(const void *one, const void *other)
{
    return (int)((const votequorum_node_t *)one)->nodeid - (int)((const votequorum_node_t *)other)->nodeid;
}

static void on_votes(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count, votequorum_node_t nodes[])
{
    qsort(nodes, count, sizeof *nodes, compare_nodes);   /* corosync does not sort this list */
    printf("votes context=%" PRIu64 " quorate=%u", context, quorate);
    for (uint32_t i = 0; i < count; i++)
        printf(" %u:%u", nodes[i].nodeid, nodes[i].state);
    puts("");
}

static void on_voters(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring, uint32_t count, uint32_t nodes[])
{
    printf("voters context=%" PRIu64 " ring=%u.%" PRIx64, context, ring.nodeid, ring.seq);
    print_ids("nodes", nodes, count);
    puts("");
}

static votequorum_handle_t connect_votequorum(void)
{
    votequorum_callbacks_t callbacks = { on_votes, NULL, on_voters };
    votequorum_handle_t handle;
    MUST(votequorum_initialize(&handle, &callbacks));
    return handle;
}

void call_quorum(const char *argument)
{
    quorum_callbacks_t callbacks = { on_quorum_v0 };
    quorum_handle_t handle;
    uint32_t type;
    int quorate, fd;
    MUST(quorum_initialize(&handle, &callbacks, &type));
    MUST(quorum_getquorate(handle, &quorate));
    printf("type=%u quorate=%d\n", type, quorate);
    SHOW(quorum_trackstop(handle));
    MUST(quorum_fd_get(handle, &fd));
    MUST(quorum_trackstart(handle, CS_TRACK_CHANGES | CS_TRACK_CURRENT));
    wait_readable(fd);
    MUST(quorum_dispatch(handle, CS_DISPATCH_ONE));
    SHOW(quorum_trackstart(handle, CS_TRACK_CHANGES));
    SHOW(quorum_trackstop(handle));
    SHOW(quorum_trackstop(handle));
    MUST(quorum_finalize(handle));
}

void call_votequorum(const char *argument)
{
    votequorum_handle_t handle = connect_votequorum();
    struct votequorum_info info;
    for (unsigned int node = 0; node <= 3; node++) {
        MUST(votequorum_getinfo(handle, node, &info));
        printf("node=%u state=%u votes=%u expected=%u highest=%u total=%u quorum=%u flags=%u device=%u'%s'\n", info.node_id,
            info.node_state, info.node_votes, info.node_expected_votes, info.highest_expected, info.total_votes, info.quorum, info.flags,
            info.qdevice_votes, info.qdevice_name);
    }
    SHOW(votequorum_getinfo(handle, 99, &info));
    SHOW(votequorum_setvotes(handle, 99, 1));
    SHOW(votequorum_setexpected(handle, 0));
    SHOW(votequorum_qdevice_unregister(handle, "none"));
    SHOW(votequorum_trackstop(handle));
    MUST(votequorum_finalize(handle));
}

void change_votes(const char *what)
{
    votequorum_handle_t handle = connect_votequorum();
    MUST(strcmp(what, "expected") == 0 ? votequorum_setexpected(handle, 1) : votequorum_setvotes(handle, 1, 2));
}

void watch_quorum(const char *argument)
{
    quorum_model_v1_data_t model = { QUORUM_MODEL_V1, on_quorum, on_nodes };
    quorum_handle_t handle;
    uint32_t type;
    MUST(quorum_model_initialize(&handle, QUORUM_MODEL_V1, (quorum_model_data_t *)&model, &type, NULL));
    MUST(quorum_trackstart(handle, CS_TRACK_CHANGES));
    MUST(quorum_dispatch(handle, CS_DISPATCH_BLOCKING));
}

void watch_votequorum(const char *argument)
{
    votequorum_handle_t handle = connect_votequorum();
    MUST(votequorum_trackstart(handle, 7, CS_TRACK_CHANGES));
    MUST(votequorum_dispatch(handle, CS_DISPATCH_BLOCKING));
}
