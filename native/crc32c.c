/*
 * CRC-32C (Castagnoli; RFC 3720, section 12.1) with the processor's instructions.
 *
 * Invariants: nothing is read outside of the array that a call is given; there is no state between calls.
 */
#include "helpers.h"
#include "parts.h"

#if defined(__x86_64__)
#include <cpuid.h>
#include <nmmintrin.h>

#define WITH_CRC __attribute__((target("sse4.2,crc32")))

static inline WITH_CRC uint64_t add_word(uint64_t crc, uint64_t word) {
  return _mm_crc32_u64(crc, word);
}

static inline WITH_CRC uint32_t add_byte(uint32_t crc, uint8_t byte) {
  return _mm_crc32_u8(crc, byte);
}

static bool has_crc32c(void) {
  unsigned int a, b, c, d;

  return __get_cpuid(1, &a, &b, &c, &d) != 0 && (c & bit_SSE4_2) != 0;
}
#elif defined(__aarch64__) && (defined(__linux__) || defined(__APPLE__))
#if defined(__linux__)
#include <sys/auxv.h>
#endif

#define WITH_CRC

static inline uint64_t add_word(uint64_t crc, uint64_t word) {
  __asm__(".arch_extension crc\n\tcrc32cx %w0, %w0, %x1" : "+r"(crc) : "r"(word));

  return crc;
}

static inline uint32_t add_byte(uint32_t crc, uint8_t byte) {
  __asm__(".arch_extension crc\n\tcrc32cb %w0, %w0, %w1" : "+r"(crc) : "r"((uint32_t) byte));

  return crc;
}

static bool has_crc32c(void) {
#if defined(__linux__)
  return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
#else
  return true;
#endif
}
#endif

#if defined(WITH_CRC)
/* with the lowest power of x in the highest bit, like all values here */
#define POLYNOMIAL 0x82f63b78u
/* An instruction takes three cycles, but one can start in each. So three lanes of this length run side by side. */
#define LANE_BYTES 2048
/* x to the power of a lane's bits, modulo the polynomial */
#define LANE_FACTOR 0x0d65762au

/* Returns what `crc` becomes after a lane of zeros. */
static uint32_t after_lane(uint32_t crc) {
  uint32_t product = 0;
  uint32_t factor = LANE_FACTOR;
  for (; crc != 0; crc <<= 1) {
    product ^= factor & (0u - (crc >> 31));
    factor = (factor >> 1) ^ (POLYNOMIAL & (0u - (factor & 1)));
  }

  return product;
}

static WITH_CRC uint32_t crc32c(uint32_t before, const uint8_t *bytes, size_t length) {
  uint64_t crc = ~before;
  for (; length >= 3 * LANE_BYTES; bytes += 3 * LANE_BYTES, length -= 3 * LANE_BYTES) {
    uint64_t second = 0;
    uint64_t third = 0;
    for (const uint8_t *at = bytes; at < bytes + LANE_BYTES; at += 8) {
      crc = add_word(crc, read_u64(at));
      second = add_word(second, read_u64(at + LANE_BYTES));
      third = add_word(third, read_u64(at + 2 * LANE_BYTES));
    }
    crc = after_lane(after_lane((uint32_t) crc) ^ (uint32_t) second) ^ third;
  }
  for (; length >= 8; bytes += 8, length -= 8) {
    crc = add_word(crc, read_u64(bytes));
  }
  for (; length > 0; bytes++, length--) {
    crc = add_byte((uint32_t) crc, *bytes);
  }

  return ~(uint32_t) crc;
}

/* crc32c(bytes: Uint8Array, before: number): number */
static napi_value crc32c_call(napi_env env, napi_callback_info info) {
  napi_value arguments[2];
  size_t count = 2;
  array in;
  uint32_t before;
  if (napi_get_cb_info(env, info, &count, arguments, NULL, NULL) != napi_ok ||
      !read_array(env, arguments[0], napi_uint8_array, &in) ||
      napi_get_value_uint32(env, arguments[1], &before) != napi_ok) {
    napi_throw_type_error(env, NULL, "Expected bytes and a checksum");
    return NULL;
  }
  napi_value result = NULL;
  napi_create_uint32(env, crc32c(before, in.bytes, in.length), &result);

  return result;
}

bool add_checksums(napi_env env, napi_value exports) {
  const napi_property_descriptor properties[] = {
    { "crc32c", NULL, crc32c_call, NULL, NULL, NULL, napi_enumerable, NULL }
  };

  return !has_crc32c() || add_part(env, exports, "checksums", properties, sizeof properties / sizeof properties[0]);
}
#else
bool add_checksums(napi_env env, napi_value exports) {
  (void) env;
  (void) exports;

  return true;
}
#endif
