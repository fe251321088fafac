/*
 * SHA-256 from the OpenSSL that Node carries and lends to addons. Its headers aren't among those of Node-API, so what is
 * used of it is declared here; it has been the same since its first release. `has_sha256` says whether this Node lends it.
 */
#ifndef CATENARY_SHA256_H
#define CATENARY_SHA256_H

#include "lent.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SHA256_BYTES 32
#define SHA256_BLOCK_BYTES 64

typedef struct {
  uint32_t h[8];
  uint32_t length_low, length_high;
  uint32_t data[16];
  unsigned int waiting, digest_bytes;
} sha256_state;

/* The address of each is NULL where this Node hasn't got it. */
extern int SHA256_Init(sha256_state *state) LENT;
extern int SHA256_Update(sha256_state *state, const void *data, size_t length) LENT;
extern int SHA256_Final(unsigned char *digest, sha256_state *state) LENT;

/* Whole blocks of one message, and the state to which they are added. */
typedef struct {
  uint32_t *state;
  const uint8_t *bytes;
  uint32_t blocks;
} sha256_run;

/* Adds to the state of each run all of its blocks. It may change the runs. */
typedef void sha256_runner(sha256_run *runs, uint32_t count);

/* The constants of FIPS 180-4, sections 4.2.2 and 5.3.3. */
extern const uint32_t SHA256_ROUNDS[64];
extern const uint32_t SHA256_INITIAL[8];

/* The runner for all processors: OpenSSL, with one run after the other. */
void sha256_each(sha256_run *runs, uint32_t count);

/* True if a runner has the same results as `sha256_each`, for runs of several lengths. */
bool is_like_openssl(sha256_runner *runner);

/* True if all of it is there, and does with its state what is expected here. */
bool has_sha256(void);

#endif
