/*
 * Parts of files as memory, to be read, and advice to the system about other memory.
 *
 * Invariants: a map is let go once, when its buffer or handle is collected; it is never written to. Touching it after the file's
 * end kills the process, so its user checks the file's size first.
 */
#if defined(__APPLE__)
#define _DARWIN_C_SOURCE
#else
#define _DEFAULT_SOURCE
#endif

#include "helpers.h"
#include "parts.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>
#if defined(__GLIBC__)
#include <malloc.h>
#endif

/* pages that one call asks about */
#define PAGES_ASKED 1024
/* Smaller buffers come from the heap, and larger ones are maps of their own. */
#define HEAP_BUFFER_BYTES_MAX (4 * 1024 * 1024)
#define HUGE_PAGE_BYTES ((uintptr_t) 2 * 1024 * 1024)

#if defined(__APPLE__)
typedef char residence;
#else
typedef unsigned char residence;
#endif

static void let_go(napi_env env, void *data, void *hint) {
  (void) env;
  munmap(data, (size_t) (uintptr_t) hint);
}

/* Reads a byte count or a descriptor; returns false unless it is a whole number up to `max`. */
static bool read_whole(napi_env env, napi_value value, int64_t max, int64_t *out) {
  double number = -1;
  if (napi_get_value_double(env, value, &number) != napi_ok || !(number >= 0 && number <= (double) max) || (double) (int64_t) number != number) {
    return false;
  }
  *out = (int64_t) number;

  return true;
}

/* Maps the part of a file that a call names. If it returns false, it has thrown, or `error` is the system's error. */
static bool map_part(napi_env env, napi_callback_info info, array *map, napi_value *error) {
  napi_value arguments[3];
  size_t count = 3;
  int64_t fd, from, bytes;
  if (napi_get_cb_info(env, info, &count, arguments, NULL, NULL) != napi_ok || !read_whole(env, arguments[0], INT32_MAX, &fd) ||
      !read_whole(env, arguments[1], INT64_C(1) << 52, &from) || !read_whole(env, arguments[2], UINT32_MAX, &bytes)) {
    napi_throw_type_error(env, NULL, "This is no descriptor, or no part of a file");
    return false;
  }

  void *memory = mmap(NULL, (size_t) bytes, PROT_READ, MAP_SHARED, (int) fd, (off_t) from);
  if (memory == MAP_FAILED) {
    napi_create_int32(env, errno, error);
    return false;
  }
  *map = (array) { memory, (size_t) bytes };

  return true;
}

/* map(fd: number, from: number, bytes: number): Buffer, or the number of the system's error. `from` is a multiple of the page size. */
static napi_value map_call(napi_env env, napi_callback_info info) {
  napi_value out = NULL;
  array map;
  if (!map_part(env, info, &map, &out)) {
    return out;
  }
  if (napi_create_external_buffer(env, map.length, map.bytes, let_go, (void *) (uintptr_t) map.length, &out) != napi_ok) {
    munmap(map.bytes, map.length);
    napi_throw_error(env, NULL, "This runtime has no buffers over memory that isn't its own");
    return NULL;
  }

  return out;
}

static void close_window(napi_env env, void *data, void *hint) {
  (void) env;
  (void) hint;
  array *window = data;
  munmap(window->bytes, window->length);
  free(window);
}

/* window(fd, from, bytes): works like `map`, but returns a handle, whose memory V8 doesn't count as its own. */
static napi_value window_call(napi_env env, napi_callback_info info) {
  napi_value out = NULL;
  array *window = malloc(sizeof *window);
  if (window == NULL) {
    napi_create_int32(env, ENOMEM, &out);
  } else if (!map_part(env, info, window, &out)) {
    free(window);
  } else if (napi_create_external(env, window, close_window, NULL, &out) != napi_ok) {
    close_window(env, window, NULL);
    napi_throw_error(env, NULL, "The handle of a map could not be created");
  }

  return out;
}

/* Reads the arguments that name a piece of a map: an array, or a window with two offsets. Throws if it returns false. */
static bool read_piece(napi_env env, napi_callback_info info, array *piece) {
  napi_value arguments[3];
  size_t count = 3;
  array *window;
  int64_t from, to;
  if (napi_get_cb_info(env, info, &count, arguments, NULL, NULL) == napi_ok) {
    if (count == 1 && read_array(env, arguments[0], napi_uint8_array, piece)) {
      return true;
    }
    if (napi_get_value_external(env, arguments[0], (void **) &window) == napi_ok &&
        read_whole(env, arguments[2], (int64_t) window->length, &to) && read_whole(env, arguments[1], to, &from)) {
      *piece = (array) { window->bytes + from, (size_t) (to - from) };
      return true;
    }
  }
  napi_throw_type_error(env, NULL, "This is no piece of a map");

  return false;
}

/* piece(window: object, from: number, to: number): Buffer. The caller must make the buffer keep the window alive. */
static napi_value piece_call(napi_env env, napi_callback_info info) {
  napi_value out = NULL;
  array piece;
  if (read_piece(env, info, &piece)) {
    napi_create_external_buffer(env, piece.length, piece.bytes, NULL, NULL, &out);
  }

  return out;
}

/* isInMemory(piece: Uint8Array) or isInMemory(window, from, to): boolean. False, too, if the system doesn't say. */
static napi_value is_in_memory_call(napi_env env, napi_callback_info info) {
  array piece;
  if (!read_piece(env, info, &piece)) {
    return NULL;
  }

  const uintptr_t page_bytes = (uintptr_t) sysconf(_SC_PAGESIZE);
  const uintptr_t end = (uintptr_t) piece.bytes + piece.length;
  uintptr_t at = (uintptr_t) piece.bytes / page_bytes * page_bytes;
  residence pages[PAGES_ASKED];
  bool is_in_memory = true;
  while (is_in_memory && at < end) {
    const uintptr_t left = (end - at + page_bytes - 1) / page_bytes;
    const uintptr_t asked = left < PAGES_ASKED ? left : PAGES_ASKED;
    is_in_memory = mincore((void *) at, asked * page_bytes, pages) == 0;
    for (uintptr_t page = 0; is_in_memory && page < asked; page++) {
      is_in_memory = (pages[page] & 1) != 0;
    }
    at += asked * page_bytes;
  }

  napi_value out = NULL;
  napi_get_boolean(env, is_in_memory, &out);

  return out;
}

/*
 * useHugePages(memory: Uint8Array): number. Asks the system for huge pages wherever a whole one fits into this memory, which
 * should be untouched. Returns the offset of the first one. The content is the same whether the system agrees or not.
 */
static napi_value use_huge_pages_call(napi_env env, napi_callback_info info) {
  napi_value argument, out = NULL;
  size_t count = 1;
  array memory;
  if (napi_get_cb_info(env, info, &count, &argument, NULL, NULL) != napi_ok || !read_array(env, argument, napi_uint8_array, &memory)) {
    napi_throw_type_error(env, NULL, "This is no memory");
    return NULL;
  }

  const uintptr_t offset = -(uintptr_t) memory.bytes % HUGE_PAGE_BYTES;
#if defined(MADV_HUGEPAGE)
  if (memory.length > offset) {
    madvise((uint8_t *) memory.bytes + offset, (memory.length - offset) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES, MADV_HUGEPAGE);
  }
#endif
  napi_create_uint32(env, (uint32_t) offset, &out);

  return out;
}

/* trimHeap(): void. Gives freed memory back to the system. Only glibc keeps it otherwise. */
static napi_value trim_heap_call(napi_env env, napi_callback_info info) {
  (void) env;
  (void) info;
#if defined(__GLIBC__)
  malloc_trim(0);
#endif

  return NULL;
}

/* keepHeap(bytes: number): void. Makes glibc keep this many freed bytes, so that new buffers cause no page faults. */
static napi_value keep_heap_call(napi_env env, napi_callback_info info) {
  napi_value argument;
  size_t count = 1;
  int64_t bytes;
  if (napi_get_cb_info(env, info, &count, &argument, NULL, NULL) != napi_ok ||
      !read_whole(env, argument, INT32_MAX, &bytes)) {
    napi_throw_type_error(env, NULL, "This is no number of bytes");
    return NULL;
  }
#if defined(__GLIBC__)
  mallopt(M_MMAP_THRESHOLD, HEAP_BUFFER_BYTES_MAX);
  mallopt(M_TRIM_THRESHOLD, (int) bytes);
#endif

  return NULL;
}

bool add_maps(napi_env env, napi_value exports) {
  const napi_property_descriptor properties[] = {
    { "map", NULL, map_call, NULL, NULL, NULL, napi_enumerable, NULL },
    { "window", NULL, window_call, NULL, NULL, NULL, napi_enumerable, NULL },
    { "piece", NULL, piece_call, NULL, NULL, NULL, napi_enumerable, NULL },
    { "isInMemory", NULL, is_in_memory_call, NULL, NULL, NULL, napi_enumerable, NULL },
    { "useHugePages", NULL, use_huge_pages_call, NULL, NULL, NULL, napi_enumerable, NULL },
    { "keepHeap", NULL, keep_heap_call, NULL, NULL, NULL, napi_enumerable, NULL },
    { "trimHeap", NULL, trim_heap_call, NULL, NULL, NULL, napi_enumerable, NULL }
  };

  return add_part(env, exports, "maps", properties, sizeof properties / sizeof properties[0]);
}
