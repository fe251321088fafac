#include "sha256.h"

#include <string.h>

const uint32_t SHA256_ROUNDS[64] = {
  0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
  0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
  0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
  0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
  0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
  0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
  0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
  0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2
};
const uint32_t SHA256_INITIAL[8] = {
  0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19
};

/* of "abc" */
static const uint32_t KNOWN[8] = {
  0xba7816bf, 0x8f01cfea, 0x414140de, 0x5dae2223, 0xb00361a3, 0x96177a9c, 0xb410ff61, 0xf20015ad
};

bool has_sha256(void) {
#if !defined(_WIN32)
  if (SHA256_Init == NULL || SHA256_Update == NULL || SHA256_Final == NULL) {
    return false;
  }
#endif

  /* with room behind it, lest another library's state be larger */
  union {
    sha256_state state;
    uint8_t bytes[1024];
  } room;
  uint8_t block[SHA256_BLOCK_BYTES] = { 'a', 'b', 'c', 0x80, [SHA256_BLOCK_BYTES - 1] = 24 };
  uint8_t digest[SHA256_BYTES];
  bool is_known = true;

  memset(&room, 0, sizeof room);
  SHA256_Init(&room.state);
  SHA256_Update(&room.state, block, sizeof block);
  is_known = memcmp(room.state.h, KNOWN, sizeof KNOWN) == 0;

  SHA256_Init(&room.state);
  SHA256_Update(&room.state, block, 3);
  SHA256_Final(digest, &room.state);
  for (size_t at = 0; at < sizeof digest; at++) {
    is_known = is_known && digest[at] == (uint8_t) (KNOWN[at / 4] >> (24 - 8 * (at % 4)));
  }

  return is_known;
}

void sha256_each(sha256_run *runs, uint32_t count) {
  for (const sha256_run *run = runs; run < runs + count; run++) {
    sha256_state state;
    SHA256_Init(&state);
    memcpy(state.h, run->state, sizeof state.h);
    SHA256_Update(&state, run->bytes, (size_t) run->blocks * SHA256_BLOCK_BYTES);
    memcpy(run->state, state.h, sizeof state.h);
  }
}

bool is_like_openssl(sha256_runner *runner) {
  enum { RUNS = 21, BLOCKS_MAX = 4 };
  uint8_t message[BLOCKS_MAX * SHA256_BLOCK_BYTES + RUNS];
  uint32_t states[2][RUNS][8];
  sha256_run runs[RUNS];

  for (uint32_t at = 0; at < sizeof message; at++) {
    message[at] = (uint8_t) (at * 167 + 13);
  }
  for (int pass = 0; pass < 2; pass++) {
    for (uint32_t at = 0; at < RUNS; at++) {
      memcpy(states[pass][at], SHA256_INITIAL, sizeof SHA256_INITIAL);
      runs[at] = (sha256_run) { states[pass][at], message + at, (at * 7 + 1) % (BLOCKS_MAX + 1) };
    }
    (pass == 0 ? sha256_each : runner)(runs, RUNS);
  }

  return memcmp(states[0], states[1], sizeof states[0]) == 0;
}
