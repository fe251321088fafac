/*
 * SHA-256 of eight messages side by side, with the vector instructions of x86-64 (AVX2, and AVX-512 on vectors of the same
 * size). For processors without SHA instructions, on which hashing is otherwise the largest cost of a write.
 * `has_sha256_lanes` says whether this processor has them, and whether the results are those of OpenSSL.
 */
#ifndef CATENARY_SHA256_LANES_H
#define CATENARY_SHA256_LANES_H

#include "sha256.h"

bool has_sha256_lanes(void);

sha256_runner sha256_lanes;

#endif
