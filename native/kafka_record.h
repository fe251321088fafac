/* Reads and writes records, in Catenary's form and in Kafka's, as `src/chain/packs/kafka-records.ts` does. */
#ifndef CATENARY_KAFKA_RECORD_H
#define CATENARY_KAFKA_RECORD_H

#include "crc32c.h"
#include "frame.h"

#include <string.h>

#define BATCH_HEADER_BYTES 61
/* bytes before those that the batch's length counts */
#define LENGTH_END 12
/* where the part covered by the checksum begins */
#define CRC_END 21
#define MAGIC 2
/* some clients misread batches with times further apart, in ms */
#define TIME_SPAN_MAX INT32_MAX
#define VARINT_BYTES_MAX 10
#define RECORD_NO_VALUE 1
/* times are below this, in ms since 1970 */
#define TIME_END (INT64_C(1) << 48)

/* A part of a record; absent ones have no bytes. */
typedef struct {
  const uint8_t *bytes;
  uint32_t length;
} field;

/* The parts of a record; only from `read_record`. */
typedef struct {
  int64_t time;
  field key;
  field value;
  uint32_t headers;
  /* where the first header is */
  const uint8_t *headers_from;
  uint32_t headers_length;
} record;

static inline uint64_t zigzag(int64_t value) {
  return value < 0 ? (uint64_t) -(value + 1) * 2 + 1 : (uint64_t) value * 2;
}

static inline uint32_t size_of(int64_t value) {
  uint32_t size = 1;
  for (uint64_t left = zigzag(value); left > 0x7f; left >>= 7) {
    size++;
  }

  return size;
}

static inline uint64_t size_of_field(field in) {
  return in.bytes == NULL ? 1 : (uint64_t) size_of(in.length) + in.length;
}

static inline uint8_t *put(uint8_t *at, int64_t value) {
  uint64_t left = zigzag(value);
  for (; left > 0x7f; left >>= 7) {
    *at++ = (uint8_t) (left | 0x80);
  }
  *at++ = (uint8_t) left;

  return at;
}

static inline uint8_t *put_field(uint8_t *at, field in) {
  if (in.bytes == NULL) {
    return put(at, -1);
  }
  at = put(at, in.length);
  memcpy(at, in.bytes, in.length);

  return at + in.length;
}

static inline void put_u64_be(uint8_t *at, uint64_t value) {
  write_u32_be(at, (uint32_t) (value >> 32));
  write_u32_be(at + 4, (uint32_t) value);
}

/* A field after its length, which an optional one has plus one. */
static inline bool read_field(const uint8_t *bytes, uint32_t length, uint32_t *at, bool is_optional, field *out) {
  uint64_t size;
  *out = (field) { NULL, 0 };
  if (!read_varint(bytes, length, at, &size)) {
    return false;
  }
  if (is_optional && size == 0) {
    return true;
  }
  size -= is_optional ? 1 : 0;
  if (size > length - *at) {
    return false;
  }
  *out = (field) { bytes + *at, (uint32_t) size };
  *at += (uint32_t) size;

  return true;
}

/* Reads a record, and how many bytes its headers take in a batch. */
static inline bool read_record(const uint8_t *bytes, uint32_t length, int64_t frame_time, record *out, uint64_t *headers_bytes) {
  uint32_t at = 1;
  uint64_t headers;
  if (length == 0 || bytes[0] > RECORD_ATTRIBUTES_MAX) {
    return false;
  }
  out->time = frame_time;
  if ((bytes[0] & RECORD_HAS_TIME) != 0) {
    if (length < 1 + RECORD_TIME_BYTES) {
      return false;
    }
    out->time = (int64_t) (read_u32(bytes + 1) | (uint64_t) bytes[5] << 32 | (uint64_t) bytes[6] << 40);
    at += RECORD_TIME_BYTES;
  }
  if (!read_field(bytes, length, &at, true, &out->key) || !read_varint(bytes, length, &at, &headers)) {
    return false;
  }
  out->headers = (uint32_t) headers;
  out->headers_from = bytes + at;
  *headers_bytes = 0;
  for (uint64_t left = headers; left > 0; left--) {
    field name;
    field value;
    if (!read_field(bytes, length, &at, false, &name) || !read_field(bytes, length, &at, true, &value)) {
      return false;
    }
    *headers_bytes += size_of_field(name) + size_of_field(value);
  }
  out->headers_length = (uint32_t) (bytes + at - out->headers_from);
  out->value = (bytes[0] & RECORD_NO_VALUE) != 0 ? (field) { NULL, 0 } : (field) { bytes + at, length - at };

  return true;
}

/* A signed number of up to 64 bits, 7 bits a byte, the lowest first. */
static inline bool read_signed(const uint8_t *bytes, uint32_t length, uint32_t *at, int64_t *value) {
  uint64_t bits = 0;
  for (int shift = 0; shift < 64 && *at < length; shift += 7) {
    const uint8_t byte = bytes[(*at)++];
    bits |= (uint64_t) (byte & 0x7f) << shift;
    if (byte < 0x80) {
      *value = (int64_t) (bits >> 1) ^ -(int64_t) (bits & 1);
      return true;
    }
  }

  return false;
}

static inline bool read_batch_field(const uint8_t *bytes, uint32_t length, uint32_t *at, field *out) {
  int64_t size;
  if (!read_signed(bytes, length, at, &size) || size > (int64_t) (length - *at)) {
    return false;
  }
  *out = size < 0 ? (field) { NULL, 0 } : (field) { bytes + *at, (uint32_t) size };
  *at += out->length;

  return true;
}

static inline uint8_t *put_unsigned(uint8_t *at, uint32_t value) {
  for (; value > 0x7f; value >>= 7) {
    *at++ = (uint8_t) (value | 0x80);
  }
  *at++ = (uint8_t) value;

  return at;
}

static inline uint8_t *put_bytes(uint8_t *at, field in) {
  if (in.length > 0) {
    memcpy(at, in.bytes, in.length);
  }

  return at + in.length;
}

static inline uint8_t *put_optional(uint8_t *at, field in) {
  return in.bytes == NULL ? put_unsigned(at, 0) : put_bytes(put_unsigned(at, in.length + 1), in);
}

/* Writes a record of a batch at `at`, and moves that past it. False if it doesn't fit. */
static inline bool put_record(array out, size_t *at, const record *in, uint64_t headers_bytes, int64_t base_time, uint32_t index) {
  const uint64_t length = 1 + size_of(in->time - base_time) + size_of(index) + size_of_field(in->key) + size_of_field(in->value) +
    size_of(in->headers) + headers_bytes;
  if (length + VARINT_BYTES_MAX > out.length - *at) {
    return false;
  }
  uint8_t *to = put(out.bytes + *at, (int64_t) length);
  *to++ = 0; /* attributes */
  to = put(to, in->time - base_time);
  to = put(to, index);
  to = put_field(to, in->key);
  to = put_field(to, in->value);
  to = put(to, in->headers);
  for (uint32_t left = in->headers, header_at = 0; left > 0; left--) {
    field name;
    field value;
    /* another thread may write to the frame meanwhile: then the sizes above are no longer those of the headers */
    if (!read_field(in->headers_from, in->headers_length, &header_at, false, &name) ||
        !read_field(in->headers_from, in->headers_length, &header_at, true, &value) ||
        size_of_field(name) + size_of_field(value) > headers_bytes) {
      return false;
    }
    headers_bytes -= size_of_field(name) + size_of_field(value);
    to = put_field(put_field(to, name), value);
  }
  *at = (size_t) (to - out.bytes);

  return true;
}

typedef struct {
  uint64_t offset;
  /* including those whose records are left out */
  uint32_t offsets;
  uint32_t count;
  int64_t base_time;
  int64_t latest_time;
  uint8_t codec;
} batch_header;

/* Writes the header of a batch of this length, whose records are at `records`. */
static inline void put_batch_header(uint8_t *to, size_t length, batch_header in, const uint8_t *records) {
  put_u64_be(to, in.offset);
  write_u32_be(to + 8, (uint32_t) (length - LENGTH_END));
  write_u32_be(to + 12, UINT32_MAX); /* leader epoch */
  to[16] = MAGIC;
  to[CRC_END] = 0; /* attributes */
  to[CRC_END + 1] = in.codec;
  write_u32_be(to + 23, in.offsets - 1);
  put_u64_be(to + 27, (uint64_t) in.base_time);
  put_u64_be(to + 35, (uint64_t) in.latest_time);
  memset(to + 43, 0xff, 14); /* producer, its epoch and sequence */
  write_u32_be(to + 57, in.count);
  write_u32_be(to + 17, crc32c(crc32c(0, to + CRC_END, BATCH_HEADER_BYTES - CRC_END), records, length - BATCH_HEADER_BYTES));
}

#endif
