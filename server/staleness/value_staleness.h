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
  // Counts for this version for as long as somebody else holds it.
  void watch(const std::shared_ptr<const Parameters>& base);
  // A checkpoint's touches() of a watched version. Throws FileError if they do not fit.
  void restore(const Parameters& base, std::span<const float> touches);
  // In place of Server::receive_stale(), for a watched `base`. A malformed update changes nothing.
  Result<std::monostate> pass_to(Server& server, const CompressedUpdate& update, double weight,
                                 const Parameters& base);
  // The updates since the last commit() have become part of the model.
  void commit();
  // Per float of a watched version, the number of updates that have changed it since.
  const FloatBuffer& touches(const Parameters& base) const { return watched_.at(&base).touches; }

 private:
  struct Watched {
    std::weak_ptr<const Parameters> version;
    FloatBuffer touches;
  };

  std::map<const Parameters*, Watched> watched_;
  std::vector<std::size_t> pending_;  // the floats of each update since the last commit()
};

// Null unless the options ask for it.
std::unique_ptr<ValueStaleness> make_value_staleness(const Options& options);

}  // namespace gossamer
