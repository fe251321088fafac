#include "sha256_pair.h"

#if defined(__x86_64__)
#include <cpuid.h>
#include <immintrin.h>

#define WITH_SHA __attribute__((target("sha,sse4.1,ssse3")))
#define INLINE static inline __attribute__((always_inline)) WITH_SHA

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

INLINE void store(lane from, uint32_t state[8]) {
  const __m128i feba = _mm_shuffle_epi32(from.abef, 0x1b);
  const __m128i dchg = _mm_shuffle_epi32(from.cdgh, 0xb1);
  _mm_storeu_si128((__m128i *) state, _mm_blend_epi16(feba, dchg, 0xf0));
  _mm_storeu_si128((__m128i *) (state + 4), _mm_alignr_epi8(dchg, feba, 8));
}

INLINE void four_rounds(lane *state, __m128i words, int at) {
  const __m128i sum = _mm_add_epi32(words, _mm_loadu_si128((const __m128i *) (SHA256_ROUNDS + 4 * at)));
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

WITH_SHA void sha256_pairs(sha256_run *runs, uint32_t count) {
  for (; count >= 2; runs += 2, count -= 2) {
    const uint8_t *messages[2] = { runs[0].bytes, runs[1].bytes };
    lane states[2] = { load(runs[0].state), load(runs[1].state) };
    /* as far as both have blocks, then the rest of the longer one */
    const uint32_t both = runs[0].blocks < runs[1].blocks ? runs[0].blocks : runs[1].blocks;
    compress(2, states, messages, both);
    compress(1, states, messages, runs[0].blocks - both);
    compress(1, states + 1, messages + 1, runs[1].blocks - both);
    store(states[0], runs[0].state);
    store(states[1], runs[1].state);
  }
  if (count == 1) {
    lane state = load(runs->state);
    compress(1, &state, &runs->bytes, runs->blocks);
    store(state, runs->state);
  }
}

bool has_sha256_pairs(void) {
  unsigned int a, b, c, d;

  return __get_cpuid(1, &a, &b, &c, &d) != 0 && (c & bit_SSSE3) != 0 && (c & bit_SSE4_1) != 0 &&
    __get_cpuid_count(7, 0, &a, &b, &c, &d) != 0 && (b & bit_SHA) != 0 && is_like_openssl(sha256_pairs);
}

#else

bool has_sha256_pairs(void) {
  return false;
}

/* Never called. */
void sha256_pairs(sha256_run *runs, uint32_t count) {
  sha256_each(runs, count);
}

#endif
