/*
 * Preloaded into a node: notes everything that the node does to its data directory and that a power cut could take back, before it
 * is done, and every sync that ends, in a file outside of the folder. Undoes nothing itself: that is done once the process is
 * dead, by the reader of the notes (`notes.ts`, which has the format).
 *
 * Knows files by their inodes. One that loses its last name keeps another one next to the notes, so no number is used
 * twice.
 *
 * CATENARY_POWERCUT_DATA    the data directory, as passed to the node
 * CATENARY_POWERCUT_NOTES   a folder on the same file system: `notes`, `gone/` for what was removed, `boot` with the id of this boot
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define PAGE_BYTES 4096
#define INODES 65536
#define DESCRIPTORS 65536
#define STREAMS 256
#define BOOT_ID "/proc/sys/kernel/random/boot_id"

enum { PAGE = 1, CUT_PAGE, SIZE, SYNC, SYNC_PAGES, SYNC_FOLDER, MAKE, MADE, MAKE_FOLDER, LINK, RENAME, REMOVE, REMOVE_FOLDER, FAILED };

struct note {
  uint32_t kind;
  uint32_t length;
  uint64_t inode;
  uint64_t a;
  uint64_t b;
};

static char data[PATH_MAX];
static char beside[PATH_MAX];
static int notes = -1;
/** where the next note begins: the order of everything */
static uint64_t end;
static uint64_t removals;
static char *pending;
static size_t pending_bytes, pending_room;
static uint64_t inodes[INODES];
/** inodes of files that were opened so that each write waits for the disk, by descriptor */
static uint64_t durable[DESCRIPTORS];
static struct { FILE *stream; int fd; } streams[STREAMS];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static int (*real_open) (const char *, int, ...);
static FILE *(*real_fopen) (const char *, const char *);
static int (*real_fileno) (FILE *);
static ssize_t (*real_write) (int, const void *, size_t);
static ssize_t (*real_pwrite) (int, const void *, size_t, off_t);
static ssize_t (*real_writev) (int, const struct iovec *, int);
static ssize_t (*real_pwritev) (int, const struct iovec *, int, off_t);
static int (*real_ftruncate) (int, off_t);
static int (*real_fsync) (int);
static int (*real_fdatasync) (int);
static int (*real_rename) (const char *, const char *);
static int (*real_link) (const char *, const char *);
static int (*real_unlink) (const char *);
static int (*real_mkdir) (const char *, mode_t);
static int (*real_rmdir) (const char *);

static void give_up (const char *what) {
  dprintf(2, "powercut: %s: %s\n", what, strerror(errno));
  abort();
}

static void find (void *into, const char *name) {
  void *function = dlsym(RTLD_NEXT, name);
  if (function == NULL) {
    give_up(name);
  }
  memcpy(into, &function, sizeof function);
}

static void begin (void) {
  find(&real_open, "open64");
  find(&real_fopen, "fopen64");
  find(&real_fileno, "fileno");
  find(&real_write, "write");
  find(&real_pwrite, "pwrite64");
  find(&real_writev, "writev");
  find(&real_pwritev, "pwritev64");
  find(&real_ftruncate, "ftruncate64");
  find(&real_fsync, "fsync");
  find(&real_fdatasync, "fdatasync");
  find(&real_rename, "rename");
  find(&real_link, "link");
  find(&real_unlink, "unlink");
  find(&real_mkdir, "mkdir");
  find(&real_rmdir, "rmdir");

  const char *folder = getenv("CATENARY_POWERCUT_DATA");
  const char *other = getenv("CATENARY_POWERCUT_NOTES");
  if (folder == NULL || other == NULL) {
    return;
  }
  snprintf(data, sizeof data, "%s/", folder);
  snprintf(beside, sizeof beside, "%s", other);
  char path[PATH_MAX + 8];
  snprintf(path, sizeof path, "%s/notes", beside);
  notes = real_open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  struct stat stats;
  if (notes < 0 || fstat(notes, &stats) != 0) {
    give_up(path);
  }
  end = stats.st_size;
  /* what this process starts has folders of its own */
  unsetenv("LD_PRELOAD");
}

__attribute__((constructor)) static void load (void) {
  pthread_once(&once, begin);
}

/** The path in the data directory, or NULL if it is elsewhere. */
static const char *inside (const char *path) {
  pthread_once(&once, begin);
  size_t length = strlen(data);

  return length > 0 && strncmp(path, data, length) == 0 ? path + length : NULL;
}

/* ---- notes: only with the lock ---- */

static void add (const void *bytes, size_t length) {
  if (pending_bytes + length > pending_room) {
    pending_room = (pending_bytes + length) * 2;
    pending = realloc(pending, pending_room);
    if (pending == NULL) {
      give_up("notes");
    }
  }
  memcpy(pending + pending_bytes, bytes, length);
  pending_bytes += length;
}

static void note (uint32_t kind, uint64_t inode, uint64_t a, uint64_t b, const void *more, uint32_t length) {
  struct note it = { kind, length, inode, a, b };
  add(&it, sizeof it);
  add(more, length);
}

static void note_paths (uint32_t kind, uint64_t inode, uint64_t a, const char *path, const char *other) {
  char both[2 * PATH_MAX];
  size_t length = strlen(path) + 1;
  memcpy(both, path, length);
  memcpy(both + length, other, strlen(other));
  note(kind, inode, a, 0, both, length + strlen(other));
}

/** What is done next must not be there before its notes are. */
static void flush (void) {
  for (size_t written = 0; written < pending_bytes;) {
    ssize_t result = real_write(notes, pending + written, pending_bytes - written);
    if (result < 0) {
      give_up("notes");
    }
    written += result;
  }
  end += pending_bytes;
  pending_bytes = 0;
}

static int known (uint64_t inode, int adding) {
  for (uint64_t at = inode * 0x9e3779b97f4a7c15u >> 48, tries = 0; tries < INODES; at = (at + 1) % INODES, tries++) {
    if (inodes[at] == inode) {
      return 1;
    }
    if (inodes[at] == 0) {
      if (adding) {
        inodes[at] = inode;
      }
      return 0;
    }
  }
  errno = ENOSPC;
  give_up("files");

  return 0;
}

/** Notes the pages as they are. */
static void note_pages (uint32_t kind, int fd, uint64_t inode, uint64_t from, uint64_t to) {
  static const char zeros[PAGE_BYTES];
  /* aligned, because the descriptor may bypass the page cache */
  _Alignas(PAGE_BYTES) char page[PAGE_BYTES];

  for (uint64_t at = from / PAGE_BYTES * PAGE_BYTES; at < to; at += PAGE_BYTES) {
    ssize_t length = pread(fd, page, PAGE_BYTES, at);
    if (length < 0) {
      give_up("reading a page");
    }
    memset(page + length, 0, PAGE_BYTES - length);
    note(kind, inode, at, 0, page, memcmp(page, zeros, PAGE_BYTES) == 0 ? 0 : PAGE_BYTES);
  }
}

/** Gives what is about to lose a name another one. Returns its number, from 1; 0 if there is nothing. */
static uint64_t keep (const char *path) {
  struct stat stats;
  if (lstat(path, &stats) != 0 || !S_ISREG(stats.st_mode)) {
    return 0;
  }
  char kept[PATH_MAX + 40];
  snprintf(kept, sizeof kept, "%s/gone/%llu", beside, (unsigned long long) ++removals);
  if (real_link(path, kept) != 0) {
    give_up(kept);
  }

  return removals;
}

static uint64_t inode_of (const char *path) {
  struct stat stats;

  return lstat(path, &stats) == 0 ? stats.st_ino : 0;
}

static int done (int result) {
  if (result != 0) {
    int err = errno;
    note(FAILED, 0, 0, 0, "", 0);
    flush();
    errno = err;
  }

  return result;
}

/* ---- files ---- */

/** The inode if the descriptor is of a file that is watched, else 0. */
static uint64_t watched (int fd, struct stat *stats) {
  pthread_once(&once, begin);
  int err = errno;
  int is = notes >= 0 && fstat(fd, stats) == 0 && S_ISREG(stats->st_mode);
  errno = err;
  if (!is) {
    return 0;
  }
  pthread_mutex_lock(&lock);
  is = known(stats->st_ino, 0);
  pthread_mutex_unlock(&lock);

  return is ? stats->st_ino : 0;
}

static int open_watched (const char *path, int flags, mode_t mode) {
  /* what is written over is read first, and waiting for the disk is done where it can be noted */
  int other = (flags & O_ACCMODE) == O_WRONLY ? (flags & ~O_ACCMODE) | O_RDWR : flags;
  other &= ~(O_SYNC | O_DSYNC);

  pthread_mutex_lock(&lock);
  struct stat stats;
  int isNew = (flags & O_CREAT) != 0 && lstat(path, &stats) != 0;
  if (isNew) {
    note_paths(MAKE, 0, 0, inside(path), "");
    flush();
  } else if ((flags & O_TRUNC) != 0) {
    int before = real_open(path, O_RDONLY | O_CLOEXEC);
    if (before >= 0 && fstat(before, &stats) == 0 && stats.st_size > 0) {
      note(SIZE, stats.st_ino, stats.st_size, 0, "", 0);
      note_pages(CUT_PAGE, before, stats.st_ino, 0, stats.st_size);
      flush();
    }
    if (before >= 0) {
      close(before);
    }
  }
  int fd = real_open(path, other, mode);
  int err = errno;
  if (fd >= 0 && fstat(fd, &stats) == 0) {
    known(stats.st_ino, 1);
    if (fd >= DESCRIPTORS) {
      errno = EMFILE;
      give_up(path);
    }
    durable[fd] = (flags & O_DSYNC) != 0 ? stats.st_ino : 0;
    if (isNew) {
      note(MADE, stats.st_ino, 0, 0, "", 0);
    }
  } else if (isNew) {
    note(FAILED, 0, 0, 0, "", 0);
  }
  flush();
  pthread_mutex_unlock(&lock);
  errno = err;

  return fd;
}

int open64 (const char *path, int flags, ...) {
  mode_t mode = 0;
  if ((flags & (O_CREAT | O_TMPFILE)) != 0) {
    va_list more;
    va_start(more, flags);
    mode = va_arg(more, mode_t);
    va_end(more);
  }

  const char *name = inside(path);
  if (notes >= 0 && strcmp(path, BOOT_ID) == 0) {
    char boot[PATH_MAX + 8];
    snprintf(boot, sizeof boot, "%s/boot", beside);
    return real_open(boot, flags, mode);
  }

  return name != NULL && (flags & O_ACCMODE) != O_RDONLY ? open_watched(path, flags, mode) : real_open(path, flags, mode);
}

int open (const char *path, int flags, ...) __attribute__((alias("open64")));

/** Writes, with what the pages were noted before. `at` is -1 for where the descriptor stands. */
static ssize_t write_watched (int fd, uint64_t inode, const struct iovec *pieces, int count, off_t at) {
  pthread_mutex_lock(&lock);
  struct stat stats;
  fstat(fd, &stats);
  uint64_t from = at >= 0 ? at : (fcntl(fd, F_GETFL) & O_APPEND) != 0 ? stats.st_size : lseek(fd, 0, SEEK_CUR);
  uint64_t to = from;
  for (int index = 0; index < count; index++) {
    to += pieces[index].iov_len;
  }
  note_pages(PAGE, fd, inode, from, to);
  if (to > (uint64_t) stats.st_size) {
    note(SIZE, inode, stats.st_size, to, "", 0);
  }
  flush();
  uint64_t start = end;
  ssize_t result = at >= 0 ? real_pwritev(fd, pieces, count, at) : real_writev(fd, pieces, count);
  pthread_mutex_unlock(&lock);

  if (result > 0 && durable[fd] == inode) {
    if (real_fdatasync(fd) != 0) {
      return -1;
    }
    uint64_t pages[2] = { from / PAGE_BYTES * PAGE_BYTES, to };
    pthread_mutex_lock(&lock);
    note(SYNC_PAGES, inode, start, 0, pages, sizeof pages);
    flush();
    pthread_mutex_unlock(&lock);
  }

  return result;
}

ssize_t write (int fd, const void *bytes, size_t length) {
  struct stat stats;
  uint64_t inode = watched(fd, &stats);
  struct iovec piece = { (void *) bytes, length };

  return inode != 0 ? write_watched(fd, inode, &piece, 1, -1) : real_write(fd, bytes, length);
}

ssize_t pwrite64 (int fd, const void *bytes, size_t length, off_t at) {
  struct stat stats;
  uint64_t inode = watched(fd, &stats);
  struct iovec piece = { (void *) bytes, length };

  return inode != 0 ? write_watched(fd, inode, &piece, 1, at) : real_pwrite(fd, bytes, length, at);
}

ssize_t pwrite (int fd, const void *bytes, size_t length, off_t at) __attribute__((alias("pwrite64")));

ssize_t writev (int fd, const struct iovec *pieces, int count) {
  struct stat stats;
  uint64_t inode = watched(fd, &stats);

  return inode != 0 ? write_watched(fd, inode, pieces, count, -1) : real_writev(fd, pieces, count);
}

ssize_t pwritev64 (int fd, const struct iovec *pieces, int count, off_t at) {
  struct stat stats;
  uint64_t inode = watched(fd, &stats);

  return inode != 0 ? write_watched(fd, inode, pieces, count, at) : real_pwritev(fd, pieces, count, at);
}

ssize_t pwritev (int fd, const struct iovec *pieces, int count, off_t at) __attribute__((alias("pwritev64")));

int ftruncate64 (int fd, off_t length) {
  struct stat stats;
  uint64_t inode = watched(fd, &stats);
  if (inode == 0) {
    return real_ftruncate(fd, length);
  }

  pthread_mutex_lock(&lock);
  fstat(fd, &stats);
  if (length != stats.st_size) {
    note(SIZE, inode, stats.st_size, length, "", 0);
    note_pages(CUT_PAGE, fd, inode, length, stats.st_size);
  }
  flush();
  int result = real_ftruncate(fd, length);
  pthread_mutex_unlock(&lock);

  return result;
}

int ftruncate (int fd, off_t length) __attribute__((alias("ftruncate64")));

/* ---- syncs: what was done before one began is on disk when it has ended ---- */

static int sync_watched (int fd, int (*real) (int)) {
  struct stat stats;
  int isThere = notes >= 0 && fstat(fd, &stats) == 0;
  pthread_mutex_lock(&lock);
  uint64_t start = end;
  int isFile = isThere && S_ISREG(stats.st_mode) && known(stats.st_ino, 0);
  pthread_mutex_unlock(&lock);

  int result = real(fd);
  if (result != 0 || !isThere || (!isFile && !S_ISDIR(stats.st_mode))) {
    return result;
  }

  char path[PATH_MAX + 1] = "";
  if (!isFile) {
    char link[40];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, PATH_MAX - 1);
    if (length < 0) {
      give_up(link);
    }
    path[length] = '/';
    path[length + 1] = 0;
  }
  const char *folder = isFile ? "" : inside(path);
  if (folder != NULL) {
    pthread_mutex_lock(&lock);
    note(isFile ? SYNC : SYNC_FOLDER, stats.st_ino, start, 0, folder, strlen(folder));
    flush();
    pthread_mutex_unlock(&lock);
  }

  return result;
}

int fsync (int fd) {
  pthread_once(&once, begin);

  return sync_watched(fd, real_fsync);
}

int fdatasync (int fd) {
  pthread_once(&once, begin);

  return sync_watched(fd, real_fdatasync);
}

/* ---- names ---- */

int rename (const char *from, const char *to) {
  const char *before = inside(from), *after = inside(to);
  if (before == NULL || after == NULL) {
    return real_rename(from, to);
  }

  pthread_mutex_lock(&lock);
  note_paths(RENAME, inode_of(from), keep(to), before, after);
  flush();
  int result = done(real_rename(from, to));
  pthread_mutex_unlock(&lock);

  return result;
}

int link (const char *from, const char *to) {
  const char *name = inside(to);
  if (name == NULL) {
    return real_link(from, to);
  }

  pthread_mutex_lock(&lock);
  note_paths(LINK, inode_of(from), 0, name, "");
  flush();
  int result = done(real_link(from, to));
  pthread_mutex_unlock(&lock);

  return result;
}

int unlink (const char *path) {
  const char *name = inside(path);
  if (name == NULL) {
    return real_unlink(path);
  }

  pthread_mutex_lock(&lock);
  note_paths(REMOVE, inode_of(path), keep(path), name, "");
  flush();
  int result = done(real_unlink(path));
  pthread_mutex_unlock(&lock);

  return result;
}

int mkdir (const char *path, mode_t mode) {
  const char *name = inside(path);
  if (name == NULL) {
    return real_mkdir(path, mode);
  }

  pthread_mutex_lock(&lock);
  note_paths(MAKE_FOLDER, 0, 0, name, "");
  flush();
  int result = done(real_mkdir(path, mode));
  pthread_mutex_unlock(&lock);

  return result;
}

int rmdir (const char *path) {
  const char *name = inside(path);
  if (name == NULL) {
    return real_rmdir(path);
  }

  pthread_mutex_lock(&lock);
  note_paths(REMOVE_FOLDER, 0, 0, name, "");
  flush();
  int result = done(real_rmdir(path));
  pthread_mutex_unlock(&lock);

  return result;
}

/* ---- streams of the C library, which writes them by calls of its own: LevelDB's logs and tables ---- */

static ssize_t stream_read (void *cookie, char *bytes, size_t length) {
  return read((int) (intptr_t) cookie, bytes, length);
}

static ssize_t stream_write (void *cookie, const char *bytes, size_t length) {
  ssize_t written = write((int) (intptr_t) cookie, bytes, length);

  return written < 0 ? 0 : written;
}

static int stream_seek (void *cookie, off64_t *at, int whence) {
  off_t result = lseek((int) (intptr_t) cookie, *at, whence);
  *at = result;

  return result < 0 ? -1 : 0;
}

static int stream_close (void *cookie) {
  int fd = (int) (intptr_t) cookie;
  pthread_mutex_lock(&lock);
  for (int index = 0; index < STREAMS; index++) {
    if (streams[index].stream != NULL && streams[index].fd == fd) {
      streams[index].stream = NULL;
    }
  }
  pthread_mutex_unlock(&lock);

  return close(fd);
}

FILE *fopen64 (const char *path, const char *mode) {
  if (inside(path) == NULL || (mode[0] == 'r' && strchr(mode, '+') == NULL)) {
    return real_fopen(path, mode);
  }

  int fd = open64(path, O_RDWR | O_CLOEXEC | (mode[0] == 'r' ? 0 : O_CREAT) | (mode[0] == 'w' ? O_TRUNC : 0) | (mode[0] == 'a' ? O_APPEND : 0), 0666);
  if (fd < 0) {
    return NULL;
  }
  cookie_io_functions_t functions = { stream_read, stream_write, stream_seek, stream_close };
  FILE *stream = fopencookie((void *) (intptr_t) fd, mode, functions);
  pthread_mutex_lock(&lock);
  int index = 0;
  while (index < STREAMS && streams[index].stream != NULL) {
    index++;
  }
  if (stream == NULL || index == STREAMS) {
    errno = EMFILE;
    give_up(path);
  }
  streams[index].stream = stream;
  streams[index].fd = fd;
  pthread_mutex_unlock(&lock);

  return stream;
}

FILE *fopen (const char *path, const char *mode) __attribute__((alias("fopen64")));

int fileno (FILE *stream) {
  pthread_once(&once, begin);
  int fd = -1;
  pthread_mutex_lock(&lock);
  for (int index = 0; index < STREAMS && fd < 0; index++) {
    fd = streams[index].stream == stream ? streams[index].fd : -1;
  }
  pthread_mutex_unlock(&lock);

  return fd >= 0 ? fd : real_fileno(stream);
}
