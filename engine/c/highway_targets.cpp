// Replaces the libhwy functions that the engine calls, for the wheel built from conda-forge's packages. Their
// libhwy needs the libgcc of GCC 12, and would keep that wheel from Rocky 8 and Ubuntu 20.04.
#include <hwy/targets.h>

// NOLINTBEGIN(readability-identifier-naming): Highway's names
namespace hwy {

int64_t SupportedTargets() {
  const bool has_avx2 = __builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi2") &&
                        __builtin_cpu_supports("fma") && __builtin_cpu_supports("aes") &&
                        __builtin_cpu_supports("pclmul");
  const bool has_avx3 = has_avx2 && __builtin_cpu_supports("avx512vl") &&
                        __builtin_cpu_supports("avx512dq") && __builtin_cpu_supports("avx512bw");
  return HWY_SSSE3 | (has_avx2 ? HWY_AVX2 : 0) | (has_avx3 ? HWY_AVX3 : 0);
}

ChosenTarget& GetChosenTarget() {
  static ChosenTarget chosen;
  return chosen;
}

}  // namespace hwy
// NOLINTEND(readability-identifier-naming)
