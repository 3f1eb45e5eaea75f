// Preloaded into each server under test; delays.rs compiles it. It is C because the workspace allows no unsafe Rust.

#define _DEFAULT_SOURCE
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// Only the calling thread sleeps, and it holds no lock: calls of several threads overlap, as on a network volume.
static long delayed(long result, long delay_ns) {
    int error = errno;
    struct timespec left = {delay_ns / 1000000000, delay_ns % 1000000000};
    while (delay_ns > 0 && nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
    errno = error;
    return result;
}

int fsync(int file) { return delayed(syscall(SYS_fsync, file), SYNC_DELAY_NS); }

int fdatasync(int file) { return delayed(syscall(SYS_fdatasync, file), SYNC_DELAY_NS); }

#if READ_DELAY_NS > 0
// The broker reads rows with this call. It is delayed as if nothing were in the page cache.
ssize_t pread64(int file, void *into, size_t bytes, off_t offset) {
    return delayed(syscall(SYS_pread64, file, into, bytes, offset), READ_DELAY_NS);
}
#endif

// With BENCH_PROXY_1234=5678, a connection to 127.0.0.1:1234 goes to 127.0.0.1:5678. Servers announce the port on which
// they listen, so their configuration cannot put a proxy between them.
int connect(int socket, const struct sockaddr *address, socklen_t length) {
    if (length >= sizeof(struct sockaddr_in) && address->sa_family == AF_INET) {
        struct sockaddr_in target = *(const struct sockaddr_in *)address;
        char variable[32];
        snprintf(variable, sizeof variable, "BENCH_PROXY_%d", ntohs(target.sin_port));
        const char *proxy = getenv(variable);
        if (proxy && target.sin_addr.s_addr == htonl(INADDR_LOOPBACK)) {
            target.sin_port = htons(atoi(proxy));
            return syscall(SYS_connect, socket, &target, sizeof target);
        }
    }
    return syscall(SYS_connect, socket, address, length);
}
