/*
 * cpg-members --count N
 *
 * Joins N groups, "members 0" to "members N-1", each on a connection of its own; prints "ready" when it is
 * in all of them, takes their events, and ends with its standard input.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <corosync/cpg.h>

#define ATTEMPTS 1000
#define PAUSE_US 20000
#define MAX_COUNT 1000

static int joined;

static void deliver(cpg_handle_t handle, const struct cpg_name *name, uint32_t nodeid, uint32_t pid,
	void *message, size_t length)
{
	(void)handle, (void)name, (void)nodeid, (void)pid, (void)message, (void)length;
}

static void confchg(cpg_handle_t handle, const struct cpg_name *name, const struct cpg_address *members,
	size_t member_count, const struct cpg_address *left, size_t left_count,
	const struct cpg_address *list, size_t joined_count)
{
	size_t i;

	(void)handle, (void)name, (void)members, (void)member_count, (void)left, (void)left_count;
	for (i = 0; i < joined_count; i++) {
		if (list[i].pid == (uint32_t)getpid() && list[i].reason == CPG_REASON_JOIN) {
			joined++;
		}
	}
}

static void check(const char *what, cs_error_t error)
{
	if (error != CS_OK) {
		fprintf(stderr, "%s: %d\n", what, error);
		exit(3);
	}
}

static cpg_handle_t member(int number)
{
	cpg_callbacks_t callbacks = { .cpg_deliver_fn = deliver, .cpg_confchg_fn = confchg };
	struct cpg_name group;
	cpg_handle_t handle;
	cs_error_t error = CS_ERR_LIBRARY;
	int attempt;

	group.length = (uint32_t)snprintf(group.value, sizeof(group.value), "members %d", number);
	for (attempt = 0; attempt < ATTEMPTS && error != CS_OK; attempt++) {
		error = cpg_initialize(&handle, &callbacks);
		if (error != CS_OK) {
			usleep(PAUSE_US);
		}
	}
	check("cpg_initialize", error);
	while ((error = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN) {
		usleep(PAUSE_US);
	}
	check("cpg_join", error);
	return handle;
}

int main(int argc, char **argv)
{
	static cpg_handle_t handles[MAX_COUNT];
	static struct pollfd polled[MAX_COUNT + 1];
	int count = argc == 3 && strcmp(argv[1], "--count") == 0 ? atoi(argv[2]) : 0;
	int reported = 0;
	int i;

	if (count < 1 || count > MAX_COUNT) {
		fprintf(stderr, "usage: cpg-members --count N\n");
		return 2;
	}
	for (i = 0; i < count; i++) {
		handles[i] = member(i);
		check("cpg_fd_get", cpg_fd_get(handles[i], &polled[i].fd));
		polled[i].events = POLLIN;
	}
	polled[count].fd = STDIN_FILENO;
	polled[count].events = POLLIN;
	for (;;) {
		for (i = 0; i < count; i++) {
			if (cpg_dispatch(handles[i], CS_DISPATCH_ALL) != CS_OK) {
				return 0;
			}
		}
		if (joined >= count && !reported) {
			reported = 1;
			printf("ready\n");
			fflush(stdout);
		}
		if (poll(polled, (nfds_t)count + 1, -1) < 0 || polled[count].revents != 0) {
			return 0;
		}
	}
}
