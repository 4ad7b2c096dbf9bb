// The memory-hard step of scrypt, from RFC 7914 sections 3 to 5. libcrypt's own scrypt takes only text as a salt and
// yields only 32 bytes.
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "include/CCrypt.h"

#define ROTATED(word, count) ((word) << (count) | (word) >> (32 - (count)))
#define QUARTER_ROUND(x, a, b, c, d)                                                                                  \
  x[b] ^= ROTATED(x[a] + x[d], 7), x[c] ^= ROTATED(x[b] + x[a], 9), x[d] ^= ROTATED(x[c] + x[b], 13),                 \
      x[a] ^= ROTATED(x[d] + x[c], 18)

static void salsa20_8(uint32_t state[16]) {
  uint32_t x[16];
  memcpy(x, state, sizeof x);
  for (int round = 0; round < 8; round += 2) {
    QUARTER_ROUND(x, 0, 4, 8, 12), QUARTER_ROUND(x, 5, 9, 13, 1);
    QUARTER_ROUND(x, 10, 14, 2, 6), QUARTER_ROUND(x, 15, 3, 7, 11);
    QUARTER_ROUND(x, 0, 1, 2, 3), QUARTER_ROUND(x, 5, 6, 7, 4);
    QUARTER_ROUND(x, 10, 11, 8, 9), QUARTER_ROUND(x, 15, 12, 13, 14);
  }
  for (int i = 0; i < 16; i++) state[i] += x[i];
}

// Chains `pieces` pieces of 16 words; the even results fill the first half of `to`, the odd ones the second.
static void mix_block(const uint32_t *from, uint32_t *to, size_t pieces) {
  uint32_t state[16];
  memcpy(state, from + (pieces - 1) * 16, sizeof state);
  for (size_t piece = 0; piece < pieces; piece++) {
    for (int i = 0; i < 16; i++) state[i] ^= from[piece * 16 + i];
    salsa20_8(state);
    memcpy(to + (piece / 2 + piece % 2 * (pieces / 2)) * 16, state, sizeof state);
  }
}

int serai_scrypt_mix(uint8_t *block, size_t block_size, size_t cost) {
  size_t words = 32 * block_size, bytes = 4 * words;
  uint32_t *table = calloc(cost + 2, bytes);
  if (!table) return -ENOMEM;
  uint32_t *current = table + cost * words, *combined = current + words;
  // The words are little-endian, as the host is.
  memcpy(table, block, bytes);
  for (size_t row = 0; row < cost; row++) mix_block(table + row * words, table + (row + 1) * words, 2 * block_size);
  for (size_t step = 0; step < cost; step++) {
    const uint32_t *row = table + current[words - 16] % cost * words;
    for (size_t i = 0; i < words; i++) combined[i] = current[i] ^ row[i];
    mix_block(combined, current, 2 * block_size);
  }
  memcpy(block, current, bytes);
  free(table);
  return 0;
}
