/*
 * cmap-bench --seconds S [--warmup S]
 *
 * Sends requests to the configuration map as fast as one synchronous libcmap client can, and prints a line for each
 * kind of request:
 *   result WAY CALLS SECONDS
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clock.h"

/* These declarations avoid a dependency on Debian's libcmap-dev. */
typedef uint64_t cmap_handle_t;
extern int cmap_initialize(cmap_handle_t *handle);
extern int cmap_finalize(cmap_handle_t handle);
extern int cmap_set_uint32(cmap_handle_t handle, const char *key, uint32_t value);
extern int cmap_get_uint32(cmap_handle_t handle, const char *key, uint32_t *value);

#define CS_OK 1
#define KEY "bench.value"
/* The number of calls between two readings of the clock. */
#define ROUND 64

static cmap_handle_t handle;
static uint32_t value;

static void check(const char *what, int error)
{
	if (error == CS_OK) return;
	fprintf(stderr, "%s: %d\n", what, error);
	exit(3);
}

static void get(void)
{
	uint32_t found;

	check("cmap_get", cmap_get_uint32(handle, KEY, &found));
}

static void set(void)
{
	check("cmap_set", cmap_set_uint32(handle, KEY, value++));
}

static void connect_anew(void)
{
	cmap_handle_t another;

	check("cmap_initialize", cmap_initialize(&another));
	check("cmap_finalize", cmap_finalize(another));
}

static void measure(const char *way, void (*call)(void), double seconds, double warmup)
{
	unsigned long long calls = 0;
	double start = now();
	double elapsed;

	while (now() - start < warmup) {
		for (int i = 0; i < ROUND; i++) call();
	}
	start = now();
	do {
		for (int i = 0; i < ROUND; i++) call();
		calls += ROUND;
		elapsed = now() - start;
	} while (elapsed < seconds);
	printf("result %s %llu %.6f\n", way, calls, elapsed);
	fflush(stdout);
}

int main(int argc, char **argv)
{
	double seconds = 0;
	double warmup = 0.3;

	for (int i = 1; i + 1 < argc; i += 2) {
		if (strcmp(argv[i], "--seconds") == 0) seconds = atof(argv[i + 1]);
		if (strcmp(argv[i], "--warmup") == 0) warmup = atof(argv[i + 1]);
	}
	if (!(seconds > 0 && warmup >= 0)) {
		fprintf(stderr, "usage: cmap-bench --seconds S [--warmup S]\n");
		return 2;
	}
	check("cmap_initialize", cmap_initialize(&handle));
	set();
	measure("get", get, seconds, warmup);
	measure("set", set, seconds, warmup);
	measure("connect", connect_anew, seconds, warmup);
	check("cmap_finalize", cmap_finalize(handle));
	return 0;
}
