// The companion of SCAFFOLD and FedDyn is the mean of all clients' states, weighted by their examples.
// Clients that have not taken part yet have a state of 0, and count with the mean size of those that have.
#include <utility>
#include <vector>

#include "core/cohort/client_sizes.h"
#include "core/cohort/cohort_size.h"
#include "server/terms/round_terms.h"

namespace gossamer {
namespace {

class CompanionWeights final : public RoundTerms {
 public:
  CompanionWeights(const Options& options, Server& server)
      : server_(server), fewest_(std::min(options.integer("cohort.min_size"), cohort_size(options))) {}

  void observe(const CompressedUpdate& update) override { reported_.push_back(update.info); }

  void close(RoundEnd& round) override {
    const std::vector<UpdateInfo> reported = std::exchange(reported_, {});
    if (round.discards_updates || round.updates < fewest_) return;
    const double before = sizes_.mean();
    double examples = 0;
    for (const UpdateInfo& info : reported)
      examples += static_cast<double>(sizes_.note(info.client, info.weight));
    server_.weigh_companions(ShardOrder::Kind::keep_companions, before > 0 ? before / sizes_.mean() : 1);
    server_.weigh_companions(ShardOrder::Kind::count_companions, examples / sizes_.mean());
  }

  void save(CheckpointWriter& writer) const override { sizes_.save(writer); }
  void restore(const CheckpointReader& reader, const Parameters&) override { sizes_.restore(reader); }

 private:
  Server& server_;
  const std::int64_t fewest_;  // updates that change the model
  ClientSizes sizes_;
  std::vector<UpdateInfo> reported_;
};

}  // namespace

std::unique_ptr<RoundTerms> make_companion_terms(const Options& options, Server& server) {
  return std::make_unique<CompanionWeights>(options, server);
}

}  // namespace gossamer
