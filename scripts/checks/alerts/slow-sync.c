/*
 * A disk that takes long to sync, for the process that this is preloaded into: as many milliseconds as stand in the file
 * SLOW_SYNC_FILE, if it exists. A write to a file that was opened so that each write waits for the disk is a sync, too.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

static void wait_for_disk(void) {
  FILE *told = fopen(getenv("SLOW_SYNC_FILE"), "r");
  int milliseconds = 0;

  if (told != NULL) {
    if (fscanf(told, "%d", &milliseconds) == 1) {
      usleep((useconds_t)milliseconds * 1000);
    }
    fclose(told);
  }
}

static void wait_if_durable(int file) {
  if ((fcntl(file, F_GETFL) & O_DSYNC) != 0) {
    wait_for_disk();
  }
}

int fdatasync(int file) {
  wait_for_disk();
  return ((int (*)(int))dlsym(RTLD_NEXT, "fdatasync"))(file);
}

ssize_t pwrite64(int file, const void *bytes, size_t length, off_t at) {
  wait_if_durable(file);
  return ((ssize_t (*)(int, const void *, size_t, off_t))dlsym(RTLD_NEXT, "pwrite64"))(file, bytes, length, at);
}

ssize_t pwrite(int file, const void *bytes, size_t length, off_t at) __attribute__((alias("pwrite64")));

ssize_t pwritev64(int file, const struct iovec *pieces, int count, off_t at) {
  wait_if_durable(file);
  return ((ssize_t (*)(int, const struct iovec *, int, off_t))dlsym(RTLD_NEXT, "pwritev64"))(file, pieces, count, at);
}

ssize_t pwritev(int file, const struct iovec *pieces, int count, off_t at) __attribute__((alias("pwritev64")));
