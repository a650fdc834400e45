/*
 * libcpg sends a long message in fragments, each a request that libqb takes to the daemon. The function here
 * overrides libqb's, because a program's own symbols come first, so that a test can let something
 * happen between the first fragment and the second. src/fragment-hold.ts does the same to @corosync/client.
 */
#ifndef FRAGMENT_HOLD_H
#define FRAGMENT_HOLD_H

#include <dlfcn.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#define PARTIAL_MCAST_REQUEST 12u
#define PARTIAL_MCAST_TYPE_AT 48
#define FIRST_FRAGMENT 1u
#define RESPONSE_ERROR_AT 16

typedef ssize_t (*sendv_recv)(void *, const struct iovec *, uint32_t, void *, size_t, int32_t);

/* Whether the next second fragment waits. */
static int holding;

static uint32_t word_at(const void *message, size_t at)
{
	uint32_t word;

	memcpy(&word, (const char *)message + at, sizeof(word));
	return word;
}

static void wait_for_line(void)
{
	char next = 0;

	while (next != '\n' && read(STDIN_FILENO, &next, 1) == 1) {
	}
}

ssize_t qb_ipcc_sendv_recv(void *connection, const struct iovec *request, uint32_t count, void *reply,
	size_t reply_length, int32_t timeout_ms)
{
	static sendv_recv next;
	ssize_t length;

	if (next == NULL) {
		next = (sendv_recv)dlsym(RTLD_NEXT, "qb_ipcc_sendv_recv");
	}
	if (!holding || word_at(request->iov_base, 0) != PARTIAL_MCAST_REQUEST ||
	    word_at(request->iov_base, PARTIAL_MCAST_TYPE_AT) == FIRST_FRAGMENT) {
		return next(connection, request, count, reply, reply_length, timeout_ms);
	}
	holding = 0;
	printf("held\n");
	fflush(stdout);
	wait_for_line();
	length = next(connection, request, count, reply, reply_length, timeout_ms);
	printf("answered %u\n", word_at(reply, RESPONSE_ERROR_AT));
	return length;
}

#endif
