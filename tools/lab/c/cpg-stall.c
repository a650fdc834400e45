/*
 * cpg-stall INTERVAL_MS BYTES [random|trace]
 *
 * Prints "ready" when its first message has come back, and multicasts one in each interval until its input ends.
 * With "random", the interval is the mean. Then it prints the longest time in which none of its messages came back and
 * their median delay, in milliseconds, and how many messages of all senders it got in a second:
 *   stall 151.2 median 0.4 rate 200.0
 * With "trace", it also prints "back" and the time of the monotonic clock whenever one of its messages comes back.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <corosync/cpg.h>

#include "clock.h"

#define MAX_DELAYS 1000000
#define MAX_BYTES 1000000

static unsigned int self;
static int is_tracing;
static double delays[MAX_DELAYS];
static size_t count;
static size_t received;
static double ready_ms;
static double last_ms;
static double stall_ms;

static void note_gap(void)
{
	double now = now_ms();

	if (count > 0 && now - last_ms > stall_ms) {
		stall_ms = now - last_ms;
	}
	last_ms = now;
}

static void deliver(cpg_handle_t handle, const struct cpg_name *name, uint32_t nodeid, uint32_t pid,
	void *message, size_t length)
{
	double sent_ms;

	(void)handle, (void)name, (void)length;
	received++;
	if (nodeid != self || pid != (uint32_t)getpid()) {
		return;
	}
	note_gap();
	if (is_tracing) {
		printf("back %.1f\n", last_ms);
		fflush(stdout);
	}
	if (count == 0) {
		received = 0;
		ready_ms = last_ms;
		printf("ready\n");
		fflush(stdout);
	}
	memcpy(&sent_ms, message, sizeof(sent_ms));
	if (count < MAX_DELAYS) {
		delays[count++] = last_ms - sent_ms;
	}
}

static void check(const char *what, cs_error_t error)
{
	if (error != CS_OK && error != CS_ERR_TRY_AGAIN) {
		fprintf(stderr, "%s: %d\n", what, error);
		exit(3);
	}
}

static int ascending(const void *a, const void *b)
{
	return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

int main(int argc, char **argv)
{
	static char message[MAX_BYTES];
	cpg_callbacks_t callbacks = { .cpg_deliver_fn = deliver };
	struct cpg_name group = { .length = 9, .value = "cpg_stall" };
	struct pollfd events[2] = { { .events = POLLIN }, { .fd = STDIN_FILENO, .events = POLLIN } };
	double interval_ms = argc >= 3 ? atof(argv[1]) : 0;
	int is_random = argc > 3 && strcmp(argv[3], "random") == 0;
	struct iovec iovec = { .iov_base = message, .iov_len = argc >= 3 ? (size_t)atoi(argv[2]) : 0 };
	cpg_handle_t handle;
	cs_error_t error;
	double due_ms = 0;

	if (interval_ms <= 0 || iovec.iov_len < sizeof(double) || iovec.iov_len > MAX_BYTES) {
		fprintf(stderr, "usage: cpg-stall INTERVAL_MS BYTES [random|trace]\n");
		return 2;
	}
	is_tracing = argc > 3 && strcmp(argv[3], "trace") == 0;
	while ((error = cpg_initialize(&handle, &callbacks)) == CS_ERR_TRY_AGAIN) {
		usleep(50000);
	}
	check("cpg_initialize", error);
	while ((error = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN) {
		usleep(50000);
	}
	check("cpg_join", error);
	while ((error = cpg_local_get(handle, &self)) == CS_ERR_TRY_AGAIN) {
		usleep(50000);
	}
	check("cpg_local_get", error);
	check("cpg_fd_get", cpg_fd_get(handle, &events[0].fd));
	srand48(self * 7919L);
	while (events[1].revents == 0) {
		double now = now_ms();

		if (now >= due_ms) {
			memcpy(message, &now, sizeof(now));
			check("cpg_mcast_joined", cpg_mcast_joined(handle, CPG_TYPE_AGREED, &iovec, 1));
			due_ms = now + (is_random ? 2 * drand48() : 1) * interval_ms;
		}
		if (poll(events, 2, (int)(due_ms - now + 0.999)) > 0 && events[0].revents != 0) {
			check("cpg_dispatch", cpg_dispatch(handle, CS_DISPATCH_ALL));
		}
	}
	note_gap();
	qsort(delays, count, sizeof(double), ascending);
	printf("stall %.1f median %.2f rate %.1f\n", stall_ms, delays[count / 2],
		(double)received * 1e3 / (last_ms - ready_ms));
	return 0;
}
