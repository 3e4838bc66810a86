#pragma once

#include <cstdint>
#include <map>

#include "core/checkpoint.h"
#include "core/options.h"
#include "core/settings/run_kind.h"
#include "core/types.h"

namespace gossamer {

inline bool weighs_by_examples(const Options& options) {
  return options.text("server.weighting") == "examples";
}

inline bool scales_gossip_updates(const Options& options) {
  return is_gossip_run(options) && weighs_by_examples(options);
}

// Returns the examples with which an update counts in full towards run.rounds; 0: any.
inline std::int64_t examples_of_full_update(const Options& options) {
  return options.integer("sync.total_examples") / options.integer("data.clients");
}

// The number of examples of each client that has reported one. Nobody can check these numbers.
class ClientSizes {
 public:
  // Replaces the client's earlier number, and returns the new one as a whole number of at least 1.
  std::int64_t note(ClientId client, double examples);
  // Returns 0 for a client that has not reported.
  std::int64_t of(ClientId client) const;
  // Returns 0 before the first report.
  double mean() const noexcept;

  void save(CheckpointWriter& writer, const char* section = kSection) const;
  // Throws FileError.
  void restore(const CheckpointReader& reader, const char* section = kSection);

 private:
  static constexpr const char* kSection = "client sizes";

  std::map<ClientId, std::int64_t> examples_;
  double sum_ = 0;
};

}  // namespace gossamer
