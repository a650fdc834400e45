/*
 * request-bench
 *
 * Repeats an operation as fast as one synchronous client of Corosync's libraries can. Each line of standard input asks
 * for one measurement, and is answered with one line:
 *   OPERATION SIZE SECONDS
 *   result OPERATION CALLS SECONDS
 * OPERATIONS lists the operations, and what SIZE means for each.
 */
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <corosync/cpg.h>

#include "clock.h"

/* These declarations avoid a dependency on the development packages of the other libraries. */
typedef uint64_t handle_t;
extern int cmap_initialize(handle_t *handle);
extern int cmap_finalize(handle_t handle);
extern int cmap_dispatch(handle_t handle, int flags);
extern int cmap_set(handle_t handle, const char *key, const void *value, size_t length, int type);
extern int cmap_get(handle_t handle, const char *key, void *value, size_t *length, int *type);
extern int cmap_iter_init(handle_t handle, const char *prefix, handle_t *iteration);
extern int cmap_iter_next(handle_t handle, handle_t iteration, char *key, size_t *length, int *type);
extern int cmap_iter_finalize(handle_t handle, handle_t iteration);
extern int cmap_track_add(handle_t handle, const char *key, int32_t events, void (*notify)(void), void *context,
	handle_t *tracker);
extern int quorum_initialize(handle_t *handle, void *callbacks, uint32_t *type);
extern int quorum_getquorate(handle_t handle, int *quorate);
extern int votequorum_initialize(handle_t *handle, void *callbacks);
extern int votequorum_getinfo(handle_t handle, unsigned int nodeid, void *information);
extern int corosync_cfg_initialize(handle_t *handle, void *callbacks);
extern int corosync_cfg_node_status_get(handle_t handle, unsigned int nodeid, int version, void *status);
extern int corosync_cfg_reload_config(handle_t handle);

#define CMAP_VALUETYPE_BINARY 12
#define CMAP_TRACK_ADD_OR_MODIFY 6
#define CFG_NODE_STATUS_V1 1
#define KEY "bench.value"
#define TRACKED_KEY "bench.tracked"
#define MAX_SIZE 1000000u

static handle_t cmap, cpg, quorum, votequorum, cfg;
static size_t size;
/* The value or message that is sent, and the room for any answer. */
static uint64_t buffer[MAX_SIZE / sizeof(uint64_t)];
static uint32_t changes;

static void check(const char *what, int error)
{
	if (error == CS_OK) return;
	fprintf(stderr, "%s: %d\n", what, error);
	exit(3);
}

static void ignore(void) {}

/* The daemon ignores a write that changes nothing, so each value differs from the previous one. */
static void change(const char *key, size_t length)
{
	buffer[0] = changes++;
	check("cmap_set", cmap_set(cmap, key, buffer, length, CMAP_VALUETYPE_BINARY));
}

static void set(void)
{
	change(KEY, size);
}

static void get(void)
{
	size_t length = size;

	check("cmap_get", cmap_get(cmap, KEY, buffer, &length, NULL));
}

static void iterate(void)
{
	char key[256];
	size_t length, count = 0;
	handle_t iteration;

	snprintf(key, sizeof(key), "bench.%zu.", size);
	check("cmap_iter_init", cmap_iter_init(cmap, key, &iteration));
	for (; cmap_iter_next(cmap, iteration, key, &length, NULL) == CS_OK; count++)
		check("cmap_get", cmap_get(cmap, key, buffer, &length, NULL));
	check("cmap_iter_finalize", cmap_iter_finalize(cmap, iteration));
	if (count != size) check("the number of keys", CS_ERR_NOT_EXIST);
}

static void track(void)
{
	change(TRACKED_KEY, size);
	check("cmap_dispatch", cmap_dispatch(cmap, CS_DISPATCH_ONE));
}

static void connect_anew(void)
{
	handle_t another;

	check("cmap_initialize", cmap_initialize(&another));
	check("cmap_finalize", cmap_finalize(another));
}

static struct cpg_name group_of_size(void)
{
	struct cpg_name name = { 0 };

	name.length = (uint32_t)snprintf(name.value, sizeof(name.value), "bench.%zu", size);
	return name;
}

/* Connects, joins, and waits for the event that confirms the join. */
static handle_t joined(const struct cpg_name *name)
{
	cpg_callbacks_t callbacks = { 0 };
	handle_t handle;
	cs_error_t error;

	check("cpg_initialize", cpg_initialize(&handle, &callbacks));
	while ((error = cpg_join(handle, name)) == CS_ERR_TRY_AGAIN);
	check("cpg_join", error);
	check("cpg_dispatch", cpg_dispatch(handle, CS_DISPATCH_ONE));
	return handle;
}

static void join(void)
{
	struct cpg_name name = group_of_size();
	handle_t handle = joined(&name);

	check("cpg_leave", cpg_leave(handle, &name));
	check("cpg_dispatch", cpg_dispatch(handle, CS_DISPATCH_ONE));
	check("cpg_finalize", cpg_finalize(handle));
}

static void membership(void)
{
	struct cpg_name name = group_of_size();
	int count = CPG_MEMBERS_MAX;

	check("cpg_membership_get", cpg_membership_get(cpg, &name, (struct cpg_address *)buffer, &count));
}

static void multicast(void)
{
	struct iovec message = { buffer, size };

	check("cpg_mcast_joined", cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &message, 1));
	check("cpg_dispatch", cpg_dispatch(cpg, CS_DISPATCH_ONE));
}

/* Starts processes that stay in the group until this process ends. */
static void populate(void)
{
	struct cpg_name name = group_of_size();
	int ready[2];
	char byte = 0;

	if (pipe(ready) != 0) check("pipe", CS_ERR_LIBRARY);
	for (size_t i = 0; i < size; i++) {
		if (fork() == 0) {
			prctl(PR_SET_PDEATHSIG, SIGKILL);
			handle_t handle = joined(&name);

			if (write(ready[1], &byte, 1) == 1) cpg_dispatch(handle, CS_DISPATCH_BLOCKING);
			_exit(0);
		}
		if (read(ready[0], &byte, 1) != 1) check("read", CS_ERR_LIBRARY);
	}
}

static void quorate(void)
{
	check("quorum_getquorate", quorum_getquorate(quorum, (int *)buffer));
}

static void votes(void)
{
	check("votequorum_getinfo", votequorum_getinfo(votequorum, 0, buffer));
}

static void status(void)
{
	check("corosync_cfg_node_status_get", corosync_cfg_node_status_get(cfg, 2, CFG_NODE_STATUS_V1, buffer));
}

static void reload(void)
{
	check("corosync_cfg_reload_config", corosync_cfg_reload_config(cfg));
}

static void open_cmap(void)
{
	handle_t tracker;

	if (cmap == 0) {
		check("cmap_initialize", cmap_initialize(&cmap));
		check("cmap_track_add", cmap_track_add(cmap, TRACKED_KEY, CMAP_TRACK_ADD_OR_MODIFY, ignore, NULL, &tracker));
	}
}

static void store_value(void)
{
	open_cmap();
	set();
}

static void open_cpg(void)
{
	struct cpg_name name = { 0 };

	name.length = (uint32_t)snprintf(name.value, sizeof(name.value), "bench.process.%d", getpid());
	if (cpg == 0) cpg = joined(&name);
}

static void open_quorum(void)
{
	uint32_t type;

	if (quorum == 0) check("quorum_initialize", quorum_initialize(&quorum, NULL, &type));
}

static void open_votequorum(void)
{
	if (votequorum == 0) check("votequorum_initialize", votequorum_initialize(&votequorum, NULL));
}

static void open_cfg(void)
{
	if (cfg == 0) check("corosync_cfg_initialize", corosync_cfg_initialize(&cfg, NULL));
}

static const struct operation {
	const char *name;
	void (*prepare)(void);
	void (*call)(void);
} OPERATIONS[] = {
	/* SIZE is the length of the value or message. */
	{ "get", store_value, get },
	{ "set", open_cmap, set },
	{ "track", open_cmap, track },
	{ "multicast", open_cpg, multicast },
	/* SIZE is the number of keys that begin with "bench.SIZE.", which must exist. */
	{ "iterate", open_cmap, iterate },
	/* SIZE is the number of members that "populate" gives to the group "bench.SIZE". */
	{ "populate", ignore, populate },
	{ "join", ignore, join },
	{ "membership", open_cpg, membership },
	/* SIZE is ignored. */
	{ "connect", ignore, connect_anew },
	{ "quorate", open_quorum, quorate },
	{ "votes", open_votequorum, votes },
	{ "status", open_cfg, status },
	{ "reload", open_cfg, reload },
};

/* Calls the operation at least once. */
static void measure(const struct operation *operation, double seconds)
{
	unsigned long long calls = 0;
	double start, elapsed;

	operation->prepare();
	start = now();
	do {
		operation->call();
		calls++;
	} while ((elapsed = now() - start) < seconds);
	printf("result %s %llu %.6f\n", operation->name, calls, elapsed);
	fflush(stdout);
}

int main(void)
{
	const size_t count = sizeof(OPERATIONS) / sizeof(OPERATIONS[0]);
	char name[32];
	double seconds;

	while (scanf("%31s %zu %lf", name, &size, &seconds) == 3) {
		size_t i = 0;

		while (i < count && strcmp(OPERATIONS[i].name, name) != 0) i++;
		if (i == count || size > MAX_SIZE) check(name, CS_ERR_INVALID_PARAM);
		measure(&OPERATIONS[i], seconds);
	}
	return 0;
}
