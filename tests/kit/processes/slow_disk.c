// Preloaded by slow_disk.rs. Delays each sync by the number of milliseconds in the file that SLOW_DISK_FILE names.
// It counts the syncs by adding a byte for each to the file that SLOW_DISK_COUNT names.

#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long long now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static long long delay_ms(void) {
    const char *path = getenv("SLOW_DISK_FILE");
    FILE *file = path ? fopen(path, "re") : NULL;
    long long delay = 0;
    if (file) {
        if (fscanf(file, "%lld", &delay) != 1) delay = 0;
        fclose(file);
    }
    return delay;
}

// Reads the file repeatedly, so that a test can end a stall.
static int delayed(long call, int descriptor) {
    long long start = now_ms();
    while (now_ms() - start < delay_ms()) usleep(5000);
    const char *path = getenv("SLOW_DISK_COUNT");
    FILE *count = path ? fopen(path, "ae") : NULL;
    if (count) {
        fputc('.', count);
        fclose(count);
    }
    return (int)syscall(call, descriptor);
}

int fsync(int descriptor) { return delayed(SYS_fsync, descriptor); }

int fdatasync(int descriptor) { return delayed(SYS_fdatasync, descriptor); }
