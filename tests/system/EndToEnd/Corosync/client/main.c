#include "client.h"
#include <poll.h>

enum { EVENT_TIMEOUT_MS = 20000 };

static const struct { const char *name; mode *run; } modes[] = {
    { "cpg", call_cpg }, { "odd-names", call_odd_names }, { "watch-cpg", watch_cpg },
    { "never-read", never_read }, { "flood", flood }, { "burst", burst }, { "churn", churn },
    { "quorum", call_quorum }, { "votequorum", call_votequorum }, { "change-votes", change_votes },
    { "watch-quorum", watch_quorum }, { "watch-votequorum", watch_votequorum },
    { "cmap", call_cmap },
    { "cfg", call_cfg }, { "answer-shutdown", answer_shutdown }, { "request-shutdown", request_shutdown }, { "kill-node", kill_node },
};

void require(const char *call, cs_error_t result)
{
    if (result == CS_OK)
        return;
    printf("%s: %s\n", call, cs_strerror(result));
    exit(1);
}

void wait_readable(int fd)
{
    struct pollfd readable = { fd, POLLIN, 0 };
    require("wait for an event", poll(&readable, 1, EVENT_TIMEOUT_MS) == 1 ? CS_OK : CS_ERR_TIMEOUT);
}

void print_ids(const char *label, const uint32_t *ids, size_t count)
{
    printf(" %s=[", label);
    for (size_t i = 0; i < count; i++)
        printf(i ? " %u" : "%u", ids[i]);
    printf("]");
}

int main(int argc, char **argv)
{
    setlinebuf(stdout);
    for (size_t i = 0; argc > 1 && i < sizeof modes / sizeof *modes; i++) {
        if (strcmp(argv[1], modes[i].name) == 0) {
            modes[i].run(argc > 2 ? argv[2] : "");
            return 0;
        }
    }
    fprintf(stderr, "usage: client MODE [ARGUMENT]\n");
    return 64;
}
