#pragma once

#include <time.h>

/* The monotonic clock, in seconds. */
static inline double now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static inline double now_ms(void)
{
	return now() * 1e3;
}

static inline double now_us(void)
{
	return now() * 1e6;
}
