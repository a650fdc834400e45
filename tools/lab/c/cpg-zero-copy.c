/*
 * cpg-zero-copy COUNT
 *
 * Allocates, fills, multicasts and frees a buffer of one megabyte, COUNT times.
 * Prints the result of the last call of each kind: alloc, multicast, free.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <corosync/cpg.h>

#define BYTES 1000000

int main(int argc, char **argv)
{
	cpg_callbacks_t callbacks = { 0 };
	struct cpg_name group = { .length = 9, .value = "zero copy" };
	cpg_handle_t handle;
	int answers[3] = { 0 };

	if (argc != 2) {
		fprintf(stderr, "usage: cpg-zero-copy COUNT\n");
		return 2;
	}
	if (cpg_initialize(&handle, &callbacks) != CS_OK || cpg_join(handle, &group) != CS_OK) return 3;
	for (int left = atoi(argv[1]); left > 0; left--) {
		void *buffer;

		answers[0] = cpg_zcb_alloc(handle, BYTES, &buffer);
		if (answers[0] != CS_OK) break;
		memset(buffer, left, BYTES);
		answers[1] = cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, buffer, BYTES);
		answers[2] = cpg_zcb_free(handle, buffer);
	}
	printf("%d %d %d\n", answers[0], answers[1], answers[2]);
	return 0;
}
