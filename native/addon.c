/*
 * The addon: `maps`, `fileSystem`, `checksums`, `kafka`, `codecs` and `packs`, and `chain`, `index` and `terms` where
 * this Node lends its SHA-256. Only `codecs` and `packs` keep anything between calls: working memory, for each thread.
 */
#include "parts.h"
#include "sha256.h"

NAPI_MODULE_INIT() {
#if !defined(_WIN32)
  if (!add_maps(env, exports)) {
    return NULL;
  }
#endif
  if (!add_file_system(env, exports) || !add_checksums(env, exports) || !add_kafka_batch(env, exports) ||
      !add_codecs(env, exports) || !add_packs(env, exports) || !add_process(env, exports) ||
      (has_sha256() && !(add_chain(env, exports) && add_sealed_index(env, exports) && add_terms(env, exports)))) {
    return NULL;
  }

  return exports;
}
