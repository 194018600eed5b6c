/* A client of corosync's five libraries. It prints every result and callback, so that two servers can be compared line by line. */
#pragma once
#include <corosync/corotypes.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

/* Any call may return CS_ERR_TRY_AGAIN while the ring changes or flow control is on. */
#define RETRY(call) ({ cs_error_t retried; while ((retried = (call)) == CS_ERR_TRY_AGAIN) usleep(1000); retried; })
/* Prints the call with its result. */
#define SHOW(call) printf("%s: %s\n", #call, cs_strerror(RETRY(call)))
/* Prints the call and exits with 1 unless it succeeds. */
#define MUST(call) require(#call, RETRY(call))

void require(const char *call, cs_error_t result);
void wait_readable(int fd);
void print_ids(const char *label, const uint32_t *ids, size_t count);

/* The modes. Each takes the second command-line argument. */
typedef void mode(const char *argument);
mode call_cpg, call_odd_names, watch_cpg, never_read, flood, burst, churn;
mode call_quorum, call_votequorum, change_votes, watch_quorum, watch_votequorum;
mode call_cmap;
mode call_cfg, answer_shutdown, request_shutdown, kill_node;
