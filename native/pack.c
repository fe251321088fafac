/*
 * Makes a pack with a batch in one call, unpacks one, and writes the salts of a seed (docs/reference/formats.md), as
 * `src/chain/packs/pure-pack.ts` and `src/chain/frames/salts.ts` do.
 *
 * Invariants: nothing is read or written outside of the arrays that a call is given and the working memory, whatever their bytes
 * say; no array is kept beyond the call; no output depends on an earlier call.
 */
#include "codecs.h"
#include "parts.h"

#if defined(__x86_64__) || (defined(__aarch64__) && (defined(__linux__) || defined(__APPLE__)))
#include "kafka_record.h"
#include "lent.h"

#include <stdlib.h>

#if defined(__SANITIZE_ADDRESS__)
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(bytes, length) ((void) (bytes), (void) (length))
#define ASAN_UNPOISON_MEMORY_REGION(bytes, length) ((void) (bytes), (void) (length))
#endif

#define FRAME_MAGIC 0x324e5443u
#define AT_LAST_HASH 96
#define PACK_MAGIC 0x504e5443u
#define PACK_HEADER_BYTES 36
#define AT_FORM 4
#define AT_IS_SIDE_COMPRESSED 6
#define AT_FRAMES_BYTES 24
#define AT_SIDE_BYTES 28
#define FORM_VALUES 1
#define FORM_RECORDS 2
#define CODEC_ZSTD 4
#define RECORDS_BYTES_MAX(frames_bytes) ((frames_bytes) + ((frames_bytes) >> 6))

/* A frame's entry in the side: count, flags, three fields of 32 bytes (time to sequence, and both hashes), and seed or salts. */
#define ENTRY_FLAGS 2
#define ENTRY_FIELDS 3
#define ENTRY_SALTS 99
#define FIELD_BYTES 32
#define HAS_SEED 1
#define HAS_TIMES 2
#define SEED_BYTES 16

extern void *EVP_CIPHER_CTX_new(void) LENT;
extern void EVP_CIPHER_CTX_free(void *context) LENT;
extern const void *EVP_aes_128_ecb(void) LENT;
extern int EVP_EncryptInit_ex(void *context, const void *cipher, void *engine, const uint8_t *key, const uint8_t *iv) LENT;
extern int EVP_EncryptUpdate(void *context, uint8_t *out, int *out_length, const uint8_t *in, int length) LENT;

/* The working memory of a thread. The system only provides the pages that are used. */
typedef struct {
  zstd_state zstd;
  void *cipher;
  uint8_t salts[SEED_BYTES * FRAME_BLOCKS_MAX];
  uint8_t side[FRAME_BYTES_MAX];
  uint8_t records[RECORDS_BYTES_MAX(FRAME_BYTES_MAX)];
} workspace;

/* Returns the first `length` of `size` bytes. AddressSanitizer reports any access to the others. */
static array first_of(uint8_t *bytes, size_t size, size_t length) {
  ASAN_UNPOISON_MEMORY_REGION(bytes, length);
  ASAN_POISON_MEMORY_REGION(bytes + length, size - length);

  return (array) { bytes, length };
}

static void xor_into(uint8_t *restrict to, const uint8_t *restrict from, size_t length) {
  for (size_t at = 0; at < length; at++) {
    to[at] ^= from[at];
  }
}

static uint32_t salt_bytes_of(uint32_t size) {
  return size < SALTED_BYTES_MIN - SALT_BYTES_MIN ? SALTED_BYTES_MIN - size : SALT_BYTES_MIN;
}

/* Fills `salts`: AES-128(seed, index), except for the last one, which makes their XOR the seed. False if there is no cipher. */
static bool derive_salts(workspace *own, const uint8_t *seed, uint32_t count) {
  const int bytes = (int) (SEED_BYTES * (count - 1));
  uint8_t last[SEED_BYTES];
  memcpy(last, seed, SEED_BYTES);
  if (count > 1) {
    int written = 0;
    if (own->cipher == NULL && ((own->cipher = EVP_CIPHER_CTX_new()) == NULL || EVP_EncryptInit_ex(own->cipher, EVP_aes_128_ecb(), NULL, NULL, NULL) != 1)) {
      return false;
    }
    for (uint32_t index = 0; index < count - 1; index++) {
      write_u64(own->salts + SEED_BYTES * index, index);
      write_u64(own->salts + SEED_BYTES * index + 8, 0);
    }
    if (EVP_EncryptInit_ex(own->cipher, NULL, NULL, last, NULL) != 1 || EVP_EncryptUpdate(own->cipher, own->salts, &written, own->salts, bytes) != 1 ||
        written != bytes) {
      return false;
    }
  }
  for (int at = 0; at < bytes; at += SEED_BYTES) {
    xor_into(last, own->salts + at, SEED_BYTES);
  }
  memcpy(own->salts + bytes, last, SEED_BYTES);

  return true;
}

/* Writes one salt into each block from `at` on. Longer salts end in zeros. False if a block isn't within the frame. */
static bool spread_salts(array out, size_t at, uint32_t count, uint32_t per_block, const uint8_t *salts) {
  for (uint32_t index = 0; index < count; index++) {
    if (at + per_block > out.length) {
      return false;
    }
    const uint32_t size = read_u32(out.bytes + at);
    const uint32_t salt = salt_bytes_of(size);
    at += per_block;
    if ((uint64_t) salt + size > out.length - at) {
      return false;
    }
    memcpy(out.bytes + at, salts + SEED_BYTES * index, SEED_BYTES);
    if (salt > SEED_BYTES) {
      memset(out.bytes + at + SEED_BYTES, 0, salt - SEED_BYTES);
    }
    at += salt + size;
  }

  return true;
}

/* The batch of the records so far. */
typedef struct {
  batch_header header;
  int64_t earliest_time;
} batch;

/* Counts a record. False if its time is too far from the others. */
static bool add_time(batch *to, int64_t time) {
  if (to->header.count++ == 0) {
    to->header.base_time = to->header.latest_time = to->earliest_time = time;
  }
  to->header.offsets++;
  to->earliest_time = time < to->earliest_time ? time : to->earliest_time;
  to->header.latest_time = time > to->header.latest_time ? time : to->header.latest_time;

  return to->header.latest_time - to->earliest_time <= TIME_SPAN_MAX;
}

/* Encodes or decodes an entry's fields, given the header of the frame before. */
static void mask_fields(uint8_t *times, uint8_t *prev_hash, const uint8_t *before) {
  if (before != NULL) {
    xor_into(times, before + AT_TIMESTAMP, FIELD_BYTES);
    xor_into(prev_hash, before + AT_LAST_HASH, FIELD_BYTES);
  }
}

/* Adds a frame's records and writes its entry, which is shorter than the frame. Returns the entry's length; 0 if the frame doesn't fit a batch. */
static size_t split_frame(workspace *own, const frame *in, bool has_records, uint8_t *entry, array records, size_t *records_at, batch *all) {
  const uint64_t timestamp = read_u64(in->bytes + AT_TIMESTAMP);
  const int64_t frame_time = (int64_t) (timestamp / 1000);
  uint8_t *const salts = entry + ENTRY_SALTS;
  uint8_t seed[SEED_BYTES] = { 0 };
  uint32_t timed = 0;
  if (!in->salted || in->sequences || in->has_erased || timestamp > MAX_SAFE_INTEGER) {
    return 0;
  }

  for (uint32_t index = 0, at = FRAME_HEADER_BYTES; index < in->count; index++) {
    body data;
    record each = { .time = frame_time };
    uint64_t headers_bytes = 0;
    if (!read_body(in, at, &data) || data.erased) {
      return 0;
    }
    at += in->per_block + data.length;
    const uint8_t *const bytes = data.bytes + data.length - data.data_length;
    for (const uint8_t *rest = data.bytes + SEED_BYTES; rest < bytes; rest++) {
      if (*rest != 0) {
        return 0;
      }
    }
    memcpy(salts + SEED_BYTES * index, data.bytes, SEED_BYTES);
    xor_into(seed, salts + SEED_BYTES * index, SEED_BYTES);
    if (!has_records) {
      each.value = (field) { bytes, data.data_length };
    } else if (!read_record(bytes, data.data_length, frame_time, &each, &headers_bytes) ||
               (each.value.bytes == NULL && each.headers_from + each.headers_length != bytes + data.data_length)) {
      return 0;
    } else {
      timed += (bytes[0] & RECORD_HAS_TIME) != 0;
    }
    if (!add_time(all, each.time) || !put_record(records, records_at, &each, headers_bytes, all->header.base_time, all->header.count - 1)) {
      return 0;
    }
  }
  if (timed % in->count != 0) {
    return 0;
  }

  const bool has_seed = derive_salts(own, seed, in->count) && memcmp(own->salts, salts, SEED_BYTES * in->count) == 0;
  entry[0] = (uint8_t) in->count;
  entry[1] = (uint8_t) (in->count >> 8);
  entry[ENTRY_FLAGS] = (uint8_t) ((has_seed ? HAS_SEED : 0) | (timed > 0 ? HAS_TIMES : 0));
  memcpy(entry + ENTRY_FIELDS, in->bytes + AT_TIMESTAMP, FIELD_BYTES);
  memcpy(entry + ENTRY_FIELDS + FIELD_BYTES, in->bytes + AT_PREV_HASH, 2 * FIELD_BYTES);
  if (has_seed) {
    memcpy(salts, seed, SEED_BYTES);
  }

  return ENTRY_SALTS + SEED_BYTES * (has_seed ? 1 : in->count);
}

/* Returns the length of a copy, like a codec. */
static int64_t copy(array in, array out) {
  if (in.length > out.length) {
    return CODEC_TOO_LARGE;
  }
  put_bytes(out.bytes, (field) { in.bytes, (uint32_t) in.length });

  return (int64_t) in.length;
}

/* Returns the length of the pack; 0 if the frames don't fit a batch, and -1 if the pack doesn't fit `out`. */
static int64_t pack(workspace *own, array frames, bool has_records, array out, array sent_plain, array sent_zstd) {
  if (frames.length < FRAME_HEADER_BYTES || frames.length > FRAME_BYTES_MAX) {
    return 0;
  }
  const array side = first_of(own->side, sizeof own->side, frames.length);
  const array records = first_of(own->records, sizeof own->records, RECORDS_BYTES_MAX(frames.length));
  batch all = { .header = { .offset = read_u64(frames.bytes + AT_HEIGHT), .codec = CODEC_ZSTD } };
  const uint8_t *before = NULL;
  size_t side_at = 0;
  size_t records_at = 0;
  frame in;
  for (size_t at = 0; at < frames.length; at += in.length) {
    uint8_t *const entry = side.bytes + side_at;
    const size_t length = read_frame((array) { frames.bytes + at, frames.length - at }, &in) ?
      split_frame(own, &in, has_records, entry, records, &records_at, &all) : 0;
    if (length == 0) {
      return 0;
    }
    mask_fields(entry + ENTRY_FIELDS, entry + ENTRY_FIELDS + FIELD_BYTES, before);
    before = in.bytes;
    side_at += length;
  }

  const bool is_merged = before != frames.bytes;
  const size_t headers = PACK_HEADER_BYTES + BATCH_HEADER_BYTES;
  if (out.length < headers) {
    return -1;
  }
  const array plain_side = { side.bytes, side_at };
  const array for_side = { out.bytes + PACK_HEADER_BYTES, out.length - headers };
  const int64_t side_bytes = is_merged ? encode_zstd(&own->zstd, plain_side, for_side) : copy(plain_side, for_side);
  if (side_bytes < 0) {
    return -1;
  }
  const array for_records = { out.bytes + headers + side_bytes, for_side.length - (size_t) side_bytes };
  const int64_t zstd_bytes = sent_plain.length == records_at && memcmp(sent_plain.bytes, records.bytes, records_at) == 0 ?
    copy(sent_zstd, for_records) : encode_zstd(&own->zstd, (array) { records.bytes, records_at }, for_records);
  if (zstd_bytes < 0) {
    return -1;
  }

  const int64_t length = (int64_t) headers + side_bytes + zstd_bytes;
  put_batch_header(for_records.bytes - BATCH_HEADER_BYTES, BATCH_HEADER_BYTES + (size_t) zstd_bytes, all.header, for_records.bytes);
  memset(out.bytes, 0, PACK_HEADER_BYTES);
  write_u32(out.bytes, PACK_MAGIC);
  out.bytes[AT_FORM] = has_records ? FORM_RECORDS : FORM_VALUES;
  out.bytes[AT_IS_SIDE_COMPRESSED] = is_merged;
  write_u32(out.bytes + AT_LENGTH, (uint32_t) length);
  write_u32(out.bytes + AT_COUNT, all.header.count);
  write_u64(out.bytes + AT_HEIGHT, all.header.offset);
  write_u32(out.bytes + AT_FRAMES_BYTES, (uint32_t) frames.length);
  write_u32(out.bytes + AT_SIDE_BYTES, (uint32_t) side_bytes);

  return length;
}

/* Reads a number from `min` to `max` that is written as `put` writes it. */
static inline bool read_exact(const uint8_t *bytes, uint32_t end, uint32_t *at, int64_t min, int64_t max, int64_t *value) {
  const uint32_t from = *at;

  return read_signed(bytes, end, at, value) && *value >= min && *value <= max && *at - from == size_of(*value);
}

static inline bool read_exact_field(const uint8_t *bytes, uint32_t end, uint32_t *at, bool is_optional, field *out) {
  int64_t size;
  if (!read_exact(bytes, end, at, is_optional ? -1 : 0, end, &size) || size > (int64_t) (end - *at)) {
    return false;
  }
  *out = size < 0 ? (field) { NULL, 0 } : (field) { bytes + *at, (uint32_t) size };
  *at += out->length;

  return true;
}

static uint32_t size_of_unsigned(uint32_t value) {
  return 1 + (value >= 1u << 7) + (value >= 1u << 14) + (value >= 1u << 21) + (value >= 1u << 28);
}

static uint32_t size_of_optional(field in) {
  return in.bytes == NULL ? 1 : size_of_unsigned(in.length + 1) + in.length;
}

/* Where unpacking continues. */
typedef struct {
  array records;
  uint32_t record_at;
  array frames;
  size_t block_at;
  bool has_records;
  int64_t base_time;
  batch all;
} joining;

/* Writes the next record as a block without its salt. False unless it fits, and is exactly what packing that block gives. */
static bool join_record(joining *state, bool has_time, int64_t frame_time) {
  const uint8_t *const bytes = state->records.bytes;
  const int64_t index = state->all.header.count;
  uint32_t at = state->record_at;
  int64_t length, delta, offset, headers;
  field key, value, name, content;
  if (!read_exact(bytes, (uint32_t) state->records.length, &at, 1, INT32_MAX, &length) || length > (int64_t) (state->records.length - at)) {
    return false;
  }
  const uint32_t end = at + (uint32_t) length;
  if (bytes[at++] != 0 || !read_exact(bytes, end, &at, -TIME_SPAN_MAX, TIME_SPAN_MAX, &delta) ||
      !read_exact(bytes, end, &at, index, index, &offset) || !read_exact_field(bytes, end, &at, true, &key) ||
      !read_exact_field(bytes, end, &at, true, &value) || !read_exact(bytes, end, &at, 0, length, &headers)) {
    return false;
  }
  const int64_t time = state->base_time + delta;
  if (time < 0 || time >= TIME_END || (!has_time && time != frame_time) || !add_time(&state->all, time) ||
      (!state->has_records && (key.bytes != NULL || value.bytes == NULL || headers > 0))) {
    return false;
  }
  const uint32_t headers_from = at;
  uint32_t size = value.length +
    (state->has_records ? 1 + (has_time ? RECORD_TIME_BYTES : 0) + size_of_optional(key) + size_of_unsigned((uint32_t) headers) : 0);
  for (int64_t left = headers; left > 0; left--) {
    if (!read_exact_field(bytes, end, &at, false, &name) || !read_exact_field(bytes, end, &at, true, &content)) {
      return false;
    }
    size += size_of_unsigned(name.length) + name.length + size_of_optional(content);
  }
  if (at != end || 4 + salt_bytes_of(size) + size > state->frames.length - state->block_at) {
    return false;
  }

  write_u32(state->frames.bytes + state->block_at, size);
  uint8_t *to = state->frames.bytes + state->block_at + 4 + salt_bytes_of(size);
  if (state->has_records) {
    *to++ = (uint8_t) ((value.bytes == NULL ? RECORD_NO_VALUE : 0) | (has_time ? RECORD_HAS_TIME : 0));
    if (has_time) {
      write_u32(to, (uint32_t) time);
      to[4] = (uint8_t) (time >> 32);
      to[5] = (uint8_t) (time >> 40);
      to += RECORD_TIME_BYTES;
    }
    to = put_unsigned(put_optional(to, key), (uint32_t) headers);
    for (at = headers_from; at < end && read_batch_field(bytes, end, &at, &name) && read_batch_field(bytes, end, &at, &content);) {
      to = put_optional(put_bytes(put_unsigned(to, name.length), name), content);
    }
  }
  state->block_at = (size_t) (put_bytes(to, value) - state->frames.bytes);
  state->record_at = end;

  return true;
}

/* Writes the frame of the entry at the start of `side`. Returns the entry's length; 0 if it is invalid. */
static size_t join_frame(workspace *own, joining *state, array side, const uint8_t *before) {
  if (side.length < ENTRY_SALTS || state->frames.length - state->block_at < FRAME_HEADER_BYTES) {
    return 0;
  }
  const uint32_t count = side.bytes[0] | (uint32_t) side.bytes[1] << 8;
  const uint8_t flags = side.bytes[ENTRY_FLAGS];
  const size_t length = ENTRY_SALTS + SEED_BYTES * ((flags & HAS_SEED) != 0 ? 1 : count);
  const size_t start = state->block_at;
  uint8_t *const header = state->frames.bytes + start;
  if (length > side.length || count < 1 || count > FRAME_BLOCKS_MAX || flags > (state->has_records ? HAS_SEED | HAS_TIMES : HAS_SEED)) {
    return 0;
  }

  memset(header, 0, FRAME_HEADER_BYTES);
  write_u32(header, FRAME_MAGIC);
  header[AT_KIND] = KIND_DATA;
  write_u32(header + AT_COUNT, count);
  write_u64(header + AT_HEIGHT, state->all.header.offset + state->all.header.count);
  memcpy(header + AT_TIMESTAMP, side.bytes + ENTRY_FIELDS, FIELD_BYTES);
  memcpy(header + AT_PREV_HASH, side.bytes + ENTRY_FIELDS + FIELD_BYTES, 2 * FIELD_BYTES);
  mask_fields(header + AT_TIMESTAMP, header + AT_PREV_HASH, before);
  const uint64_t timestamp = read_u64(header + AT_TIMESTAMP);
  state->block_at += FRAME_HEADER_BYTES;
  for (uint32_t index = 0; index < count; index++) {
    if (timestamp > MAX_SAFE_INTEGER || !join_record(state, (flags & HAS_TIMES) != 0, (int64_t) (timestamp / 1000))) {
      return 0;
    }
  }
  while (state->block_at % 8 != 0 && state->block_at < state->frames.length) {
    state->frames.bytes[state->block_at++] = 0;
  }
  write_u32(header + AT_LENGTH, (uint32_t) (state->block_at - start));

  const uint8_t *const stored = side.bytes + ENTRY_SALTS;
  const bool has_seed = (flags & HAS_SEED) != 0;

  return state->block_at % 8 == 0 && (!has_seed || derive_salts(own, stored, count)) &&
    spread_salts(state->frames, start + FRAME_HEADER_BYTES, count, 4, has_seed ? own->salts : stored) ? length : 0;
}

/* Decodes into the working memory, up to `length_max`. */
static bool decode_part(workspace *own, array *part, uint8_t *memory, size_t size, size_t length_max) {
  const int64_t length = decode_zstd(&own->zstd, *part, first_of(memory, size, length_max));
  *part = first_of(memory, size, length < 0 ? 0 : (size_t) length);

  return length >= 0;
}

/* True if the pack's frames fill `frames`, and its batch is exactly the one that they give. */
static bool unpack(workspace *own, array in, array frames) {
  const size_t headers = PACK_HEADER_BYTES + BATCH_HEADER_BYTES;
  if (in.length < headers || frames.length > FRAME_BYTES_MAX) {
    return false;
  }
  const uint8_t form = in.bytes[AT_FORM];
  array side = { in.bytes + PACK_HEADER_BYTES, read_u32(in.bytes + AT_SIDE_BYTES) };
  if ((form != FORM_VALUES && form != FORM_RECORDS) || side.length > in.length - headers) {
    return false;
  }
  const uint8_t *const stated = side.bytes + side.length;
  const array zstd = { in.bytes + headers + side.length, in.length - headers - side.length };
  const uint64_t base_time = (uint64_t) read_u32_be(stated + 27) << 32 | read_u32_be(stated + 31);
  joining state = {
    .records = zstd,
    .frames = frames,
    .has_records = form == FORM_RECORDS,
    .base_time = (int64_t) base_time,
    .all = { .header = { .offset = read_u64(in.bytes + AT_HEIGHT), .codec = CODEC_ZSTD } }
  };
  if (base_time >= TIME_END || (in.bytes[AT_IS_SIDE_COMPRESSED] != 0 && !decode_part(own, &side, own->side, sizeof own->side, frames.length)) ||
      !decode_part(own, &state.records, own->records, sizeof own->records, RECORDS_BYTES_MAX(frames.length))) {
    return false;
  }

  for (const uint8_t *before = NULL; side.length > 0;) {
    const size_t start = state.block_at;
    const size_t length = join_frame(own, &state, side, before);
    if (length == 0) {
      return false;
    }
    before = frames.bytes + start;
    side = (array) { side.bytes + length, side.length - length };
  }
  uint8_t expected[BATCH_HEADER_BYTES];
  put_batch_header(expected, BATCH_HEADER_BYTES + zstd.length, state.all.header, zstd.bytes);

  return state.block_at == frames.length && state.record_at == state.records.length && memcmp(expected, stated, sizeof expected) == 0;
}

/* pack(frames: Uint8Array, hasRecords: boolean, pack: Uint8Array, plain?: Uint8Array, zstd?: Uint8Array): number */
static napi_value pack_call(napi_env env, napi_callback_info info) {
  napi_value arguments[5];
  size_t count = 5;
  void *own;
  array frames, out, plain, zstd = { NULL, 0 };
  bool has_records;
  int64_t length = 0;
  if (napi_get_cb_info(env, info, &count, arguments, NULL, &own) == napi_ok && read_array(env, arguments[0], napi_uint8_array, &frames) &&
      napi_get_value_bool(env, arguments[1], &has_records) == napi_ok && read_array(env, arguments[2], napi_uint8_array, &out) &&
      out.length <= INT32_MAX) {
    if (!read_array(env, arguments[3], napi_uint8_array, &plain) || !read_array(env, arguments[4], napi_uint8_array, &zstd)) {
      plain = (array) { NULL, 0 };
    }
    length = pack(own, frames, has_records, out, plain, zstd);
  }
  napi_value result = NULL;
  napi_create_int64(env, length, &result);

  return result;
}

/* unpack(pack: Uint8Array, frames: Uint8Array): boolean */
static napi_value unpack_call(napi_env env, napi_callback_info info) {
  napi_value arguments[2];
  size_t count = 2;
  void *own;
  array in, frames;
  const bool is_valid = napi_get_cb_info(env, info, &count, arguments, NULL, &own) == napi_ok &&
    read_array(env, arguments[0], napi_uint8_array, &in) && read_array(env, arguments[1], napi_uint8_array, &frames) && unpack(own, in, frames);
  napi_value result = NULL;
  napi_get_boolean(env, is_valid, &result);

  return result;
}

/* salt(frame: Uint8Array, at: number, count: number, perBlock: number, seed: Uint8Array): boolean */
static napi_value salt_call(napi_env env, napi_callback_info info) {
  napi_value arguments[5];
  size_t arguments_count = 5;
  void *own;
  array out, seed;
  uint32_t at, count, per_block;
  const bool is_done = napi_get_cb_info(env, info, &arguments_count, arguments, NULL, &own) == napi_ok &&
    read_array(env, arguments[0], napi_uint8_array, &out) && napi_get_value_uint32(env, arguments[1], &at) == napi_ok &&
    napi_get_value_uint32(env, arguments[2], &count) == napi_ok && count >= 1 && count <= FRAME_BLOCKS_MAX &&
    napi_get_value_uint32(env, arguments[3], &per_block) == napi_ok && per_block >= 4 &&
    read_array(env, arguments[4], napi_uint8_array, &seed) && seed.length == SEED_BYTES &&
    derive_salts(own, seed.bytes, count) && spread_salts(out, at, count, per_block, ((workspace *) own)->salts);
  napi_value result = NULL;
  napi_get_boolean(env, is_done, &result);

  return result;
}

/* OpenSSL overwrites the cipher's key, which is the last seed. */
static void free_contexts(workspace *own) {
  free_zstd_state(&own->zstd);
  if (own->cipher != NULL) {
    EVP_CIPHER_CTX_free(own->cipher);
  }
}

/* wipe(): void */
static napi_value wipe_call(napi_env env, napi_callback_info info) {
  void *own;
  if (napi_get_cb_info(env, info, NULL, NULL, NULL, &own) == napi_ok) {
    free_contexts(own);
    ASAN_UNPOISON_MEMORY_REGION(own, sizeof(workspace));
    memset(own, 0, sizeof(workspace));
  }

  return NULL;
}

static void release(void *own) {
  free_contexts(own);
  free(own);
}

bool add_packs(napi_env env, napi_value exports) {
#if !defined(_WIN32)
  if (EVP_CIPHER_CTX_new == NULL || EVP_CIPHER_CTX_free == NULL || EVP_aes_128_ecb == NULL || EVP_EncryptInit_ex == NULL || EVP_EncryptUpdate == NULL) {
    return true;
  }
#endif
  workspace *const own = has_crc32c() ? calloc(1, sizeof *own) : NULL;
  const napi_property_descriptor properties[] = {
    { "pack", NULL, pack_call, NULL, NULL, NULL, napi_enumerable, own },
    { "unpack", NULL, unpack_call, NULL, NULL, NULL, napi_enumerable, own },
    { "salt", NULL, salt_call, NULL, NULL, NULL, napi_enumerable, own },
    { "wipe", NULL, wipe_call, NULL, NULL, NULL, napi_enumerable, own }
  };

  return own == NULL || (napi_add_env_cleanup_hook(env, release, own) == napi_ok &&
    add_part(env, exports, "packs", properties, sizeof properties / sizeof properties[0]));
}
#else
/* Without CRC-32C, packs are made in JavaScript. */
bool add_packs(napi_env env, napi_value exports) {
  (void) env;
  (void) exports;

  return true;
}
#endif
