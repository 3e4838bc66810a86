#include "privacy/secure_sum/shamir.h"

#include <algorithm>

#include "privacy/secure_sum/crypto.h"

namespace gossamer::secure_sum {
namespace {

void draw_elements(std::span<Secret> secrets) {
  do {
    fill_randomly(std::as_writable_bytes(secrets));
    for (Secret& secret : secrets)
      for (std::uint32_t& element : secret) element &= kPrime;
  } while (!std::all_of(secrets.begin(), secrets.end(), is_in_field));
}

}  // namespace

void draw_secret(Secret& secret) { draw_elements(std::span(&secret, 1)); }

WipedVector<Secret> draw_polynomial(const Secret& secret, std::size_t threshold) {
  WipedVector<Secret> coefficients(threshold);
  draw_elements(coefficients);
  coefficients.at(0) = secret;
  return coefficients;
}

bool is_in_field(const Share& share) noexcept {
  return std::all_of(share.begin(), share.end(), [](std::uint32_t element) { return element < kPrime; });
}

}  // namespace gossamer::secure_sum
