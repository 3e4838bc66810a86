#include "peers/gossip/gaia_centre.h"

#include <algorithm>
#include <string>

#include "core/settings/run_kind.h"
#include "server/filters/methods.h"

namespace gossamer {

bool peers_are_centres(const Options& options) {
  return is_gossip_run(options) && options.text("topology.gossip.method") == "gaia";
}

GaiaCentre::GaiaCentre(const Options& options, const ParameterLayout& layout, ClientId self)
    : self_(self),
      significance_(options.real("topology.gossip.significance")),
      max_lead_(options.integer("topology.gossip.max_lead")),
      codec_(make_sparse_codec()),
      residual_(layout.parameter_count(), 0.0F),
      clocks_(static_cast<std::size_t>(options.integer("data.clients"))) {}

Result<std::monostate> GaiaCentre::begin(Round round, std::span<const float> residual) {
  if (!residual.empty() && residual.size() != residual_.size())
    return malformed("a model with a residual of " + std::to_string(residual.size()) + " floats; expected " +
                     std::to_string(residual_.size()));
  std::ranges::copy(residual, residual_.begin());
  for (MirrorClock& clock : clocks_) clock.complete = round;
  return std::monostate{};
}

Compressed GaiaCentre::apply_and_publish_update(FloatBuffer update, PeerModel& model) {
  const Round round = ++clocks_[static_cast<std::size_t>(self_)].complete;
  const std::span<float> trained = std::span(update).first(residual_.size());
  const auto centres = static_cast<float>(clocks_.size());
  for (float& value : trained) value /= centres;
  model.add(update);
  hold_back_insignificant(trained, residual_, model.values(), significance_, round);
  std::ranges::fill(std::span(update).subspan(trained.size()), 0.0F);
  return encode_sparse(update);
}

Result<std::monostate> GaiaCentre::apply_share(const PeerShare& share, PeerModel& model) {
  const auto from = static_cast<std::size_t>(share.from);
  if (from >= clocks_.size() || share.from == self_) return malformed("an update from no other centre");
  MirrorClock& clock = clocks_[from];
  if (share.round > own_clock() + max_lead_ + 1)
    return malformed("an update beyond the mirror clock's bound");
  if (share.round <= clock.complete || !clock.later.insert(share.round).second)
    return malformed("a second update for round " + std::to_string(share.round));
  while (clock.later.erase(clock.complete + 1) > 0) ++clock.complete;
  return model.take(share.content, *codec_);
}

bool GaiaCentre::may_begin_round(const std::set<ClientId>& lost) const {
  for (std::size_t centre = 0; centre < clocks_.size(); ++centre) {
    if (own_clock() - clocks_[centre].complete > max_lead_ && !lost.contains(static_cast<ClientId>(centre)))
      return false;
  }
  return true;
}

}  // namespace gossamer
