#include "sha256_pair.h"

#include <string.h>

#if defined(__x86_64__)
#include <cpuid.h>
#include <immintrin.h>

#define WITH_SHA __attribute__((target("sha,sse4.1,ssse3")))
#define INLINE static inline __attribute__((always_inline)) WITH_SHA

static const uint32_t ROUNDS[64] __attribute__((aligned(16))) = {
  0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
  0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
  0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
  0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
  0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
  0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
  0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
  0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2
};
static const uint32_t INITIAL[8] = {
  0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19
};

/* A state in the order in which the instructions take it. */
typedef struct {
  __m128i abef;
  __m128i cdgh;
} lane;

/* Swaps the bytes of each word: SHA-256 is big-endian. */
INLINE __m128i swapped(__m128i words) {
  return _mm_shuffle_epi8(words, _mm_set_epi64x(0x0c0d0e0f08090a0bLL, 0x0405060700010203LL));
}

INLINE lane load(const uint32_t state[8]) {
  const __m128i low = _mm_shuffle_epi32(_mm_loadu_si128((const __m128i *) state), 0xb1);
  const __m128i high = _mm_shuffle_epi32(_mm_loadu_si128((const __m128i *) (state + 4)), 0x1b);

  return (lane) { _mm_alignr_epi8(low, high, 8), _mm_blend_epi16(high, low, 0xf0) };
}

INLINE void store(lane from, __m128i *low, __m128i *high) {
  const __m128i feba = _mm_shuffle_epi32(from.abef, 0x1b);
  const __m128i dchg = _mm_shuffle_epi32(from.cdgh, 0xb1);
  *low = _mm_blend_epi16(feba, dchg, 0xf0);
  *high = _mm_alignr_epi8(dchg, feba, 8);
}

INLINE void store_hash(lane from, uint8_t *hash) {
  __m128i low;
  __m128i high;
  store(from, &low, &high);
  _mm_storeu_si128((__m128i *) hash, swapped(low));
  _mm_storeu_si128((__m128i *) (hash + 16), swapped(high));
}

INLINE void four_rounds(lane *state, __m128i words, int at) {
  const __m128i sum = _mm_add_epi32(words, _mm_load_si128((const __m128i *) (ROUNDS + 4 * at)));
  state->cdgh = _mm_sha256rnds2_epu32(state->cdgh, state->abef, sum);
  state->abef = _mm_sha256rnds2_epu32(state->abef, state->cdgh, _mm_shuffle_epi32(sum, 0x0e));
}

/* Takes so many blocks of each lane's message; `count` is a constant where this is called. */
INLINE void compress(int count, lane *states, const uint8_t **messages, uint32_t blocks) {
  for (; blocks > 0; blocks--) {
    lane before[2];
    __m128i words[2][4];
    for (int each = 0; each < count; each++) {
      before[each] = states[each];
      for (int word = 0; word < 4; word++) {
        words[each][word] = swapped(_mm_loadu_si128((const __m128i *) (messages[each] + 16 * word)));
      }
      messages[each] += SHA256_BLOCK_BYTES;
    }
#pragma GCC unroll 16
    for (int at = 0; at < 16; at++) {
      for (int each = 0; each < count; each++) {
        __m128i *const window = words[each];
        if (at >= 4) {
          const __m128i last = window[(at + 3) & 3];
          const __m128i sum = _mm_add_epi32(_mm_sha256msg1_epu32(window[at & 3], window[(at + 1) & 3]), _mm_alignr_epi8(last, window[(at + 2) & 3], 4));
          window[at & 3] = _mm_sha256msg2_epu32(sum, last);
        }
        four_rounds(&states[each], window[at & 3], at);
      }
    }
    for (int each = 0; each < count; each++) {
      states[each].abef = _mm_add_epi32(states[each].abef, before[each].abef);
      states[each].cdgh = _mm_add_epi32(states[each].cdgh, before[each].cdgh);
    }
  }
}

/* Writes a message's last bytes with what SHA-256 puts behind them, and returns how many blocks that makes. */
static uint32_t write_end(uint8_t *end, const uint8_t *message, uint32_t length) {
  const uint32_t left = length % SHA256_BLOCK_BYTES;
  const uint32_t blocks = left + 9 > SHA256_BLOCK_BYTES ? 2 : 1;
  memset(end, 0, blocks * SHA256_BLOCK_BYTES);
  memcpy(end, message + length - left, left);
  end[left] = 0x80;
  for (int byte = 0; byte < 4; byte++) {
    end[blocks * SHA256_BLOCK_BYTES - 1 - byte] = (uint8_t) ((length * 8) >> (8 * byte));
  }

  return blocks;
}

/* Two messages as far as both have blocks, then the rest of the longer one. */
INLINE void compress_both(lane *states, const uint8_t **messages, uint32_t first, uint32_t second) {
  const uint32_t both = first < second ? first : second;
  compress(2, states, messages, both);
  compress(1, states, messages, first - both);
  compress(1, states + 1, messages + 1, second - both);
}

WITH_SHA void sha256_pair(const uint8_t *const messages[2], const uint32_t lengths[2], uint8_t *const hashes[2]) {
  uint8_t ends[2][2 * SHA256_BLOCK_BYTES];
  const uint8_t *at[2] = { messages[0], messages[1] };
  lane states[2] = { load(INITIAL), load(INITIAL) };

  compress_both(states, at, lengths[0] / SHA256_BLOCK_BYTES, lengths[1] / SHA256_BLOCK_BYTES);
  const uint32_t first = write_end(ends[0], messages[0], lengths[0]);
  const uint32_t second = write_end(ends[1], messages[1], lengths[1]);
  at[0] = ends[0];
  at[1] = ends[1];
  compress_both(states, at, first, second);
  store_hash(states[0], hashes[0]);
  store_hash(states[1], hashes[1]);
}

WITH_SHA void sha256_pair_begin(const uint8_t *const blocks[2], uint32_t states[2][8]) {
  const uint8_t *at[2] = { blocks[0], blocks[1] };
  lane lanes[2] = { load(INITIAL), load(INITIAL) };
  compress(2, lanes, at, 1);
  for (int each = 0; each < 2; each++) {
    __m128i low;
    __m128i high;
    store(lanes[each], &low, &high);
    _mm_storeu_si128((__m128i *) states[each], low);
    _mm_storeu_si128((__m128i *) (states[each] + 4), high);
  }
}

WITH_SHA void sha256_end(const uint32_t state[8], const uint8_t *block, uint8_t *hash) {
  lane last = load(state);
  compress(1, &last, &block, 1);
  store_hash(last, hash);
}

static bool has_instructions(void) {
  unsigned int a, b, c, d;

  return __get_cpuid(1, &a, &b, &c, &d) != 0 && (c & bit_SSSE3) != 0 && (c & bit_SSE4_1) != 0 &&
    __get_cpuid_count(7, 0, &a, &b, &c, &d) != 0 && (b & bit_SHA) != 0;
}

static void hash_by_openssl(const uint8_t *message, size_t length, uint8_t *hash) {
  sha256_state state;
  SHA256_Init(&state);
  SHA256_Update(&state, message, length);
  SHA256_Final(hash, &state);
}

bool has_sha256_pair(void) {
  uint8_t message[300];
  uint8_t found[2][SHA256_BYTES];
  uint8_t expected[SHA256_BYTES];
  if (!has_instructions()) {
    return false;
  }

  for (uint32_t at = 0; at < sizeof message; at++) {
    message[at] = (uint8_t) (at * 167 + 13);
  }
  /* each length up to some blocks, paired with shorter and longer ones */
  for (uint32_t length = 0; length < sizeof message; length++) {
    const uint32_t lengths[2] = { length, (length * 7) % sizeof message };
    sha256_pair((const uint8_t *const[2]) { message, message }, lengths, (uint8_t *const[2]) { found[0], found[1] });
    for (int each = 0; each < 2; each++) {
      hash_by_openssl(message, lengths[each], expected);
      if (memcmp(found[each], expected, sizeof expected) != 0) {
        return false;
      }
    }
  }

  uint32_t states[2][8];
  uint8_t end[2 * SHA256_BLOCK_BYTES];
  write_end(end, message, SHA256_BLOCK_BYTES + 40);
  sha256_pair_begin((const uint8_t *const[2]) { message + 1, message }, states);
  sha256_end(states[1], end, found[1]);
  hash_by_openssl(message, SHA256_BLOCK_BYTES + 40, expected);

  return memcmp(found[1], expected, sizeof expected) == 0;
}

#else

bool has_sha256_pair(void) {
  return false;
}

/* Never called. */
void sha256_pair(const uint8_t *const messages[2], const uint32_t lengths[2], uint8_t *const hashes[2]) {
  (void) messages;
  (void) lengths;
  (void) hashes;
}

void sha256_pair_begin(const uint8_t *const blocks[2], uint32_t states[2][8]) {
  (void) blocks;
  (void) states;
}

void sha256_end(const uint32_t state[8], const uint8_t *block, uint8_t *hash) {
  (void) state;
  (void) block;
  (void) hash;
}

#endif
