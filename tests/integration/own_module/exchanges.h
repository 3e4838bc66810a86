// Topologies and sync modes as users write them.
#pragma once

#include "cli/added/torch.h"
#include "comms/topologies/methods.h"

namespace own {

using gossamer::Combine, gossamer::Progress, gossamer::Rank, gossamer::Routes, gossamer::Stage;

struct Circle : gossamer::Topology {
  std::vector<Routes> all_reduce_routes(Rank self, int size) const override {
    Routes routes;
    routes.chunks = size;
    const auto at = [&](int offset) { return (self + offset + 2 * size) % size; };
    for (int i = 0; i < 2 * (size - 1); ++i)
      routes.stages.push_back(
          {{{at(1), at(-i)}}, {{at(-1), at(-i - 1), i < size - 1 ? Combine::add : Combine::copy}}});
    return gossamer::with_short_exchange(self, size, routes);
  }
};

// Right only for a power of two. Every rank completes the sum itself.
struct Butterfly : gossamer::Topology {
  std::vector<Routes> all_reduce_routes(Rank self, int size) const override {
    Routes routes;
    for (int bit = 1; bit < size; bit *= 2) {
      const Rank other = self ^ bit;
      routes.stages.push_back(other < size ? Stage{{{other, 0}}, {{other, 0, Combine::add}}} : Stage{});
    }
    return {routes};
  }
};

struct Barrier : gossamer::SyncPolicy {
  bool lockstep() const override { return true; }
  bool ready(const Progress& progress) const override { return progress.arrived >= progress.needed; }
};

struct Quorum : Barrier {
  explicit Quorum(const gossamer::Options& options)
      : enough(gossamer::app_setting(options, "quorum", options.integer("data.clients") - 1)) {}
  bool ready(const Progress& progress) const override { return progress.arrived >= enough; }
  std::int64_t enough;
};

struct AtOnce : gossamer::SyncPolicy {
  bool applies_single_updates() const override { return true; }
  bool ready(const Progress& progress) const override { return progress.applied > 0; }
};

struct Leash : AtOnce {
  bool everybody_works() const override { return true; }
  bool ready(const Progress& progress) const override { return progress.slowest >= progress.round; }
  bool may_start(const Progress& progress, gossamer::Round clock) const override {
    return clock <= progress.slowest + 1;
  }
  double denominator(const Progress& progress) const override { return progress.workers; }
};

struct Pairs : gossamer::SyncPolicy {
  bool ready(const Progress& progress) const override { return progress.applied > 0; }
  bool apply(const Progress& progress) const override { return progress.pending >= 2; }
  double denominator(const Progress&) const override { return 2; }
};

}  // namespace own
