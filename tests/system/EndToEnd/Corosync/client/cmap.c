#include "client.h"
#include <corosync/cmap.h>

#define ROUND_TRIP(name, type, value) do { \
        type stored; \
        MUST(cmap_set_##name(handle, "test." #name, value)); \
        MUST(cmap_get_##name(handle, "test." #name, &stored)); \
        printf(#name " %.20Lg\n", (long double)stored); \
    } while (0)

static void print_value(const char *label, struct cmap_notify_value value)
{
    printf(" %s=%d:", label, value.type);
    for (size_t i = 0; i < value.len; i++)
        printf("%02x", ((const unsigned char *)value.data)[i]);
}

static void on_key(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key, struct cmap_notify_value value,
    struct cmap_notify_value old, void *label)
{
    printf("%s event=%d %s", (const char *)label, event, key);
    print_value("new", value);
    print_value("old", old);
    puts("");
}

static void store_values(cmap_handle_t handle)
{
    char *text, bytes[2];
    size_t length = sizeof bytes;
    cmap_value_types_t type;
    uint32_t number;
    ROUND_TRIP(int8, int8_t, INT8_MIN);
    ROUND_TRIP(uint8, uint8_t, UINT8_MAX);
    ROUND_TRIP(int16, int16_t, INT16_MIN);
    ROUND_TRIP(uint16, uint16_t, UINT16_MAX);
    ROUND_TRIP(int32, int32_t, INT32_MIN);
    ROUND_TRIP(uint32, uint32_t, UINT32_MAX);
    ROUND_TRIP(int64, int64_t, INT64_MIN);
    ROUND_TRIP(uint64, uint64_t, UINT64_MAX);
    ROUND_TRIP(float, float, 1.5f);
    ROUND_TRIP(double, double, -2.25);
    MUST(cmap_set_string(handle, "test.string", "some text"));
    MUST(cmap_get_string(handle, "test.string", &text));
    puts(text);
    free(text);
    MUST(cmap_set(handle, "test.binary", "a\0b", 3, CMAP_VALUETYPE_BINARY));
    SHOW(cmap_inc(handle, "test.uint8"));
    SHOW(cmap_dec(handle, "test.int16"));
    SHOW(cmap_inc(handle, "test.string"));
    SHOW(cmap_get(handle, "test.binary", bytes, &length, &type));
    SHOW(cmap_get_uint32(handle, "test.uint8", &number));
    SHOW(cmap_get_uint32(handle, "test.missing", &number));
    SHOW(cmap_delete(handle, "test.missing"));
    SHOW(cmap_set_uint8(handle, "x", 1));
    SHOW(cmap_set_uint8(handle, "bad name", 1));
    SHOW(cmap_set(handle, "test.short", "a", 1, CMAP_VALUETYPE_UINT32));
    SHOW(cmap_set_string(handle, "totem.cluster_name", "other"));
    SHOW(cmap_delete(handle, "nodelist.local_node_pos"));
}

static void iterate(cmap_handle_t handle)
{
    char key[CMAP_KEYNAME_MAXLEN + 1];
    cmap_iter_handle_t iteration;
    cmap_value_types_t type;
    cs_error_t result;
    size_t length;
    MUST(cmap_iter_init(handle, "test.", &iteration));
    while ((result = cmap_iter_next(handle, iteration, key, &length, &type)) == CS_OK)
        printf("%s type=%d length=%zu\n", key, type, length);
    printf("iteration ends: %s\n", cs_strerror(result));
    MUST(cmap_iter_finalize(handle, iteration));
    SHOW(cmap_iter_next(handle, iteration, key, &length, &type));
}

static void track(cmap_handle_t handle, const char *key, int32_t kinds, int events)
{
    cmap_track_handle_t tracker;
    cmap_handle_t writer;
    int fd;
    MUST(cmap_initialize_map(&writer, CMAP_MAP_ICMAP));
    MUST(cmap_fd_get(handle, &fd));
    MUST(cmap_track_add(handle, key, kinds, on_key, (void *)key, &tracker));
    MUST(cmap_set_uint8(writer, "tracked.key", 1));
    MUST(cmap_set_uint8(writer, "tracked.key", 1));
    MUST(cmap_set_string(writer, "tracked.key", "two"));
    MUST(cmap_delete(writer, "tracked.key"));
    while (events--) {
        wait_readable(fd);
        MUST(cmap_dispatch(handle, CS_DISPATCH_ONE));
    }
    MUST(cmap_track_delete(handle, tracker));
    MUST(cmap_finalize(writer));
}

void call_cmap(const char *argument)
{
    cmap_handle_t handle;
    MUST(cmap_initialize(&handle));
    store_values(handle);
    iterate(handle);
    track(handle, "tracked.", CMAP_TRACK_PREFIX | CMAP_TRACK_ADD | CMAP_TRACK_MODIFY | CMAP_TRACK_DELETE, 3);
    track(handle, "tracked.key", CMAP_TRACK_DELETE, 1);
    MUST(cmap_finalize(handle));
}
