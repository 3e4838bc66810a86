#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace gossamer::testing {

// One seeded story of ElasticAllReduce and their leader, with real collectives over links in memory. A step
// has several inputs: sums, compressed means, broadcasts and vetoes, which are added at drawn moments. Peers
// are killed or hang at a frame of a drawn kind, some come back, links break or are cut, and the leader is
// restarted. Returns the first broken promise, or nothing. `seen` counts the events by their names.
std::string tell_story_of_sums(std::uint64_t seed, std::map<std::string, int>& seen);

}  // namespace gossamer::testing
