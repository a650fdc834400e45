/*
 * cpg-in-turn SIZE COUNT
 *
 * The pattern of upstream's cpgbound: a single thread multicasts a message, dispatches what is there,
 * and repeats. Reads the rest at the end and prints one line:
 *   result SIZE MESSAGES SECONDS
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <corosync/cpg.h>

#include "clock.h"

static long delivered;

static void deliver(cpg_handle_t handle, const struct cpg_name *name, uint32_t nodeid, uint32_t pid,
	void *message, size_t length)
{
	(void)handle, (void)name, (void)nodeid, (void)message, (void)length;
	if (pid == (uint32_t)getpid()) delivered++;
}

static void confchg(cpg_handle_t handle, const struct cpg_name *name, const struct cpg_address *members,
	size_t member_count, const struct cpg_address *left, size_t left_count,
	const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)name, (void)members, (void)member_count;
	(void)left, (void)left_count, (void)joined, (void)joined_count;
}

static void check(const char *what, cs_error_t error, long sent)
{
	if (error == CS_OK) return;
	fprintf(stderr, "%s: %d after %ld sent, %ld delivered\n", what, error, sent, delivered);
	exit(3);
}

int main(int argc, char **argv)
{
	cpg_callbacks_t callbacks = { .cpg_deliver_fn = deliver, .cpg_confchg_fn = confchg };
	struct cpg_name group = { .length = 7, .value = "in turn" };
	size_t size = argc == 3 ? strtoul(argv[1], NULL, 10) : 0;
	long count = argc == 3 ? atol(argv[2]) : 0;
	struct iovec message = { .iov_base = calloc(1, size + 1), .iov_len = size };
	cpg_handle_t handle;
	double start;

	if (count <= 0) {
		fprintf(stderr, "usage: cpg-in-turn SIZE COUNT\n");
		return 2;
	}
	check("cpg_initialize", cpg_initialize(&handle, &callbacks), 0);
	check("cpg_join", cpg_join(handle, &group), 0);
	start = now();
	for (long sent = 0; sent < count; sent++) {
		cs_error_t error;

		do {
			error = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &message, 1);
		} while (error == CS_ERR_TRY_AGAIN);
		check("cpg_mcast_joined", error, sent);
		check("cpg_dispatch", cpg_dispatch(handle, CS_DISPATCH_ALL), sent);
	}
	while (delivered < count) check("cpg_dispatch", cpg_dispatch(handle, CS_DISPATCH_ONE), count);
	printf("result %zu %ld %.3f\n", size, delivered, now() - start);
	return 0;
}
