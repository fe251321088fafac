/* Reads frames, blocks and records (docs/reference/formats.md). Every length is checked before it is used. */
#ifndef CATENARY_FRAME_H
#define CATENARY_FRAME_H

#include "helpers.h"

#define FRAME_HEADER_BYTES 128
#define FRAME_BYTES_MAX (1024 * 1024)
#define LARGE_FRAME_BYTES_MAX (8 * 1024 * 1024 + 68 * 1024)
#define FRAME_BLOCKS_MAX 16384
#define MAX_SAFE_INTEGER ((UINT64_C(1) << 53) - 1)

#define AT_KIND 4
#define AT_FLAGS 5
#define AT_LENGTH 8
#define AT_COUNT 12
#define AT_HEIGHT 16
#define AT_TIMESTAMP 24
#define AT_PRODUCER 32
#define AT_SEQUENCE 48
#define AT_PREV_HASH 64
#define FLAG_SEQUENCES 1
#define FLAG_ERASED 2
#define KIND_DATA 1

/* A block's length: bit 31 says that its data is erased, bit 30 that it is left out, which no frame may have yet. */
#define LENGTH_ERASED 0x80000000u
#define LENGTH_LEFT_OUT 0x40000000u
#define LENGTH_MASK 0x3fffffffu

#define SALT_BYTES_MIN 16
#define SALTED_BYTES_MIN 32

/* A record's attributes: bit 1 says that its time follows. */
#define RECORD_ATTRIBUTES_MAX 3
#define RECORD_HAS_TIME 2
#define RECORD_TIME_BYTES 6

/* A frame's header as far as the chain needs it; only from `read_frame`. */
typedef struct {
  const uint8_t *bytes;
  uint32_t length;
  uint32_t count;
  uint32_t per_block;
  bool sequences;
  bool salted;
  bool has_erased;
  uint64_t height;
  uint64_t sequence;
} frame;

/* Where a block's salt and data are; only from `read_body`. */
typedef struct {
  const uint8_t *bytes;
  uint32_t length;
  uint32_t data_length;
  bool erased;
} body;

/* False if there is no header, or it speaks of more than there is. */
static inline bool read_frame(array source, frame *out) {
  if (source.length < FRAME_HEADER_BYTES) {
    return false;
  }

  out->bytes = source.bytes;
  out->length = read_u32(source.bytes + AT_LENGTH);
  out->count = read_u32(source.bytes + AT_COUNT);
  out->sequences = (source.bytes[AT_FLAGS] & FLAG_SEQUENCES) != 0;
  out->salted = source.bytes[AT_KIND] == KIND_DATA;
  out->has_erased = (source.bytes[AT_FLAGS] & FLAG_ERASED) != 0;
  out->per_block = out->sequences ? 12 : 4;
  out->height = read_u64(source.bytes + AT_HEIGHT);
  out->sequence = read_u64(source.bytes + AT_SEQUENCE);

  return out->length >= FRAME_HEADER_BYTES && out->length <= LARGE_FRAME_BYTES_MAX && out->length <= source.length &&
    out->count >= 1 && out->count <= FRAME_BLOCKS_MAX &&
    out->height <= MAX_SAFE_INTEGER - out->count &&
    out->sequence <= MAX_SAFE_INTEGER - (out->sequences ? 0 : out->count - 1);
}

/* The data of the block at `at`, with its salt; false if it isn't within the frame. */
static inline bool read_body(const frame *in, uint32_t at, body *out) {
  if (in->length - at < in->per_block) {
    return false;
  }
  const uint32_t flagged = read_u32(in->bytes + at);
  const uint32_t size = flagged & LENGTH_MASK;
  const uint32_t salt = !in->salted ? 0 : size < SALTED_BYTES_MIN - SALT_BYTES_MIN ? SALTED_BYTES_MIN - size : SALT_BYTES_MIN;
  out->bytes = in->bytes + at + in->per_block;
  out->length = salt + size;
  out->data_length = size;
  out->erased = (flagged & LENGTH_ERASED) != 0;

  return out->length <= in->length - at - in->per_block && (flagged & LENGTH_LEFT_OUT) == 0 && (!out->erased || in->salted);
}

/* A number of at most 32 bits, 7 bits a byte, the lowest first, in as few bytes as can be; false if there is none. */
static inline bool read_varint(const uint8_t *bytes, uint32_t length, uint32_t *at, uint64_t *value) {
  *value = 0;
  for (int shift = 0; shift < 35 && *at < length; shift += 7) {
    const uint8_t byte = bytes[(*at)++];
    *value |= (uint64_t) (byte & 0x7f) << shift;
    if (byte < 0x80) {
      return (byte != 0 || shift == 0) && *value <= UINT32_MAX;
    }
  }

  return false;
}

#endif
