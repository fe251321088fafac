/*
 * Works on any number of files in one call: makes everything durable that was written to a file system, or writes to many.
 *
 * Invariants: descriptors are used in another thread and must stay open until the promise is settled; there is no other state.
 */
#if defined(__linux__)
#define _GNU_SOURCE
#define _FILE_OFFSET_BITS 64
#endif

#include "helpers.h"
#include "parts.h"

#if defined(__linux__)
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

/* precedes the data of a write: its descriptor (4 bytes), its length (4) and its position (8) */
#define ROW_BYTES 16

typedef struct {
  int descriptor;
  array rows;
  /* keeps the rows alive */
  napi_ref kept;
  int problem;
  napi_async_work work;
  napi_deferred promised;
} job;

static void run_sync(napi_env env, void *data) {
  (void) env;
  job *in = data;
  in->problem = syncfs(in->descriptor) == 0 ? 0 : errno;
}

static void run_writes(napi_env env, void *data) {
  (void) env;
  job *in = data;
  for (size_t at = 0; in->rows.length - at >= ROW_BYTES;) {
    uint8_t *row = in->rows.bytes + at;
    size_t length = read_u32(row + 4);
    if (length > in->rows.length - at - ROW_BYTES) {
      return;
    }
    if (pwrite((int) read_u32(row), row + ROW_BYTES, length, (off_t) read_u64(row + 8)) == (ssize_t) length) {
      write_u32(row + 4, 0);
    }
    at += ROW_BYTES + length;
  }
}

/* Back on the main thread, or there still if the work couldn't be queued. */
static void settle(napi_env env, napi_status status, void *data) {
  job *in = data;
  napi_value problem = NULL;
  napi_create_int32(env, status == napi_ok ? in->problem : EAGAIN, &problem);
  napi_resolve_deferred(env, in->promised, problem);
  if (in->kept != NULL) {
    napi_delete_reference(env, in->kept);
  }
  if (in->work != NULL) {
    napi_delete_async_work(env, in->work);
  }
  free(in);
}

/* Runs a job in another thread, and frees it afterwards. Returns the promise of its `problem`. */
static napi_value start(napi_env env, job *in, const char *title, napi_async_execute_callback run) {
  napi_value promise = NULL;
  napi_value name = NULL;
  if (napi_create_promise(env, &in->promised, &promise) != napi_ok) {
    if (in->kept != NULL) {
      napi_delete_reference(env, in->kept);
    }
    free(in);
    return NULL;
  }

  napi_status status = napi_create_string_utf8(env, title, NAPI_AUTO_LENGTH, &name);
  if (status == napi_ok) {
    status = napi_create_async_work(env, NULL, name, run, settle, in, &in->work);
  }
  if (status == napi_ok) {
    status = napi_queue_async_work(env, in->work);
  }
  if (status != napi_ok) {
    settle(env, status, in);
  }

  return promise;
}

/* sync(fd: number): Promise<number> with the number of the system's error, 0 for none. */
static napi_value sync_call(napi_env env, napi_callback_info info) {
  napi_value argument;
  size_t count = 1;
  job *in = calloc(1, sizeof *in);
  if (in == NULL || napi_get_cb_info(env, info, &count, &argument, NULL, NULL) != napi_ok ||
      napi_get_value_int32(env, argument, &in->descriptor) != napi_ok) {
    free(in);
    napi_throw_type_error(env, NULL, "This is no descriptor");
    return NULL;
  }

  return start(env, in, "catenary:sync", run_sync);
}

/* writeMany(rows: Uint8Array): Promise<number>. Sets the length in the row of each write that was complete to 0. */
static napi_value write_many_call(napi_env env, napi_callback_info info) {
  napi_value argument;
  size_t count = 1;
  job *in = calloc(1, sizeof *in);
  if (in == NULL || napi_get_cb_info(env, info, &count, &argument, NULL, NULL) != napi_ok ||
      !read_array(env, argument, napi_uint8_array, &in->rows) || napi_create_reference(env, argument, 1, &in->kept) != napi_ok) {
    free(in);
    napi_throw_type_error(env, NULL, "The writes must be a Uint8Array");
    return NULL;
  }

  return start(env, in, "catenary:write", run_writes);
}

bool add_file_system(napi_env env, napi_value exports) {
  const napi_property_descriptor properties[] = {
    { "sync", NULL, sync_call, NULL, NULL, NULL, napi_enumerable, NULL },
    { "writeMany", NULL, write_many_call, NULL, NULL, NULL, napi_enumerable, NULL }
  };

  return add_part(env, exports, "fileSystem", properties, sizeof properties / sizeof properties[0]);
}
#else
/* Elsewhere no call waits until a whole file system is durable. */
bool add_file_system(napi_env env, napi_value exports) {
  (void) env;
  (void) exports;

  return true;
}
#endif
