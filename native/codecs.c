/*
 * zstd by libzstd. Each call returns the length of its output, `CODEC_DAMAGED` or `CODEC_TOO_LARGE`.
 *
 * Invariants: nothing is read or written outside of the arrays that a call is given, whatever their bytes say; no array is kept
 * beyond the call; no output depends on an earlier call.
 */
#include "parts.h"

#define ZSTD_STATIC_LINKING_ONLY
#include <stdlib.h>
#include <string.h>
#include <zstd.h>
#include <zstd_errors.h>

#define LEVEL 1
#define WINDOW_BITS 21
#define CODEC_DAMAGED (-1)
#define CODEC_TOO_LARGE (-2)

/* libzstd's working memory, which it allocates once. Begins as zeros. */
typedef struct {
  ZSTD_CCtx *encoder;
  ZSTD_DCtx *decoder;
} zstd_state;

/* Each allocation of libzstd follows its size, which takes this much, so that the alignment stays that of `malloc`. */
#define SIZE_BYTES 16

/* A compiler would omit a direct call before `free`. */
static void *(*const volatile overwrite)(void *, int, size_t) = memset;

static void *allocate_sized(void *opaque, size_t size) {
  (void) opaque;
  uint8_t *const memory = malloc(SIZE_BYTES + size);

  return memory == NULL ? NULL : (uint8_t *) memcpy(memory, &size, sizeof size) + SIZE_BYTES;
}

static void free_wiped(void *opaque, void *bytes) {
  (void) opaque;
  if (bytes != NULL) {
    uint8_t *const memory = (uint8_t *) bytes - SIZE_BYTES;
    size_t size;
    memcpy(&size, memory, sizeof size);
    overwrite(bytes, 0, size);
    free(memory);
  }
}

/* libzstd keeps the literals of its last blocks, which are parts of records. */
static const ZSTD_customMem WIPED_MEMORY = { allocate_sized, free_wiped, NULL };

/* Overwrites and frees the working memory. The state can be used again. */
static void free_zstd_state(zstd_state *state) {
  ZSTD_freeCCtx(state->encoder);
  ZSTD_freeDCtx(state->decoder);
  *state = (zstd_state) { NULL, NULL };
}

static int64_t failure_of(size_t error) {
  return ZSTD_getErrorCode(error) == ZSTD_error_dstSize_tooSmall ? CODEC_TOO_LARGE : CODEC_DAMAGED;
}

/* Writes one frame of level 1, whose window covers 2 MiB. */
static int64_t encode_zstd(zstd_state *state, array in, array out) {
  if (state->encoder == NULL) {
    if ((state->encoder = ZSTD_createCCtx_advanced(WIPED_MEMORY)) == NULL) {
      return CODEC_TOO_LARGE;
    }
    ZSTD_CCtx_setParameter(state->encoder, ZSTD_c_compressionLevel, LEVEL);
    ZSTD_CCtx_setParameter(state->encoder, ZSTD_c_windowLog, WINDOW_BITS);
  }
  const size_t length = ZSTD_compress2(state->encoder, out.bytes, out.length, in.bytes, in.length);

  return ZSTD_isError(length) ? failure_of(length) : (int64_t) length;
}

/*
 * Decodes any number of frames, and allocates no window, whatever they announce. It goes block by block, because
 * `ZSTD_decompress` accepts oversized blocks, which the streaming decoders of consumers refuse.
 */
static int64_t decode_zstd(zstd_state *state, array in, array out) {
  size_t at = 0;
  size_t length = 0;
  if (out.length == 0 || (state->decoder == NULL && (state->decoder = ZSTD_createDCtx_advanced(WIPED_MEMORY)) == NULL)) {
    return CODEC_TOO_LARGE;
  }

  while (at < in.length) {
    const size_t before = length;
    const unsigned long long stated = ZSTD_getFrameContentSize(in.bytes + at, in.length - at);
    if (stated == ZSTD_CONTENTSIZE_ERROR || read_u32(in.bytes + at) != ZSTD_MAGICNUMBER) {
      return CODEC_DAMAGED;
    }
    if (stated != ZSTD_CONTENTSIZE_UNKNOWN && stated > out.length - length) {
      return CODEC_TOO_LARGE;
    }
    ZSTD_decompressBegin(state->decoder);
    for (size_t next; (next = ZSTD_nextSrcSizeToDecompress(state->decoder)) != 0; at += next) {
      if (next > in.length - at) {
        return CODEC_DAMAGED;
      }
      const size_t added = ZSTD_decompressContinue(state->decoder, out.bytes + length, out.length - length, in.bytes + at, next);
      if (ZSTD_isError(added)) {
        return failure_of(added);
      }
      length += added;
    }
    /* libzstd doesn't compare them after an empty last block */
    if (stated != ZSTD_CONTENTSIZE_UNKNOWN && stated != length - before) {
      return CODEC_DAMAGED;
    }
  }

  return (int64_t) length;
}

/* (input: Uint8Array, output: Uint8Array): number */
static napi_value convert(napi_env env, napi_callback_info info, int64_t (*codec)(zstd_state *, array, array)) {
  napi_value arguments[2];
  size_t count = 2;
  void *state;
  array in;
  array out;
  if (napi_get_cb_info(env, info, &count, arguments, NULL, &state) != napi_ok ||
      !read_array(env, arguments[0], napi_uint8_array, &in) || !read_array(env, arguments[1], napi_uint8_array, &out)) {
    napi_throw_type_error(env, NULL, "Expected an input and an output");
    return NULL;
  }
  napi_value result = NULL;
  napi_create_int64(env, codec(state, in, out), &result);

  return result;
}

static napi_value zstd_call(napi_env env, napi_callback_info info) {
  return convert(env, info, encode_zstd);
}

static napi_value unzstd_call(napi_env env, napi_callback_info info) {
  return convert(env, info, decode_zstd);
}

/* wipe(): void */
static napi_value wipe_call(napi_env env, napi_callback_info info) {
  void *state;
  if (napi_get_cb_info(env, info, NULL, NULL, NULL, &state) == napi_ok) {
    free_zstd_state(state);
  }

  return NULL;
}

static void release(void *state) {
  free_zstd_state(state);
  free(state);
}

bool add_codecs(napi_env env, napi_value exports) {
  zstd_state *const state = calloc(1, sizeof *state);
  const napi_property_descriptor properties[] = {
    { "zstd", NULL, zstd_call, NULL, NULL, NULL, napi_enumerable, state },
    { "unzstd", NULL, unzstd_call, NULL, NULL, NULL, napi_enumerable, state },
    { "wipe", NULL, wipe_call, NULL, NULL, NULL, napi_enumerable, state }
  };

  return state == NULL || (napi_add_env_cleanup_hook(env, release, state) == napi_ok &&
    add_part(env, exports, "codecs", properties, sizeof properties / sizeof properties[0]));
}
