// Preloaded into each server under test; delays.rs compiles it. It is C because the workspace allows no unsafe Rust.

#define _DEFAULT_SOURCE
#include <errno.h>
#include <math.h>
#include <netinet/in.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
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

#if SYNC_SCATTER_NS > 0
// Log-normal, by the Box-Muller transform. The kernel's random bytes need no state that threads or forks would share.
static long sync_delay_ns(void) {
    uint32_t random[2];
    if (syscall(SYS_getrandom, random, sizeof random, 0) != sizeof random) abort();
    double normal = sqrt(-2 * log((random[0] + 1.0) / 0x1p32)) * cos(2 * M_PI * random[1] / 0x1p32);
    double variance = log1p(pow((double)SYNC_SCATTER_NS / SYNC_DELAY_NS, 2));
    return SYNC_DELAY_NS * exp(sqrt(variance) * normal - variance / 2);
}
#else
static long sync_delay_ns(void) { return SYNC_DELAY_NS; }
#endif

#if TOKEN_INTERVAL_NS > 0
// The token bucket, as the time at which its next token is due.
static _Atomic long *next_token_ns;

// Each server gets its own bucket, and shares it with its forks: Redis rewrites its log in one.
__attribute__((constructor)) static void create_bucket(void) {
    next_token_ns = mmap(NULL, sizeof *next_token_ns, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (next_token_ns == MAP_FAILED) abort();
}

// A token is reserved before the wait, so that syncs are served in the order of their arrival.
static void wait_for_token(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    long now = time.tv_sec * 1000000000 + time.tv_nsec, next = *next_token_ns, due;
    do {
        due = next > now - BURST_NS ? next : now - BURST_NS;
    } while (!atomic_compare_exchange_weak(next_token_ns, &next, due + TOKEN_INTERVAL_NS));
    delayed(0, due - now);
}
#else
static void wait_for_token(void) {}
#endif

static int sync_on_volume(long call, int file) {
    long delay_ns = sync_delay_ns();
    wait_for_token();
    return delayed(syscall(call, file), delay_ns);
}

int fsync(int file) { return sync_on_volume(SYS_fsync, file); }

int fdatasync(int file) { return sync_on_volume(SYS_fdatasync, file); }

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
