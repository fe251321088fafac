/*
 * The hashes of the keys and indexed headers of a frame's records, as a key index stores them
 * (docs/internals/storage.md). `src/features/tables/node/keys/index-pairs.ts` does the same in TypeScript.
 *
 * Nothing is read or written outside of the arrays that a call is given, whatever their bytes say.
 */
#include "frame.h"
#include "parts.h"
#include "sha256.h"

#include <string.h>

#define ANY_HASH 0
/* A hash has 53 bits. A pair has its first 32 bits in one word, and the other bits in a second one. */
#define SECOND_WORD_BITS 21
#define PAIR_WORDS 3
/* A record may have this many indexed headers, or one for each `BYTES_PER_HEADER` bytes if that is more. */
#define HEADERS_MIN 8
#define BYTES_PER_HEADER 16

typedef struct {
  uint32_t *words;
  size_t length;
  size_t used;
} pairs;

static bool add_pair(pairs *out, uint64_t hash, uint32_t ordinal) {
  if (out->length - out->used < PAIR_WORDS) {
    return false;
  }
  out->words[out->used++] = (uint32_t) (hash >> SECOND_WORD_BITS);
  out->words[out->used++] = (uint32_t) (hash & ((1u << SECOND_WORD_BITS) - 1));
  out->words[out->used++] = ordinal;

  return true;
}

static uint64_t hash_of(const uint8_t *bytes, uint32_t length) {
  uint8_t digest[SHA256_BYTES];
  sha256_state context;
  SHA256_Init(&context);
  SHA256_Update(&context, bytes, length);
  SHA256_Final(digest, &context);
  const uint64_t hash = (uint64_t) read_u32_be(digest) << SECOND_WORD_BITS |
                        read_u32_be(digest + 4) >> (32 - SECOND_WORD_BITS);

  return hash == ANY_HASH ? 1 : hash;
}

/* In `names`, each name follows a byte with its length. */
static bool is_indexed(array names, const uint8_t *name, size_t length) {
  for (size_t at = 0; at < names.length; at += 1u + names.bytes[at]) {
    if (names.bytes[at] == length && length < names.length - at && memcmp(names.bytes + at + 1, name, length) == 0) {
      return true;
    }
  }

  return false;
}

/* Skips a field that follows its length plus one, and stores that number. False if it isn't within the record. */
static bool skip_optional(const uint8_t *record, uint32_t size, uint32_t *at, uint64_t *stored) {
  if (!read_varint(record, size, at, stored) || (*stored > 0 && *stored - 1 > size - *at)) {
    return false;
  }
  *at += *stored == 0 ? 0 : (uint32_t) *stored - 1;

  return true;
}

/* `at` is the offset of the number of headers. */
static bool add_headers(pairs *out, const uint8_t *record, uint32_t size, uint32_t at, array names, uint32_t ordinal) {
  const size_t used_before = out->used;
  uint32_t allowed = size / BYTES_PER_HEADER > HEADERS_MIN ? size / BYTES_PER_HEADER : HEADERS_MIN;
  uint64_t left;
  if (!read_varint(record, size, &at, &left)) {
    return false;
  }

  for (; left > 0; left--) {
    const uint32_t from = at;
    uint64_t length;
    if (!read_varint(record, size, &at, &length) || length > size - at) {
      return false;
    }
    const bool is_wanted = is_indexed(names, record + at, (size_t) length);
    at += (uint32_t) length;
    if (!skip_optional(record, size, &at, &length)) {
      return false;
    }
    if (!is_wanted) {
      continue;
    }
    if (allowed == 0) {
      out->used = used_before;
      return add_pair(out, ANY_HASH, ordinal);
    }
    allowed--;
    if (!add_pair(out, hash_of(record + from, at - from), ordinal)) {
      return false;
    }
  }

  return true;
}

static bool add_record(pairs *out, const uint8_t *record, uint32_t size, array names, uint32_t ordinal) {
  if (size == 0 || record[0] > RECORD_ATTRIBUTES_MAX) {
    return false;
  }
  uint32_t at = 1 + ((record[0] & RECORD_HAS_TIME) == 0 ? 0 : RECORD_TIME_BYTES);
  uint64_t stored;
  if (!skip_optional(record, size, &at, &stored)) {
    return false;
  }
  if (stored > 0) {
    const uint32_t length = (uint32_t) stored - 1;
    if (!add_pair(out, hash_of(record + at - length, length), ordinal)) {
      return false;
    }
  }

  return names.length == 0 || add_headers(out, record, size, at, names, ordinal);
}

static bool add_frame(pairs *out, const frame *in, array names, uint32_t first) {
  uint32_t at = FRAME_HEADER_BYTES;

  for (uint32_t index = 0; index < in->count; index++) {
    body data;
    if (!read_body(in, at, &data)) {
      return false;
    }
    at += in->per_block + data.length;
    const uint8_t *record = data.bytes + data.length - data.data_length;
    if (!data.erased && !add_record(out, record, data.data_length, names, first + index)) {
      return false;
    }
  }

  return true;
}

/*
 * pairs(frame: Uint8Array, names: Uint8Array, firstOrdinal: number, words: Uint32Array): number
 *
 * Returns the number of words that it has written, or -1 if a block is no record or the words don't suffice.
 */
static napi_value pairs_call(napi_env env, napi_callback_info info) {
  napi_value arguments[4];
  size_t count = 4;
  array source;
  array names;
  array words;
  uint32_t first;
  frame in;
  int64_t written = -1;
  if (napi_get_cb_info(env, info, &count, arguments, NULL, NULL) == napi_ok &&
      read_array(env, arguments[0], napi_uint8_array, &source) && read_frame(source, &in) &&
      read_array(env, arguments[1], napi_uint8_array, &names) &&
      napi_get_value_uint32(env, arguments[2], &first) == napi_ok &&
      read_array(env, arguments[3], napi_uint32_array, &words)) {
    pairs out = { (uint32_t *) (void *) words.bytes, words.length, 0 };
    written = add_frame(&out, &in, names, first) ? (int64_t) out.used : -1;
  }
  napi_value result = NULL;
  napi_create_int64(env, written, &result);

  return result;
}

bool add_terms(napi_env env, napi_value exports) {
  const napi_property_descriptor properties[] = {
    { "pairs", NULL, pairs_call, NULL, NULL, NULL, napi_enumerable, NULL }
  };

  return add_part(env, exports, "terms", properties, sizeof properties / sizeof properties[0]);
}
