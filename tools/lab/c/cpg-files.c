/*
 * cpg-files [MEMBERS FILES FILE_BYTES SECONDS]
 *
 * Uses libcpg as Proxmox's cluster file system, pmxcfs, does. With arguments, this process has the files:
 *  - When the group has grown to MEMBERS processes, it sends each file as a message. It does so inside the callback,
 *    and so reads nothing meanwhile. After CS_ERR_TRY_AGAIN it sleeps for 100 ms, and it gives up after 100 attempts.
 *  - When the files are back, a second thread writes for SECONDS: it sends a small message, and waits until the
 *    thread that dispatches has received it.
 * It prints two lines and ends:
 *   result files COUNT SECONDS
 *   result writes COUNT SECONDS
 * The other processes only receive. They end when a process leaves the group, and print one line:
 *   received FILES BYTES WRITES
 * A message that is missing or out of order is an error.
 */
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <corosync/cpg.h>

#include "clock.h"

#define RETRY_PAUSE_US 100000
#define ATTEMPTS 100
#define WRITE_BYTES 256

enum kind { KIND_FILE, KIND_END_OF_FILES, KIND_WRITE };

struct header {
	uint32_t kind;
	uint32_t number;
};

static cpg_handle_t group_handle;
static size_t wanted_members, file_count, file_bytes;
static double write_seconds, files_start;
static int has_files;
static uint32_t sent, received;
static size_t received_files, received_bytes, received_writes;
/* Posted when the end of the files, or a write, has been delivered. */
static sem_t delivered;

static void check(const char *what, cs_error_t error)
{
	if (error == CS_OK) return;
	fprintf(stderr, "%s: %d after %u sent, %u received\n", what, error, sent, received);
	exit(3);
}

static void send_message(enum kind kind, void *body, size_t length)
{
	struct header header = { .kind = kind, .number = sent++ };
	struct iovec parts[] = { { &header, sizeof(header) }, { body, length } };
	cs_error_t error;
	int attempt = 1;

	while ((error = cpg_mcast_joined(group_handle, CPG_TYPE_AGREED, parts, 2)) == CS_ERR_TRY_AGAIN &&
		attempt++ < ATTEMPTS)
		usleep(RETRY_PAUSE_US);
	check("cpg_mcast_joined", error);
}

static void deliver(cpg_handle_t handle, const struct cpg_name *name, uint32_t nodeid, uint32_t pid,
	void *message, size_t length)
{
	const struct header *header = message;

	(void)handle, (void)name, (void)nodeid, (void)pid;
	if (length < sizeof(*header) || header->number != received) check("order", CS_ERR_MESSAGE_ERROR);
	received++;
	if (header->kind == KIND_FILE) {
		received_files++;
		received_bytes += length - sizeof(*header);
		return;
	}
	if (header->kind == KIND_WRITE) received_writes++;
	if (has_files) sem_post(&delivered);
}

static void confchg(cpg_handle_t handle, const struct cpg_name *name, const struct cpg_address *members,
	size_t member_count, const struct cpg_address *left, size_t left_count,
	const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)name, (void)members, (void)left, (void)joined, (void)joined_count;
	if (left_count > 0) {
		if (has_files) check("a member left", CS_ERR_INTERRUPT);
		printf("received %zu %zu %zu\n", received_files, received_bytes, received_writes);
		exit(0);
	}
	if (has_files && member_count == wanted_members) {
		void *file = calloc(1, file_bytes + 1);

		files_start = now();
		for (size_t i = 0; i < file_count; i++) send_message(KIND_FILE, file, file_bytes);
		send_message(KIND_END_OF_FILES, file, 0);
		free(file);
	}
}

static void *write_in_turn(void *unused)
{
	char body[WRITE_BYTES] = { 0 };
	double start;

	(void)unused;
	sem_wait(&delivered);
	start = now();
	printf("result files %zu %.6f\n", received_files, start - files_start);
	do {
		send_message(KIND_WRITE, body, sizeof(body));
		sem_wait(&delivered);
	} while (now() - start < write_seconds);
	printf("result writes %zu %.6f\n", received_writes, now() - start);
	exit(0);
}

int main(int argc, char **argv)
{
	cpg_callbacks_t callbacks = { .cpg_deliver_fn = deliver, .cpg_confchg_fn = confchg };
	struct cpg_name group = { .length = 5, .value = "files" };
	pthread_t writer;
	cs_error_t error;

	if (argc != 1 && argc != 5) {
		fprintf(stderr, "usage: cpg-files [MEMBERS FILES FILE_BYTES SECONDS]\n");
		return 2;
	}
	has_files = argc == 5;
	if (has_files) {
		wanted_members = strtoul(argv[1], NULL, 10);
		file_count = strtoul(argv[2], NULL, 10);
		file_bytes = strtoul(argv[3], NULL, 10);
		write_seconds = atof(argv[4]);
		sem_init(&delivered, 0, 0);
		pthread_create(&writer, NULL, write_in_turn, NULL);
	}
	check("cpg_initialize", cpg_initialize(&group_handle, &callbacks));
	while ((error = cpg_join(group_handle, &group)) == CS_ERR_TRY_AGAIN) usleep(RETRY_PAUSE_US);
	check("cpg_join", error);
	check("cpg_dispatch", cpg_dispatch(group_handle, CS_DISPATCH_BLOCKING));
	return 3;
}
