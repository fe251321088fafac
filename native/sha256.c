#include "sha256.h"

#include <string.h>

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
