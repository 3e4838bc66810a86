#include "client/session/copy_routes.h"

#include <algorithm>

namespace gossamer {

std::vector<Rank> CopyRoutes::set_addresses(const std::vector<std::string>& addresses) {
  std::vector<Rank> changed;
  for (std::size_t shard = 1; shard < shards_.size(); ++shard) {
    if (shards_[shard].address == addresses[shard]) continue;
    shards_[shard] = {addresses[shard]};
    changed.push_back(static_cast<Rank>(shard));
  }
  return changed;
}

std::int64_t CopyRoutes::count_hello(Rank shard) {
  return at(shard).address.empty() ? 0 : at(shard).hellos++;
}

std::optional<Parcel> CopyRoutes::add(Rank from, const Frame& model) {
  const auto sender = static_cast<std::size_t>(from);
  const std::size_t range = model.header.shard;
  const auto held = sender == 0 ? std::array<std::size_t, 2>{} : plan_.ranges_of(sender);
  if (!std::ranges::contains(held, range)) return std::nullopt;
  ReceivedModelParts& servings = clients_[model.header.client];
  servings.newest[{range, sender}] = model;

  const auto first = servings.newest.find({0, 0});
  if (first == servings.newest.end()) return std::nullopt;
  const std::uint64_t serving = serve_order_of_model(first->second.header);
  Parcel parcel{first->second, {}};
  for (std::size_t further = 1; further < plan_.shards(); ++further) {
    const Frame* const frame = find(servings, further, serving);
    if (frame == nullptr) return std::nullopt;
    parcel.more.push_back(*frame);
  }
  std::erase_if(servings.newest,
                [&](const auto& kept) { return serve_order_of_model(kept.second.header) == serving; });
  servings.serving = serving;
  servings.round = parcel.header().round;
  return parcel;
}

const Frame* CopyRoutes::find(const ReceivedModelParts& servings, std::size_t range,
                              std::uint64_t serving) const {
  for (const std::size_t holder : plan_.holders_of(range)) {
    const auto frame = servings.newest.find({range, holder});
    if (frame != servings.newest.end() && serve_order_of_model(frame->second.header) == serving)
      return &frame->second;
  }
  return nullptr;
}

void CopyRoutes::drop(ClientId client, Round round) {
  const auto found = clients_.find(client);
  if (found == clients_.end()) return;
  std::erase_if(found->second.newest, [&](const auto& kept) { return kept.second.header.round == round; });
}

std::vector<Frame> CopyRoutes::frames_for_shard(Rank shard, const Parcel& answer) {
  const std::uint64_t serving = clients_[answer.header().client].serving;
  std::vector<Frame> parts;
  for (const std::size_t range : plan_.ranges_of(static_cast<std::size_t>(shard))) {
    if (range < answer.frames()) parts.push_back(as_update_part(answer[range], range, serving));
  }
  return parts;
}

}  // namespace gossamer
