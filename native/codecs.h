/* zstd and lz4. Each function returns the length of its output, or one of these two. */
#ifndef CATENARY_CODECS_H
#define CATENARY_CODECS_H

#include "helpers.h"

#define CODEC_DAMAGED (-1)
#define CODEC_TOO_LARGE (-2)

/* libzstd's working memory, which it allocates once. Begins as zeros. */
typedef struct {
  struct ZSTD_CCtx_s *encoder;
  struct ZSTD_DCtx_s *decoder;
} zstd_state;

/* Overwrites and frees that memory. The state can be used again. */
void free_zstd_state(zstd_state *state);
/* Writes one frame of level 1, whose window covers 2 MiB. */
int64_t encode_zstd(zstd_state *state, array in, array out);
/* Decodes any number of frames. Allocates no window, whatever they announce. */
int64_t decode_zstd(zstd_state *state, array in, array out);

/* Writes one frame of independent blocks, as Kafka's clients require. */
int64_t encode_lz4(array in, array out);
/* Decodes any number of frames, without verifying their checksums. */
int64_t decode_lz4(array in, array out);

#endif
