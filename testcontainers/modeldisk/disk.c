// This library gives a server the speed of a network disk. modeldisk.go compiles it, and the server preloads it.
//
// Every positioned read and every write of a regular file is an operation of that disk, unless it continues the previous
// one. So the server's own caches stand for all of its machine's memory. The files really stay in the page cache, and
// nothing is flushed: they survive kill -9, but no crash of the machine.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { SECOND = 1000000000, LARGEST_OPERATION = 128 * 1024, TRACKED_FILES = 61 };

// An extent is the range of a file that one operation covers.
struct extent {
	int64_t inode, from, to;
};

// The state is shared by all processes of the server. modeldisk.go reads and writes the first five fields.
struct state {
	_Atomic int64_t latency, iops; // 0 means no limit
	_Atomic int64_t reads, writes, flushes;
	_Atomic int64_t idle_from;
	// The kernel merges the writes of all processes. A race on an entry only miscounts one operation.
	struct extent last_writes[TRACKED_FILES];
};

static struct state *disk;
static _Thread_local struct extent last_reads[TRACKED_FILES];

__attribute__((constructor)) static void attach(void) {
	int fd = open("/model-disk/state", O_RDWR);
	disk = mmap(NULL, sizeof *disk, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (disk == MAP_FAILED) {
		perror("map the state of the model disk");
		abort();
	}
	close(fd);

	prctl(PR_SET_TIMERSLACK, 1); // the default would add 50 microseconds to each wait
}

static int64_t now(void) {
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * SECOND + t.tv_nsec;
}

static void sleep_until(int64_t time) {
	if (time <= now()) {
		return;
	}
	struct timespec t = {.tv_sec = time / SECOND, .tv_nsec = time % SECOND};
	while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &t, NULL) == EINTR) {
	}
}

// enqueue counts an operation, and returns the time at which the disk's rate lets it start.
static int64_t enqueue(_Atomic int64_t *count) {
	atomic_fetch_add(count, 1);
	int64_t arrival = now();
	int64_t iops = disk->iops;
	if (iops == 0) {
		return arrival;
	}

	int64_t idle_from = disk->idle_from;
	for (;;) {
		int64_t start = idle_from > arrival ? idle_from : arrival;
		if (atomic_compare_exchange_weak(&disk->idle_from, &idle_from, start + SECOND / iops)) {
			return start;
		}
	}
}

// inode_of returns 0 for a socket or a pipe.
static int64_t inode_of(int fd) {
	struct stat file;
	if (disk == NULL || fstat(fd, &file) != 0 || !S_ISREG(file.st_mode)) {
		return 0;
	}
	return file.st_ino;
}

// extend adds an access to the previous operation if it fits, and reports whether it did.
static bool extend(struct extent *last, struct extent access) {
	bool touches = access.inode == last->inode && access.from >= last->from && access.from <= last->to;
	if (!touches || access.to - last->from > LARGEST_OPERATION) {
		return false;
	}
	last->to = access.to;
	return true;
}

// model_read waits for the disk, unless the read follows this thread's last one, in which case it was read ahead.
static void model_read(struct extent access) {
	struct extent *last = &last_reads[access.inode % TRACKED_FILES];
	if (access.from == last->to && extend(last, access)) {
		return;
	}
	*last = access;
	sleep_until(enqueue(&disk->reads) + disk->latency);
}

// model_write waits only while the disk has a backlog, because the kernel buffers writes.
static void model_write(struct extent access) {
	struct extent *last = &disk->last_writes[access.inode % TRACKED_FILES];
	if (extend(last, access)) {
		return;
	}
	*last = access;
	sleep_until(enqueue(&disk->writes) - disk->latency);
}

static int model_flush(void) {
	sleep_until(enqueue(&disk->flushes) + disk->latency);
	return 0;
}

// The functions below replace those of the C library.

ssize_t pread(int fd, void *buffer, size_t size, off_t offset) {
	int64_t inode = inode_of(fd);
	if (inode != 0) {
		model_read((struct extent){inode, offset, offset + size});
	}
	return syscall(SYS_pread64, fd, buffer, size, offset);
}

ssize_t pwrite(int fd, const void *buffer, size_t size, off_t offset) {
	int64_t inode = inode_of(fd);
	if (inode != 0) {
		model_write((struct extent){inode, offset, offset + size});
	}
	return syscall(SYS_pwrite64, fd, buffer, size, offset);
}

ssize_t write(int fd, const void *buffer, size_t size) {
	int64_t inode = inode_of(fd);
	if (inode != 0) {
		off_t offset = lseek(fd, 0, SEEK_CUR);
		model_write((struct extent){inode, offset, offset + size});
	}
	return syscall(SYS_write, fd, buffer, size);
}

ssize_t pread64(int fd, void *buffer, size_t size, off64_t offset) { return pread(fd, buffer, size, offset); }
ssize_t pwrite64(int fd, const void *buffer, size_t size, off64_t offset) { return pwrite(fd, buffer, size, offset); }

int fsync(int fd) { return model_flush(); }
int fdatasync(int fd) { return model_flush(); }
int msync(void *address, size_t size, int flags) { return model_flush(); }

// Postgres calls this to start writing pages out, which the model has already charged for.
int sync_file_range(int fd, off64_t offset, off64_t size, unsigned flags) { return 0; }
