/* What all parts need: typed arrays from JavaScript, numbers in bytes, and how a part is added to the addon. */
#ifndef CATENARY_HELPERS_H
#define CATENARY_HELPERS_H

#define NAPI_VERSION 8
#include <node_api.h>
#include <stdbool.h>
#include <stdint.h>

typedef struct {
  uint8_t *bytes;
  size_t length;
} array;

static inline uint32_t read_u32(const uint8_t *at) {
  return (uint32_t) at[0] | (uint32_t) at[1] << 8 | (uint32_t) at[2] << 16 | (uint32_t) at[3] << 24;
}

static inline uint64_t read_u64(const uint8_t *at) {
  return (uint64_t) read_u32(at) | (uint64_t) read_u32(at + 4) << 32;
}

static inline void write_u32(uint8_t *at, uint32_t value) {
  for (int byte = 0; byte < 4; byte++) {
    at[byte] = (uint8_t) (value >> (8 * byte));
  }
}

static inline void write_u32_be(uint8_t *at, uint32_t value) {
  for (int byte = 0; byte < 4; byte++) {
    at[byte] = (uint8_t) (value >> (24 - 8 * byte));
  }
}

/* False if it is no typed array of this type. */
static inline bool read_array(napi_env env, napi_value value, napi_typedarray_type type, array *out) {
  bool is_typed_array = false;
  napi_typedarray_type actual;
  void *data = NULL;
  out->length = 0;
  if (napi_is_typedarray(env, value, &is_typed_array) != napi_ok || !is_typed_array ||
      napi_get_typedarray_info(env, value, &actual, &out->length, &data, NULL, NULL) != napi_ok || actual != type) {
    return false;
  }
  out->bytes = data;

  return true;
}

/* Adds the functions under this name; false if that can't be, with an exception that waits. */
static inline bool add_part(napi_env env, napi_value exports, const char *name, const napi_property_descriptor *functions, size_t count) {
  napi_value part = NULL;

  return napi_create_object(env, &part) == napi_ok && napi_define_properties(env, part, count, functions) == napi_ok &&
    napi_set_named_property(env, exports, name, part) == napi_ok;
}

#endif
