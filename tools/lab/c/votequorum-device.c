/*
 * votequorum-device --name NAME --interval MS [--master-wins]
 *
 * Registers a quorum device and casts its vote: regularly, and at once in each new ring. A line of standard
 * input changes that: "vote", "withhold", "unregister" (which ends the program, as the end of the input does).
 * Prints "registered", and "voted" or "withheld" after the first poll that says so; "failed WHAT ERROR" is the last.
 */
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* These declarations avoid a dependency on Debian's libvotequorum-dev. */
typedef uint64_t votequorum_handle_t;
typedef struct {
	uint32_t nodeid;
	uint64_t seq;
} votequorum_ring_id_t;
typedef struct {
	void (*quorum)(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count, void *nodes);
	void (*expected_votes)(votequorum_handle_t handle, uint64_t context, uint32_t expected_votes);
	void (*node_list)(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring, uint32_t count,
		uint32_t *nodes);
} votequorum_callbacks_t;
extern int votequorum_initialize(votequorum_handle_t *handle, votequorum_callbacks_t *callbacks);
extern int votequorum_fd_get(votequorum_handle_t handle, int *fd);
extern int votequorum_dispatch(votequorum_handle_t handle, int flags);
extern int votequorum_trackstart(votequorum_handle_t handle, uint64_t context, unsigned int flags);
extern int votequorum_qdevice_register(votequorum_handle_t handle, const char *name);
extern int votequorum_qdevice_unregister(votequorum_handle_t handle, const char *name);
extern int votequorum_qdevice_poll(votequorum_handle_t handle, const char *name, unsigned int cast_vote,
	votequorum_ring_id_t ring);
extern int votequorum_qdevice_master_wins(votequorum_handle_t handle, const char *name, unsigned int allow);

#define CS_OK 1
#define CS_ERR_MESSAGE_ERROR 22
#define CS_DISPATCH_ALL 2
#define CS_TRACK_CHANGES 2

static votequorum_handle_t handle;
static const char *name;
static votequorum_ring_id_t ring;
static int ring_is_new;

static void say(const char *line)
{
	puts(line);
	fflush(stdout);
}

static void check(const char *what, int error)
{
	if (error == CS_OK) return;
	printf("failed %s %d\n", what, error);
	exit(3);
}

static void on_node_list(votequorum_handle_t of, uint64_t context, votequorum_ring_id_t present, uint32_t count,
	uint32_t *nodes)
{
	(void)of, (void)context, (void)count, (void)nodes;
	ring = present;
	ring_is_new = 1;
}

static long now_ms(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

/*
 * Polls with the most recently reported ring id. Returns whether that ring is still current; if not, a notification of
 * the next one is on its way.
 */
static int poll_device(int votes)
{
	int error = votequorum_qdevice_poll(handle, name, (unsigned int)votes, ring);

	if (error == CS_ERR_MESSAGE_ERROR) return 0;
	check("votequorum_qdevice_poll", error);
	return 1;
}

static void run(int fd, long interval_ms)
{
	struct pollfd polled[2] = { { .fd = fd, .events = POLLIN }, { .fd = 0, .events = POLLIN } };
	char line[32];
	int votes = 1;
	int reported = -1;
	long due = now_ms();

	for (;;) {
		if (ring_is_new || votes != reported || now_ms() >= due) {
			ring_is_new = 0;
			due = now_ms() + interval_ms;
			if (poll_device(votes) && votes != reported) {
				reported = votes;
				say(votes ? "voted" : "withheld");
			}
		}
		if (poll(polled, 2, (int)(due > now_ms() ? due - now_ms() : 0)) < 0) return;
		if (polled[0].revents != 0) check("votequorum_dispatch", votequorum_dispatch(handle, CS_DISPATCH_ALL));
		if (polled[1].revents == 0) continue;
		if (fgets(line, sizeof(line), stdin) == NULL) return;
		if (strcmp(line, "vote\n") == 0) votes = 1;
		if (strcmp(line, "withhold\n") == 0) votes = 0;
		if (strcmp(line, "unregister\n") == 0) {
			check("votequorum_qdevice_unregister", votequorum_qdevice_unregister(handle, name));
			return;
		}
	}
}

int main(int argc, char **argv)
{
	votequorum_callbacks_t callbacks = { .node_list = on_node_list };
	long interval_ms = 0;
	int master_wins = 0;
	int fd;

	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], "--master-wins") == 0) master_wins = 1;
		else if (strcmp(argv[i], "--name") == 0 && i + 1 < argc) name = argv[++i];
		else if (strcmp(argv[i], "--interval") == 0 && i + 1 < argc) interval_ms = atol(argv[++i]);
	}
	if (name == NULL || interval_ms < 1) {
		fprintf(stderr, "usage: votequorum-device --name NAME --interval MS [--master-wins]\n");
		return 2;
	}
	/* Turn buffering off, because poll() cannot see input that stdio has already read. */
	setvbuf(stdin, NULL, _IONBF, 0);
	check("votequorum_initialize", votequorum_initialize(&handle, &callbacks));
	check("votequorum_fd_get", votequorum_fd_get(handle, &fd));
	check("votequorum_qdevice_register", votequorum_qdevice_register(handle, name));
	say("registered");
	if (master_wins) check("votequorum_qdevice_master_wins", votequorum_qdevice_master_wins(handle, name, 1));
	check("votequorum_trackstart", votequorum_trackstart(handle, 0, CS_TRACK_CHANGES));
	check("votequorum_dispatch", votequorum_dispatch(handle, CS_DISPATCH_ALL));
	run(fd, interval_ms);
	return 0;
}
