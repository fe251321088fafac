/* The checksum CRC-32C, by the instructions of the processor. */
#ifndef CATENARY_CRC32C_H
#define CATENARY_CRC32C_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Only call `crc32c` if this is true. Both exist on x64, and on arm64 with Linux or macOS. */
bool has_crc32c(void);
/* `before` is the checksum of the preceding bytes, or 0. */
uint32_t crc32c(uint32_t before, const uint8_t *bytes, size_t length);

#endif
