/*
 * LZ4's frames and blocks, by their specification. `src/features/kafka/wire/compression.ts` has the same decoder.
 *
 * Invariants: nothing is read or written outside of the arrays that a call is given, whatever their bytes say; there is no state
 * between calls.
 */
#include "codecs.h"

#include <string.h>

#define MAGIC 0x184d2204u
#define BLOCK_BYTES_MAX 65536
#define BLOCK_IS_STORED 0x80000000u
#define MATCH_MIN 4
/* A block ends with at least 5 literals, and its last match begins at least 12 bytes before its end. */
#define LAST_LITERALS 5
#define LAST_MATCH 12
#define HASH_BITS 13
/* Copies of this fixed size need no call. They may write beyond what is needed, where there is room. */
#define WIDE 16

/* the magic, independent blocks without checksums, blocks of 64 KiB, and the checksum of these two bytes */
static const uint8_t HEADER[] = { 0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82 };

/* of five bytes */
static uint32_t hash_at(const uint8_t *at) {
  return (uint32_t) (((read_u64(at) << 24) * UINT64_C(0x9e3779b97f4a7c15)) >> (64 - HASH_BITS));
}

/* Writes the rest of a length of 15 or more. */
static uint8_t *put_length(uint8_t *to, size_t length) {
  for (length -= 15; length >= 255; length -= 255) {
    *to++ = 255;
  }
  *to++ = (uint8_t) length;

  return to;
}

/* Writes a token and literals. `match` is the length of the following match, less the minimum. */
static uint8_t *put_literals(uint8_t *to, const uint8_t *literals, size_t count, size_t match, size_t readable) {
  *to++ = (uint8_t) ((count < 15 ? count : 15) << 4 | (match < 15 ? match : 15));
  to = count < 15 ? to : put_length(to, count);
  if (count <= WIDE && readable >= WIDE) {
    memcpy(to, literals, WIDE);
  } else {
    memcpy(to, literals, count);
  }

  return to + count;
}

/* `out` has room for `length + length / 255 + 2 * WIDE` bytes. Takes the first match that it finds. */
static size_t encode_block(const uint8_t *in, size_t length, uint8_t *out) {
  uint16_t seen[1 << HASH_BITS] = { 0 };
  uint8_t *to = out;
  size_t from = 0;
  for (size_t at = 1; at + LAST_MATCH <= length;) {
    uint16_t *const slot = &seen[hash_at(in + at)];
    size_t earlier = *slot;
    *slot = (uint16_t) at;
    if (earlier >= at || read_u32(in + earlier) != read_u32(in + at)) {
      at += 1 + ((at - from) >> 6); /* data without matches is skipped faster and faster */
      continue;
    }
    const size_t distance = at - earlier;
    size_t end = at + MATCH_MIN;
    uint64_t difference = 0;
    while (end + 8 + LAST_LITERALS <= length && (difference = read_u64(in + end) ^ read_u64(in + end - distance)) == 0) {
      end += 8;
    }
    end += difference == 0 ? 0 : (size_t) __builtin_ctzll(difference) / 8;
    for (; at > from && earlier > 0 && in[at - 1] == in[earlier - 1]; earlier--) {
      at--;
    }
    const size_t match = end - at - MATCH_MIN;
    to = put_literals(to, in + from, at - from, match, length - from);
    *to++ = (uint8_t) distance;
    *to++ = (uint8_t) (distance >> 8);
    to = match < 15 ? to : put_length(to, match);
    from = at = end;
    if (at + LAST_MATCH <= length) {
      seen[hash_at(in + at - 2)] = (uint16_t) (at - 2);
    }
  }

  return (size_t) (put_literals(to, in + from, length - from, 0, length - from) - out);
}

int64_t encode_lz4(array in, array out) {
  size_t length = sizeof HEADER;
  if (out.length < length + 4) {
    return CODEC_TOO_LARGE;
  }
  memcpy(out.bytes, HEADER, length);
  for (size_t at = 0; at < in.length; at += BLOCK_BYTES_MAX) {
    const size_t plain = in.length - at < BLOCK_BYTES_MAX ? in.length - at : BLOCK_BYTES_MAX;
    if (out.length - length < 4 + plain + plain / 255 + 2 * WIDE + 4) {
      return CODEC_TOO_LARGE;
    }
    uint8_t *const block = out.bytes + length + 4;
    const size_t size = encode_block(in.bytes + at, plain, block);
    if (size >= plain) {
      memcpy(block, in.bytes + at, plain);
    }
    write_u32(block - 4, size < plain ? (uint32_t) size : (uint32_t) plain | BLOCK_IS_STORED);
    length += 4 + (size < plain ? size : plain);
  }
  write_u32(out.bytes + length, 0);

  return (int64_t) length + 4;
}

static size_t read_length(array in, size_t *at, size_t length) {
  for (uint8_t byte = length == 15 ? 255 : 0; byte == 255; length += byte) {
    byte = *at < in.length ? in.bytes[*at] : 0;
    (*at)++;
  }

  return length;
}

/* Continues the output, which has `length` bytes. */
static int64_t decode_block(array in, array out, size_t length) {
  for (size_t at = 0; at < in.length;) {
    const uint8_t token = in.bytes[at++];
    const size_t literals = read_length(in, &at, token >> 4);
    if (at + literals > in.length) {
      return CODEC_DAMAGED;
    }
    if (literals > out.length - length) {
      return CODEC_TOO_LARGE;
    }
    if (literals <= WIDE && in.length - at >= WIDE && out.length - length >= WIDE) {
      memcpy(out.bytes + length, in.bytes + at, WIDE);
    } else {
      memcpy(out.bytes + length, in.bytes + at, literals);
    }
    length += literals;
    if ((at += literals) == in.length) {
      break;
    }

    const size_t distance = in.bytes[at] | (at + 1 < in.length ? (size_t) in.bytes[at + 1] << 8 : 0);
    at += 2;
    const size_t match = read_length(in, &at, token & 15) + MATCH_MIN;
    if (distance == 0 || distance > length) {
      return CODEC_DAMAGED;
    }
    if (match > out.length - length) {
      return CODEC_TOO_LARGE;
    }
    uint8_t *to = out.bytes + length;
    length += match;
    if (distance >= WIDE && out.length - length >= WIDE) {
      for (; to < out.bytes + length; to += WIDE) {
        memcpy(to, to - distance, WIDE);
      }
    } else {
      for (; to < out.bytes + length; to++) {
        *to = *(to - distance);
      }
    }
  }

  return (int64_t) length;
}

int64_t decode_lz4(array in, array out) {
  int64_t length = 0;
  if (out.length == 0) {
    return CODEC_TOO_LARGE;
  }
  for (size_t at = 0; at < in.length;) {
    if (in.length - at < sizeof HEADER || read_u32(in.bytes + at) != MAGIC) {
      return CODEC_DAMAGED;
    }
    /* the flags announce a size, a dictionary, and checksums of each block and of the content */
    const uint8_t flags = in.bytes[at + 4];
    at += sizeof HEADER + ((flags & 0x08) != 0 ? 8 : 0) + ((flags & 0x01) != 0 ? 4 : 0);
    for (;;) {
      if (at + 4 > in.length) {
        return CODEC_DAMAGED;
      }
      const uint32_t size = read_u32(in.bytes + at);
      at += 4;
      if (size == 0) {
        break;
      }
      const array block = { in.bytes + at, size & ~BLOCK_IS_STORED };
      if (block.length > in.length - at) {
        return CODEC_DAMAGED;
      }
      if (size < BLOCK_IS_STORED) {
        length = decode_block(block, out, (size_t) length);
      } else if (block.length <= out.length - (size_t) length) {
        memcpy(out.bytes + length, block.bytes, block.length);
        length += (int64_t) block.length;
      } else {
        length = CODEC_TOO_LARGE;
      }
      if (length < 0) {
        return length;
      }
      at += block.length + ((flags & 0x10) != 0 ? 4 : 0);
    }
    at += (flags & 0x04) != 0 ? 4 : 0;
  }

  return length;
}
