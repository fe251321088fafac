/*
 * SHA-256 of two messages side by side, with the SHA instructions of x86-64. They have a long latency, so two messages take
 * little longer than one. `has_sha256_pairs` says whether this processor has them, and whether the results are those of OpenSSL.
 */
#ifndef CATENARY_SHA256_PAIR_H
#define CATENARY_SHA256_PAIR_H

#include "sha256.h"

bool has_sha256_pairs(void);

sha256_runner sha256_pairs;

#endif
