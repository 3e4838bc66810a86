// Prints the most floating-point operations per second that one core makes: multiply-adds in registers.
// Compile with -O2 -march=native -ffp-contract=fast.
#include <stdio.h>
#include <time.h>

#if defined(__AVX512F__)
enum { lanes = 16, chain_count = 24 };
#elif defined(__AVX__)
enum { lanes = 8, chain_count = 12 };
#elif defined(__aarch64__)
enum { lanes = 4, chain_count = 24 };
#else
enum { lanes = 4, chain_count = 12 };
#endif
enum { steps = 4000000, tries = 20 };

typedef float Vector __attribute__((vector_size(lanes * sizeof(float))));

// Volatile, so that the compiler can neither precompute nor drop the loop.
static volatile float factor = 0.5F;
static volatile Vector sink;

static double rate() {
  Vector chains[chain_count];
  const Vector by = (Vector){0} + factor;
#pragma GCC unroll 24
  for (int k = 0; k < chain_count; ++k) chains[k] = by + (float)k;
  const clock_t start = clock();
  for (int step = 0; step < steps; ++step) {
#pragma GCC unroll 24
    for (int k = 0; k < chain_count; ++k) chains[k] = chains[k] * by + by;
  }
#pragma GCC unroll 24
  for (int k = 0; k < chain_count; ++k) sink = chains[k];
  return 2.0 * lanes * chain_count * steps * CLOCKS_PER_SEC / (double)(clock() - start);
}

int main() {
  double best = 0;
  for (int i = 0; i < tries; ++i) {
    const double found = rate();
    if (found > best) best = found;
  }
  printf("%.0f\n", best);
  return 0;
}
