#include "client.h"
#include <corosync/cpg.h>
#include <signal.h>

enum { FRAGMENTED_BYTES = 3000000, FLOOD_BYTES = 65536, FLOOD_MESSAGES = 4096, BURST_MESSAGES = 20000 };

static unsigned char payload[FRAGMENTED_BYTES];
static int events;

static uint32_t checksum(const void *data, size_t length)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < length; i++)
        sum = sum * 31 + ((const unsigned char *)data)[i];
    return sum;
}

static void print_process(uint32_t node, uint32_t pid)
{
    /* Only the output of node 1 is compared. Another node's process ids can equal those of this node. */
    printf("%u/%s", node, node == 1 && pid == (uint32_t)getpid() ? "self" : "other");
}

static void print_members(const char *label, const struct cpg_address *members, size_t count, bool has_reason)
{
    printf(" %s=[", label);
    for (size_t i = 0; i < count; i++) {
        printf("%s", i ? " " : "");
        print_process(members[i].nodeid, members[i].pid);
        if (has_reason)
            printf(":%u", members[i].reason);
    }
    printf("]");
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *message, size_t length)
{
    printf("message group=%u:%x bytes=%zu:%x from ", group->length, checksum(group->value, group->length), length,
        checksum(message, length));
    print_process(node, pid);
    puts("");
    events++;
}

static void count_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *message, size_t length)
{
    events++;
}

static void on_change(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members, size_t count,
    const struct cpg_address *left, size_t left_count, const struct cpg_address *joined, size_t joined_count)
{
    printf("change group=%u:%x", group->length, checksum(group->value, group->length));
    print_members("members", members, count, false);
    print_members("left", left, left_count, true);
    print_members("joined", joined, joined_count, true);
    puts("");
    events++;
}

static void on_ring(cpg_handle_t handle, struct cpg_ring_id ring, uint32_t count, const uint32_t *nodes)
{
    printf("ring=%u.%" PRIx64, ring.nodeid, ring.seq);
    print_ids("nodes", nodes, count);
    puts("");
    events++;
}

static struct cpg_name name_of(const char *text)
{
    struct cpg_name name = { 0 };
    name.length = (uint32_t)snprintf(name.value, sizeof name.value, "%s", text);
    return name;
}

static void read_events(cpg_handle_t handle, int count)
{
    int fd;
    MUST(cpg_fd_get(handle, &fd));
    for (events = 0; events < count;) {
        wait_readable(fd);
        MUST(cpg_dispatch(handle, CS_DISPATCH_ONE));
    }
}

static cs_error_t send_bytes(cpg_handle_t handle, size_t length)
{
    struct iovec parts[] = { { payload, length / 2 }, { payload + length / 2, length - length / 2 } };
    return cpg_mcast_joined(handle, CPG_TYPE_AGREED, parts, 2);
}

static cpg_handle_t connect_printing(void)
{
    cpg_model_v1_data_t model = { CPG_MODEL_V1, on_message, on_change, on_ring, CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF };
    cpg_handle_t handle;
    MUST(cpg_model_initialize(&handle, CPG_MODEL_V1, (cpg_model_data_t *)&model, NULL));
    return handle;
}

static cpg_handle_t join_silently(const char *name)
{
    cpg_callbacks_t callbacks = { count_message, NULL };
    struct cpg_name group = name_of(name);
    cpg_handle_t handle;
    MUST(cpg_initialize(&handle, &callbacks));
    MUST(cpg_join(handle, &group));
    return handle;
}

static void iterate(cpg_handle_t handle, cpg_iteration_type_t type, const struct cpg_name *group)
{
    struct cpg_iteration_description_t entry;
    cpg_iteration_handle_t iteration;
    cs_error_t result;
    MUST(cpg_iteration_initialize(handle, type, group, &iteration));
    while ((result = cpg_iteration_next(iteration, &entry)) == CS_OK) {
        printf("entry %.*s ", (int)entry.group.length, entry.group.value);
        print_process(entry.nodeid, entry.pid);
        puts("");
    }
    printf("iteration %d ends: %s\n", type, cs_strerror(result));
    MUST(cpg_iteration_finalize(iteration));
}

static void send_zero_copy(cpg_handle_t handle, size_t length)
{
    void *buffer;
    MUST(cpg_zcb_alloc(handle, length, &buffer));
    memcpy(buffer, payload, length);
    MUST(cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, buffer, length));
    read_events(handle, 1);
    MUST(cpg_zcb_free(handle, buffer));
}

void call_cpg(const char *argument)
{
    static const size_t sizes[] = { 0, 1, 1000, 70000, FRAGMENTED_BYTES };
    struct cpg_name group = name_of("calls"), other = name_of("other");
    cpg_handle_t handle = connect_printing(), second = connect_printing();
    struct cpg_address members[CPG_MEMBERS_MAX];
    int count = CPG_MEMBERS_MAX;
    unsigned int node;

    MUST(cpg_local_get(handle, &node));
    printf("local node %u\n", node);
    SHOW(cpg_leave(handle, &group));
    MUST(cpg_join(handle, &group));
    read_events(handle, 2);
    SHOW(cpg_join(handle, &other));
    SHOW(cpg_join(second, &group));
    for (size_t i = 0; i < sizeof payload; i++)
        payload[i] = (unsigned char)(i % 251);
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        MUST(send_bytes(handle, sizes[i]));
        read_events(handle, 1);
    }
    send_zero_copy(handle, 5000);
    MUST(cpg_membership_get(second, &group, members, &count));
    print_members("members", members, (size_t)count, false);
    puts("");
    iterate(second, CPG_ITERATION_NAME_ONLY, NULL);
    iterate(second, CPG_ITERATION_ONE_GROUP, &group);
    iterate(second, CPG_ITERATION_ONE_GROUP, &other);
    iterate(second, CPG_ITERATION_ALL, NULL);

    /* A message that is sent just before the leave is still delivered. */
    MUST(send_bytes(handle, 10));
    MUST(cpg_leave(handle, &group));
    read_events(handle, 2);
    /* Not compared: corosync 3.1.7 never completes the leave, so a second join hangs. */
    if (strcmp(argument, "rejoin") == 0) {
        MUST(cpg_join(handle, &other));
        read_events(handle, 1);
    }
    MUST(cpg_finalize(handle));
    MUST(cpg_finalize(second));
}

/* Joins groups whose names hold every byte value, are empty, or differ only in what an escape could confuse. */
void call_odd_names(const char *argument)
{
    struct cpg_name names[] = { { 128, "" }, { 128, "" }, { 128, "" }, { 0, "" }, { 1, "a" }, { 2, "a" }, { 4, "a%00" }, { 2, "a " } };
    for (int i = 0; i < 256; i++)
        names[i / 128].value[i % 128] = (char)i;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        cpg_handle_t handle = connect_printing();
        MUST(cpg_join(handle, &names[i]));
        MUST(send_bytes(handle, i));
        read_events(handle, 3);
    }
}

void watch_cpg(const char *name)
{
    struct cpg_name group = name_of(name);
    cpg_handle_t handle = connect_printing();
    MUST(cpg_join(handle, &group));
    MUST(send_bytes(handle, 5));
    MUST(cpg_dispatch(handle, CS_DISPATCH_BLOCKING));
}

/* Reads nothing until SIGCONT. */
void never_read(const char *name)
{
    cpg_handle_t handle = join_silently(name);
    MUST(send_bytes(handle, 1));
    read_events(handle, 1);
    puts("joined");
    raise(SIGSTOP);
    MUST(cpg_dispatch(handle, CS_DISPATCH_BLOCKING));
}

void flood(const char *name)
{
    cpg_handle_t handle = join_silently(name);
    for (int i = 0; i < FLOOD_MESSAGES; i++) {
        MUST(send_bytes(handle, FLOOD_BYTES));
        read_events(handle, 1);
    }
}

static void expect_next_number(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *message, size_t length)
{
    require("order", length == sizeof events && memcmp(message, &events, length) == 0 ? CS_OK : CS_ERR_MESSAGE_ERROR);
    events++;
}

/* Sends more messages than its event buffer holds before it reads any, and then stays connected. */
void burst(const char *name)
{
    cpg_callbacks_t callbacks = { expect_next_number, NULL };
    struct cpg_name group = name_of(name);
    cpg_handle_t handle;
    MUST(cpg_initialize(&handle, &callbacks));
    MUST(cpg_join(handle, &group));
    for (int number = 0; number < BURST_MESSAGES; number++) {
        struct iovec part = { &number, sizeof number };
        MUST(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1));
    }
    read_events(handle, BURST_MESSAGES);
    SHOW(cpg_dispatch(handle, CS_DISPATCH_ALL));
    printf("%d messages in order\n", events);
    pause();
}

/* Is inside some call at almost every moment, until it is killed. */
void churn(const char *name)
{
    struct cpg_name group = name_of(name);
    for (int round = 0;; round++) {
        cpg_handle_t handle = join_silently(name);
        MUST(send_bytes(handle, round % 4 == 3 ? FRAGMENTED_BYTES : 100));
        if (round % 2)
            MUST(cpg_leave(handle, &group));
        MUST(cpg_finalize(handle));
    }
}
