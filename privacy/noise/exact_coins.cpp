#include "privacy/noise/exact_coins.h"

#include <sodium.h>

namespace gossamer {

ExactCoins::~ExactCoins() { sodium_memzero(bytes_.data(), bytes_.size()); }

void ExactCoins::refill() {
  source_.fill(bytes_);
  next_ = 0;
}

}  // namespace gossamer
