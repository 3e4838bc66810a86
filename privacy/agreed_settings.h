#pragma once

#include "core/layout.h"
#include "core/options.h"
#include "privacy/secure_sum/crypto.h"

namespace gossamer {

// A digest of the server's choices before a request. A secure sum is bound to them, or else a server could
// give all clients but one a learning rate of 0, a scale that wipes out their features, or another order of
// the tensors. agreed_digest() and the layout's fingerprint are not enough, since a collision of these
// checksums can be constructed.
class AgreedSettings {
 public:
  AgreedSettings(const Options& options, const ParameterLayout& layout);

  // Returns the `encoding` argument of request_digest(). `scale`: the content of WorkTerms::kScale; empty
  // without one, and in the sum of kMeasure. `encoding`: RoundEncoding::settings(), or empty.
  secure_sum::Digest with(secure_sum::ByteSpan scale, secure_sum::ByteSpan encoding) const;

 private:
  secure_sum::Digest keys_{};
};

}  // namespace gossamer
