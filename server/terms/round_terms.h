#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/checkpoint.h"
#include "core/layout.h"
#include "core/metrics.h"
#include "core/options.h"
#include "core/update.h"
#include "core/work_terms.h"
#include "server/server.h"

namespace gossamer {

// A round in lockstep that is over, and what becomes of it.
struct RoundEnd {
  std::shared_ptr<const Parameters> sent;  // the model that it began with
  Seconds since, now;
  std::int64_t updates;  // that count

  // In place of what the updates say: this model, or, if that is null, the one before.
  bool discards_updates = false;
  std::shared_ptr<const Parameters> goes_back_to{};
  bool last = false;   // of the run
  std::string note{};  // for people; mostly empty
  // Divides the weighted sum of the updates in place of the sum of their weights.
  std::optional<double> denominator{};
};

// Something that a server chooses anew for each round in lockstep, such as the number of local steps. No I/O,
// no clock.
class RoundTerms {
 public:
  virtual ~RoundTerms() = default;

  // Why the run ends in place of another round, if it does.
  virtual std::optional<std::string> ends_run() const { return std::nullopt; }
  // The choice for the round that begins, as clients are told and as the metrics show it.
  virtual void propose(WorkTerms& terms, RoundMetrics& metrics) const = 0;
  // Why an update does not keep to the terms, if it does not.
  virtual std::optional<std::string> refuse(const CompressedUpdate&) const { return std::nullopt; }
  // An update counts.
  virtual void observe(const CompressedUpdate&) {}
  virtual void close(RoundEnd&) {}

  virtual void save(CheckpointWriter&) const {}
  // Throws FileError on what does not fit.
  virtual void restore(const CheckpointReader&, const Parameters& /*model*/) {}
};

// Those that this configuration has. `server` outlives them.
std::vector<std::unique_ptr<RoundTerms>> make_round_terms(const Options& options, const Server& server);

std::unique_ptr<RoundTerms> make_clip_norm_terms(const Server& server);
std::unique_ptr<RoundTerms> make_effective_steps_terms();
std::unique_ptr<RoundTerms> make_local_steps_terms(const Options& options);
std::unique_ptr<RoundTerms> make_method_terms(const Options& options);

}  // namespace gossamer
