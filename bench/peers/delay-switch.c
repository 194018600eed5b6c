// An Ethernet switch that delays every frame by a fixed time. It needs no netem, which some kernels lack.
//
//   delay-switch MICROSECONDS INTERFACE...
//
// A batch that the sender's kernel has not segmented yet passes as one frame, as it does on a bridge.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/virtio_net.h>
#include <net/if.h>
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>

enum { PORTS_MAX = 8, FRAME_BYTES_MAX = 66 * 1024, QUEUE_BYTES = 8 << 20, RECEIVE_BUFFER_BYTES = 16 << 20, READS_PER_PORT = 32 };

struct frame {
    int64_t due_ns;
    int port, length;   // a length of 0 means that the next frame is at the start of the queue
    unsigned char bytes[];
};

static struct pollfd ports[PORTS_MAX];
static unsigned char addresses[PORTS_MAX][ETH_ALEN];   // each port leads to one host
static int port_count;

static _Alignas(struct frame) unsigned char queue[QUEUE_BYTES];
static size_t head, tail;

static int64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static size_t stored_size(size_t length) { return (sizeof(struct frame) + length + 15) & ~(size_t)15; }

static int open_port(const char *name) {
    struct sockaddr_ll address = { .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL), .sll_ifindex = if_nametoindex(name) };
    int port = socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK, 0), on = 1, bytes = RECEIVE_BUFFER_BYTES;
    if (port < 0 || address.sll_ifindex == 0 || setsockopt(port, SOL_PACKET, PACKET_VNET_HDR, &on, sizeof on)
        || setsockopt(port, SOL_PACKET, PACKET_IGNORE_OUTGOING, &on, sizeof on)
        || setsockopt(port, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes)
        || setsockopt(port, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes) || bind(port, (struct sockaddr *)&address, sizeof address))
        err(1, "cannot open %s", name);
    return port;
}

// Returns the place for the next frame, or NULL while the queue is full.
static struct frame *reserve(void) {
    size_t needed = stored_size(FRAME_BYTES_MAX) + sizeof(struct frame);
    if (head == tail) head = tail = 0;
    if (tail >= head && QUEUE_BYTES - tail < needed) {
        if (head == 0) return NULL;
        ((struct frame *)(queue + tail))->length = 0;
        tail = 0;
    }
    return tail < head && head - tail < needed ? NULL : (struct frame *)(queue + tail);
}

static void receive(int port, int64_t delay_ns) {
    struct frame *frame;
    for (int reads = 0; reads < READS_PER_PORT && (frame = reserve()); reads++) {
        ssize_t length = recv(ports[port].fd, frame->bytes, FRAME_BYTES_MAX, 0);
        if (length < 0 && errno == EAGAIN) return;
        if (length < (ssize_t)sizeof(struct virtio_net_hdr) + ETH_HLEN) err(1, "cannot receive");
        *frame = (struct frame){ .due_ns = now_ns() + delay_ns, .port = port, .length = length };
        memcpy(addresses[port], frame->bytes + sizeof(struct virtio_net_hdr) + ETH_ALEN, ETH_ALEN);
        tail += stored_size(length);
    }
}

static void forward(const struct frame *frame) {
    int target = -1;
    for (int port = 0; port < port_count; port++)
        if (memcmp(addresses[port], frame->bytes + sizeof(struct virtio_net_hdr), ETH_ALEN) == 0) target = port;
    for (int port = 0; port < port_count; port++) {
        if (port == frame->port || (target >= 0 && port != target)) continue;
        // A full queue at the receiver drops the frame, as in any switch.
        if (send(ports[port].fd, frame->bytes, frame->length, 0) < 0 && errno != ENOBUFS) err(1, "cannot send");
    }
}

// Forwards the frames that are due. Returns the time until the next one, or -1 if there is none.
static int64_t forward_due(void) {
    while (head != tail) {
        struct frame *frame = (struct frame *)(queue + head);
        int64_t wait_ns = frame->length == 0 ? 0 : frame->due_ns - now_ns();
        if (wait_ns > 0) return wait_ns;
        if (frame->length > 0) forward(frame);
        head = frame->length == 0 ? 0 : head + stored_size(frame->length);
    }
    return -1;
}

int main(int argc, char **argv) {
    int64_t delay_ns = argc > 1 ? 1000 * atoll(argv[1]) : 0;
    port_count = argc - 2;
    if (delay_ns <= 0 || delay_ns >= 1000000000 || port_count < 2 || port_count > PORTS_MAX)
        errx(64, "usage: delay-switch MICROSECONDS INTERFACE..., with a delay below a second and 2 to %d interfaces", PORTS_MAX);
    for (int port = 0; port < port_count; port++) ports[port] = (struct pollfd){ .fd = open_port(argv[port + 2]), .events = POLLIN };
    if (prctl(PR_SET_TIMERSLACK, 1)) err(1, "cannot request exact timers");
    for (;;) {
        struct timespec wait = { .tv_nsec = forward_due() };
        if (ppoll(ports, port_count, wait.tv_nsec < 0 ? NULL : &wait, NULL) < 0) err(1, "cannot wait");
        for (int port = 0; port < port_count; port++)
            if (ports[port].revents) receive(port, delay_ns);
    }
}
