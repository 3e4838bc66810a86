#include "privacy/fixed_point/residues.h"

#include <algorithm>
#include <string>

#include "core/error.h"

namespace gossamer {

void check_residue_bits(unsigned bits) {
  if (bits < 2 || bits > 32) throw ConfigError("bits = " + std::to_string(bits) + ": expected 2 to 32");
}

std::vector<float> decode_residues(std::span<const std::uint32_t> sum, unsigned bits,
                                   const RandomRotation* rotation, double divisor) {
  std::vector<double> centred(sum.size());
  std::ranges::transform(sum, centred.begin(), [bits](std::uint32_t x) { return centred_residue(x, bits); });
  if (rotation != nullptr) rotation->undo(centred);
  std::vector<float> values(sum.size());
  std::ranges::transform(centred, values.begin(),
                         [divisor](double x) { return static_cast<float>(x / divisor); });
  return values;
}

}  // namespace gossamer
