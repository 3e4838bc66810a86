#pragma once

#include <map>
#include <memory>
#include <span>
#include <variant>
#include <vector>

#include "server/server.h"

namespace gossamer {

// The server's half of AdaComp (Hardy, Le Merrer, Sericola: "Distributed deep learning on edge-devices:
// feasibility via adaptive compression", NCA 2017). The staleness of a value is the number of updates that
// have changed its parameter since the sender got its model; the value is divided by that, at least by 1.
// Holds one vector of counts per version that a client works on. Works float by float, so also on a shard's
// range. Not thread-safe.
class ValueStaleness {
 public:
  // Starts counting changes since this version, for as long as another owner holds it.
  void watch(const std::shared_ptr<const Parameters>& base);
  // Restores a watched version's touches() from a checkpoint. Throws FileError if they do not fit.
  void restore(const Parameters& base, std::span<const float> touches);
  // Replaces Server::receive_stale() for a watched `base`. A malformed update changes nothing.
  Result<std::monostate> pass_to(Server& server, const CompressedUpdate& update, double weight,
                                 const Parameters& base);
  // Counts the updates since the last commit(), which are now part of the model.
  void commit();
  // Returns, per float of a watched version, the number of updates that have changed it since.
  const FloatBuffer& touches(const Parameters& base) const { return watched_.at(&base).touches; }

 private:
  struct WatchedVersion {
    std::weak_ptr<const Parameters> version;
    FloatBuffer touches;
  };

  std::map<const Parameters*, WatchedVersion> watched_;
  std::vector<std::size_t> pending_;  // the indices changed by each update since the last commit()
};

// Returns a ValueStaleness if the options ask for one; otherwise null.
std::unique_ptr<ValueStaleness> make_value_staleness(const Options& options);

}  // namespace gossamer
