// privacy.clipping = adaptive: gives clients each round's clipping norm, which the server's private sum
// adapts and keeps in checkpoints.
#include "server/terms/round_terms.h"

namespace gossamer {
namespace {

class ClipNormTerms final : public RoundTerms {
 public:
  explicit ClipNormTerms(const Server& server) : server_(server) {}

  void propose(WorkTerms& terms, RoundMetrics&) const override {
    terms.clip_norm = server_.round_clip_norm().value_or(0);
  }

 private:
  const Server& server_;
};

}  // namespace

std::unique_ptr<RoundTerms> make_clip_norm_terms(const Server& server) {
  return std::make_unique<ClipNormTerms>(server);
}

}  // namespace gossamer
