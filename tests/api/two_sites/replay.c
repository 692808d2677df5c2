// Preloaded by replay.rs. Stops the date, and derives the kernel's random bytes from the seed in GAGGLE_SITES_CHILD.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <time.h>

// 1 January 2026.
#define DATE_SECONDS 1767225600

// Each thread has its own position, so that the test runner's threads do not disturb the simulation.
static __thread uint64_t position;

// SplitMix64.
ssize_t getrandom(void *buffer, size_t length, unsigned flags) {
    (void)flags;
    const char *text = getenv("GAGGLE_SITES_CHILD");
    uint64_t start = (text ? strtoull(text, NULL, 10) : 0) << 32;
    for (size_t index = 0; index < length; index++) {
        uint64_t value = (start + ++position) * 0x9e3779b97f4a7c15;
        value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
        value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
        ((uint8_t *)buffer)[index] = (uint8_t)(value ^ (value >> 31));
    }
    return (ssize_t)length;
}

// ring makes the system call by its number.
long syscall(long number, ...) {
    static long (*next)(long, ...);
    long words[6];
    va_list arguments;
    va_start(arguments, number);
    for (int index = 0; index < 6; index++) words[index] = va_arg(arguments, long);
    va_end(arguments);
    if (number == SYS_getrandom) return getrandom((void *)words[0], (size_t)words[1], 0);
    if (!next) next = dlsym(RTLD_NEXT, "syscall");
    return next(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*next)(clockid_t, struct timespec *);
    if (clock == CLOCK_REALTIME) {
        *time = (struct timespec){.tv_sec = DATE_SECONDS};
        return 0;
    }
    if (!next) next = dlsym(RTLD_NEXT, "clock_gettime");
    return next(clock, time);
}
