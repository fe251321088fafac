/*
 * The chain through a frame in one call (docs/reference/formats.md), and the rows of the tree over it. What
 * `src/chain/pure-chain.ts` does hash by hash, with SHA-256 from the OpenSSL that Node carries, or two hashes side by
 * side where the processor can.
 *
 * Invariants: nothing is read or written outside of the arrays that a call is given, whatever their bytes say; every
 * length is read once, and checked before it is used; no array is kept beyond the call, or the work of `linkLater`; there is
 * no state between calls.
 */
#include "helpers.h"
#include "parts.h"
#include "frame.h"
#include "sha256.h"
#include "sha256_pair.h"

#include <stdlib.h>
#include <string.h>

#define HASH_BYTES SHA256_BYTES
#define PRODUCER_BYTES 16
#define PREFIX_WORDS 2
/* what SHA-256 puts behind a message: one bit, zeros, and the message's length */
#define SHA_PADDING_BYTES_MIN 9

/* The header that a block's hash covers. */
#define HASHED_DATA_HASH 0
#define HASHED_PRODUCER 32
#define HASHED_TIMESTAMP 48
#define HASHED_HEIGHT 56
#define HASHED_SEQUENCE 64
#define HASHED_KIND 72
#define HASHED_LENGTH 76
#define HASHED_PREV_HASH 80
#define HASHED_BYTES 112
/* The blocks before each multiple of this height are the leaves of the tree that shards sign. */
#define LEAF_EVERY 16
/* the arrays that `linkLater` is given, the last one optional */
#define LATER_ARRAYS 5

static bool is_zero(const uint8_t *bytes, size_t length) {
  uint8_t any = 0;
  for (size_t at = 0; at < length; at++) {
    any |= bytes[at];
  }

  return any == 0;
}

/* The hash after whole blocks of SHA-256, which leave nothing for a second pass to finish. */
static void write_hash(const sha256_state *state, uint8_t *hash) {
  for (int word = 0; word < 8; word++) {
    write_u32_be(hash + 4 * word, (uint32_t) state->h[word]);
  }
}

/* SHA-256 of salt and data. */
static void hash_data(const body *data, uint8_t *hash) {
  const uint32_t left = data->length % SHA256_BLOCK_BYTES;
  const uint32_t padded = left + SHA_PADDING_BYTES_MIN > SHA256_BLOCK_BYTES ? 2 * SHA256_BLOCK_BYTES : SHA256_BLOCK_BYTES;
  uint8_t end[2 * SHA256_BLOCK_BYTES];
  sha256_state state;

  memcpy(end, data->bytes + data->length - left, left);
  end[left] = 0x80;
  memset(end + left + 1, 0, padded - left - 1 - 4);
  write_u32_be(end + padded - 4, data->length * 8);
  SHA256_Init(&state);
  if (data->length > left) {
    SHA256_Update(&state, data->bytes, data->length - left);
  }
  SHA256_Update(&state, end, padded);
  write_hash(&state, hash);
}

/* Hashes what the chain's links don't depend on, for one block or two, and leaves the state after the header's first half. */
static void begin_pair(const body *data, uint8_t (*headers)[2 * SHA256_BLOCK_BYTES], uint32_t (*states)[8]) {
  if (data[0].erased || data[1].erased) {
    for (int each = 0; each < 2; each++) {
      if (data[each].erased) {
        memcpy(headers[each] + HASHED_DATA_HASH, data[each].bytes, HASH_BYTES);
      } else {
        hash_data(&data[each], headers[each] + HASHED_DATA_HASH);
      }
    }
  } else {
    sha256_pair((const uint8_t *const[2]) { data[0].bytes, data[1].bytes }, (const uint32_t[2]) { data[0].length, data[1].length },
      (uint8_t *const[2]) { headers[0] + HASHED_DATA_HASH, headers[1] + HASHED_DATA_HASH });
  }
  sha256_pair_begin((const uint8_t *const[2]) { headers[0], headers[1] }, states);
}

/* Computes the chain from the frame's own header, two blocks at a time if `pairs`. Outputs that aren't wanted are NULL. */
static bool link_frame(const frame *in, bool pairs, uint32_t *prefixes, uint8_t *hashes, uint8_t *leaves, uint8_t *last) {
  uint8_t headers[2][2 * SHA256_BLOCK_BYTES] = { { [HASHED_BYTES] = 0x80 } };
  uint8_t hash[HASH_BYTES];
  uint32_t at = FRAME_HEADER_BYTES;

  write_u32_be(headers[0] + sizeof headers[0] - 4, HASHED_BYTES * 8);
  memcpy(headers[0] + HASHED_PRODUCER, in->bytes + AT_PRODUCER, PRODUCER_BYTES);
  memcpy(headers[0] + HASHED_TIMESTAMP, in->bytes + AT_TIMESTAMP, 8);
  write_u32(headers[0] + HASHED_KIND, in->bytes[AT_KIND]);
  memcpy(headers[1], headers[0], sizeof headers[0]);
  memcpy(hash, in->bytes + AT_PREV_HASH, HASH_BYTES);

  for (uint32_t index = 0; index < in->count;) {
    const uint32_t count = pairs && index + 1 < in->count ? 2 : 1;
    body data[2];
    uint32_t states[2][8];

    for (uint32_t each = 0; each < count; each++) {
      uint8_t *const header = headers[each];
      if (!read_body(in, at, &data[each])) {
        return false;
      }
      write_u64(header + HASHED_HEIGHT, in->height + index + each);
      if (in->sequences) {
        memcpy(header + HASHED_SEQUENCE, in->bytes + at + 4, 8);
      } else if (in->sequence != 0) {
        write_u64(header + HASHED_SEQUENCE, in->sequence + index + each);
      }
      write_u32(header + HASHED_LENGTH, data[each].data_length);
      at += in->per_block + data[each].length;
    }
    if (count == 2) {
      begin_pair(data, headers, states);
    } else if (data[0].erased) {
      memcpy(headers[0] + HASHED_DATA_HASH, data[0].bytes, HASH_BYTES);
    } else {
      hash_data(&data[0], headers[0] + HASHED_DATA_HASH);
    }

    for (uint32_t each = 0; each < count; each++, index++) {
      memcpy(headers[each] + HASHED_PREV_HASH, hash, HASH_BYTES);
      if (count == 2) {
        sha256_end(states[each], headers[each] + SHA256_BLOCK_BYTES, hash);
      } else {
        sha256_state state;
        SHA256_Init(&state);
        SHA256_Update(&state, headers[0], sizeof headers[0]);
        write_hash(&state, hash);
      }

      if (prefixes != NULL) {
        prefixes[PREFIX_WORDS * index] = read_u32_be(hash);
        prefixes[PREFIX_WORDS * index + 1] = read_u32_be(hash + 4);
      }
      if (hashes != NULL) {
        memcpy(hashes + (size_t) HASH_BYTES * index, hash, HASH_BYTES);
      }
      if (leaves != NULL && (in->height + index + 1) % LEAF_EVERY == 0) {
        memcpy(leaves, hash, HASH_BYTES);
        leaves += HASH_BYTES;
      }
    }
  }
  memcpy(last, hash, HASH_BYTES);

  return true;
}

/* True if the blocks are what the header says: sizes, sequences, and nothing but padding behind them. */
static bool is_body(const frame *in) {
  const bool numbered = in->sequence != 0;
  uint32_t at = FRAME_HEADER_BYTES;
  uint64_t last = 0;
  bool has_erased = false;

  if (numbered == is_zero(in->bytes + AT_PRODUCER, PRODUCER_BYTES) || (in->sequences && !numbered)) {
    return false;
  }

  for (uint32_t index = 0; index < in->count; index++) {
    body data;
    if (!read_body(in, at, &data)) {
      return false;
    }
    if (in->sequences) {
      const uint64_t sequence = read_u64(in->bytes + at + 4);
      if (sequence > MAX_SAFE_INTEGER || sequence <= last || (index == 0 && sequence != in->sequence)) {
        return false;
      }
      last = sequence;
    }
    if (data.erased) {
      has_erased = true;
      if (!is_zero(data.bytes + HASH_BYTES, data.length - HASH_BYTES)) {
        return false;
      }
    }
    at += in->per_block + data.length;
  }

  return has_erased == in->has_erased && in->length - at < 8 && is_zero(in->bytes + at, in->length - at);
}

/*
 * Hashes of a Merkle tree (RFC 6962): of so many messages of `length` bytes each, side by side, which are 32 for leaves and 64 for
 * nodes, with `prefix` before each. `hashes` may begin where `messages` does.
 */
static void hash_tree_row(const uint8_t *messages, uint32_t length, uint8_t prefix, size_t count, bool pairs, uint8_t *hashes) {
  uint8_t inputs[2][1 + 2 * HASH_BYTES] = { { prefix }, { prefix } };
  const uint32_t lengths[2] = { 1 + length, 1 + length };
  size_t at = 0;

  for (; pairs && at + 1 < count; at += 2) {
    memcpy(inputs[0] + 1, messages + at * length, length);
    memcpy(inputs[1] + 1, messages + (at + 1) * length, length);
    sha256_pair((const uint8_t *const[2]) { inputs[0], inputs[1] }, lengths,
      (uint8_t *const[2]) { hashes + at * HASH_BYTES, hashes + (at + 1) * HASH_BYTES });
  }
  for (; at < count; at++) {
    sha256_state state;
    memcpy(inputs[0] + 1, messages + at * length, length);
    SHA256_Init(&state);
    SHA256_Update(&state, inputs[0], lengths[0]);
    SHA256_Final(hashes + at * HASH_BYTES, &state);
  }
}

/* What stands for the key of each block, which is a record: 0 for none. False if one isn't. */
static bool find_keys(const frame *in, int32_t *keys) {
  uint32_t at = FRAME_HEADER_BYTES;

  for (uint32_t index = 0; index < in->count; index++) {
    body data;
    uint64_t length;
    uint8_t hash[HASH_BYTES];
    sha256_state context;
    if (!read_body(in, at, &data)) {
      return false;
    }
    at += in->per_block + data.length;
    if (data.erased) {
      keys[index] = 0;
      continue;
    }
    const uint32_t size = data.data_length;
    const uint8_t *record = data.bytes + data.length - size;
    if (size == 0 || record[0] > RECORD_ATTRIBUTES_MAX) {
      return false;
    }
    uint32_t key_at = 1 + ((record[0] & RECORD_HAS_TIME) == 0 ? 0 : RECORD_TIME_BYTES);
    if (!read_varint(record, size, &key_at, &length) || (length > 0 && length - 1 > size - key_at)) {
      return false;
    }
    if (length == 0) {
      keys[index] = 0;
    } else {
      SHA256_Init(&context);
      SHA256_Update(&context, record + key_at, (size_t) length - 1);
      SHA256_Final(hash, &context);
      const uint32_t key = read_u32_be(hash);
      keys[index] = (int32_t) (key == 0 ? 1 : key);
    }
  }

  return true;
}

/* A typed array of this type with at least this many elements; an absent one is NULL. */
static bool read_optional_array(napi_env env, napi_value value, napi_typedarray_type type, size_t at_least, array *out) {
  napi_valuetype actual;
  out->bytes = NULL;
  if (napi_typeof(env, value, &actual) == napi_ok && actual == napi_undefined) {
    return true;
  }

  return read_array(env, value, type, out) && out->length >= at_least;
}

static napi_value result(napi_env env, bool value) {
  napi_value out = NULL;
  napi_get_boolean(env, value, &out);

  return out;
}

/* Size of the hashes of the blocks before each multiple of LEAF_EVERY in height. */
static size_t leaf_bytes(const frame *in) {
  return (size_t) HASH_BYTES * ((in->height + in->count) / LEAF_EVERY - in->height / LEAF_EVERY);
}

/* isBody(frame: Uint8Array): boolean */
static napi_value is_body_call(napi_env env, napi_callback_info info) {
  napi_value arguments[1];
  size_t count = 1;
  array source;
  frame in;

  return result(env, napi_get_cb_info(env, info, &count, arguments, NULL, NULL) == napi_ok &&
    read_array(env, arguments[0], napi_uint8_array, &source) && read_frame(source, &in) && is_body(&in));
}

/* link(frame: Uint8Array, last: Uint8Array, prefixes?: Uint32Array, hashes?: Uint8Array, leaves?: Uint8Array): boolean */
static napi_value link_call(napi_env env, napi_callback_info info) {
  napi_value arguments[5];
  size_t count = 5;
  array source;
  array last;
  array prefixes;
  array hashes;
  array leaves;
  frame in;
  void *pairs = NULL;

  return result(env, napi_get_cb_info(env, info, &count, arguments, NULL, &pairs) == napi_ok &&
    read_array(env, arguments[0], napi_uint8_array, &source) && read_frame(source, &in) &&
    read_array(env, arguments[1], napi_uint8_array, &last) && last.length >= HASH_BYTES &&
    read_optional_array(env, arguments[2], napi_uint32_array, (size_t) PREFIX_WORDS * in.count, &prefixes) &&
    read_optional_array(env, arguments[3], napi_uint8_array, (size_t) HASH_BYTES * in.count, &hashes) &&
    read_optional_array(env, arguments[4], napi_uint8_array, leaf_bytes(&in), &leaves) &&
    link_frame(&in, pairs != NULL, (uint32_t *) (void *) prefixes.bytes, hashes.bytes, leaves.bytes, last.bytes));
}

/* What `linkLater` computes in another thread. The arrays are kept until it is done. */
typedef struct {
  frame in;
  bool pairs;
  uint32_t *prefixes;
  uint8_t *hashes;
  uint8_t *leaves;
  uint8_t *last;
  bool linked;
  napi_ref kept[LATER_ARRAYS];
  napi_async_work work;
  napi_deferred promised;
} later;

static void link_later(napi_env env, void *data) {
  (void) env;
  later *in = data;
  in->linked = link_frame(&in->in, in->pairs, in->prefixes, in->hashes, in->leaves, in->last);
}

/* Back on the main thread, or there still if the work couldn't be queued: then the caller has to do it. */
static void settle_later(napi_env env, napi_status status, void *data) {
  later *in = data;
  napi_resolve_deferred(env, in->promised, result(env, status == napi_ok && in->linked));
  for (int at = 0; at < LATER_ARRAYS; at++) {
    if (in->kept[at] != NULL) {
      napi_delete_reference(env, in->kept[at]);
    }
  }
  if (in->work != NULL) {
    napi_delete_async_work(env, in->work);
  }
  free(in);
}

/*
 * linkLater(frame: Uint8Array, last: Uint8Array, prefixes: Uint32Array, leaves: Uint8Array, hashes?: Uint8Array): Promise<boolean>
 *
 * The header was read before, on the main thread, and what follows it is checked as it is read: nothing is accessed outside
 * of the arrays, even if another thread writes to the frame meanwhile.
 */
static napi_value link_later_call(napi_env env, napi_callback_info info) {
  napi_value arguments[LATER_ARRAYS];
  size_t count = LATER_ARRAYS;
  array source;
  array last;
  array prefixes;
  array leaves;
  array hashes;
  void *pairs = NULL;
  napi_value promise = NULL;
  napi_value name = NULL;
  later *in = calloc(1, sizeof *in);
  if (in == NULL || napi_get_cb_info(env, info, &count, arguments, NULL, &pairs) != napi_ok ||
      !read_array(env, arguments[0], napi_uint8_array, &source) || !read_frame(source, &in->in) ||
      !read_array(env, arguments[1], napi_uint8_array, &last) || last.length < HASH_BYTES ||
      !read_array(env, arguments[2], napi_uint32_array, &prefixes) || prefixes.length < (size_t) PREFIX_WORDS * in->in.count ||
      !read_array(env, arguments[3], napi_uint8_array, &leaves) || leaves.length < leaf_bytes(&in->in) ||
      !read_optional_array(env, arguments[4], napi_uint8_array, (size_t) HASH_BYTES * in->in.count, &hashes) ||
      napi_create_promise(env, &in->promised, &promise) != napi_ok) {
    free(in);
    napi_throw_type_error(env, NULL, "This is no frame, or the other arrays are too small for its hashes");
    return NULL;
  }

  in->pairs = pairs != NULL;
  in->last = last.bytes;
  in->prefixes = (uint32_t *) (void *) prefixes.bytes;
  in->leaves = leaves.length == 0 ? NULL : leaves.bytes;
  in->hashes = hashes.bytes;
  napi_status status = napi_create_string_utf8(env, "catenary:link", NAPI_AUTO_LENGTH, &name);
  for (int at = 0; at < (in->hashes == NULL ? LATER_ARRAYS - 1 : LATER_ARRAYS) && status == napi_ok; at++) {
    status = napi_create_reference(env, arguments[at], 1, &in->kept[at]);
  }
  if (status == napi_ok) {
    status = napi_create_async_work(env, NULL, name, link_later, settle_later, in, &in->work);
  }
  if (status == napi_ok) {
    status = napi_queue_async_work(env, in->work);
  }
  if (status != napi_ok) {
    settle_later(env, status, in);
  }

  return promise;
}

/* keys(frame: Uint8Array, keys: Int32Array): boolean */
static napi_value keys_call(napi_env env, napi_callback_info info) {
  napi_value arguments[2];
  size_t count = 2;
  array source;
  array keys;
  frame in;

  return result(env, napi_get_cb_info(env, info, &count, arguments, NULL, NULL) == napi_ok &&
    read_array(env, arguments[0], napi_uint8_array, &source) && read_frame(source, &in) &&
    read_array(env, arguments[1], napi_int32_array, &keys) && keys.length >= in.count &&
    find_keys(&in, (int32_t *) (void *) keys.bytes));
}

/* Hashes all messages in the first array into the second. */
static napi_value tree_call(napi_env env, napi_callback_info info, uint32_t length, uint8_t prefix) {
  napi_value arguments[2];
  size_t count = 2;
  array messages;
  array hashes;
  void *pairs = NULL;
  const bool is_possible = napi_get_cb_info(env, info, &count, arguments, NULL, &pairs) == napi_ok &&
    read_array(env, arguments[0], napi_uint8_array, &messages) && messages.length % length == 0 &&
    read_array(env, arguments[1], napi_uint8_array, &hashes) && hashes.length / HASH_BYTES >= messages.length / length;
  if (is_possible) {
    hash_tree_row(messages.bytes, length, prefix, messages.length / length, pairs != NULL, hashes.bytes);
  }

  return result(env, is_possible);
}

/* treeLeaves(entries: Uint8Array, hashes: Uint8Array): boolean */
static napi_value tree_leaves_call(napi_env env, napi_callback_info info) {
  return tree_call(env, info, HASH_BYTES, 0);
}

/* treeNodes(children: Uint8Array, hashes: Uint8Array): boolean */
static napi_value tree_nodes_call(napi_env env, napi_callback_info info) {
  return tree_call(env, info, 2 * HASH_BYTES, 1);
}

bool add_chain(napi_env env, napi_value exports) {
  /* they know by this whether the processor hashes two messages side by side */
  static const char PAIRS;
  void *const pairs = has_sha256_pair() ? (void *) &PAIRS : NULL;
  const napi_property_descriptor properties[] = {
    { "isBody", NULL, is_body_call, NULL, NULL, NULL, napi_enumerable, NULL },
    { "link", NULL, link_call, NULL, NULL, NULL, napi_enumerable, pairs },
    { "linkLater", NULL, link_later_call, NULL, NULL, NULL, napi_enumerable, pairs },
    { "linkEach", NULL, link_call, NULL, NULL, NULL, napi_enumerable, NULL },
    { "keys", NULL, keys_call, NULL, NULL, NULL, napi_enumerable, NULL },
    { "treeLeaves", NULL, tree_leaves_call, NULL, NULL, NULL, napi_enumerable, pairs },
    { "treeNodes", NULL, tree_nodes_call, NULL, NULL, NULL, napi_enumerable, pairs }
  };

  return add_part(env, exports, "chain", properties, sizeof properties / sizeof properties[0]);
}
