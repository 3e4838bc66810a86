#include "peers/surviving_sums.h"

#include <algorithm>
#include <utility>

#include "core/checksum.h"

namespace gossamer {

SurvivingSums::SurvivingSums(const Topology& topology, LinkSource& links, Surroundings surroundings)
    : topology_(topology),
      links_(links),
      surroundings_(std::move(surroundings)),
      member_(surroundings_.self) {}

Result<std::monostate> SurvivingSums::heard(const Frame& order) {
  const auto decoded = membership::decode_order(order);
  if (!decoded) return decoded.fault();
  member_.heard(decoded.value());
  return std::monostate{};
}

SurvivingSums::Outcome SurvivingSums::progress() {
  switch (member_.duty()) {
    case Duty::wait:
      break;
    case Duty::listen:
      listen();
      break;
    case Duty::connect:
      connect();
      break;
    case Duty::copy:
      return copy();
    case Duty::sum:
      if (input_) sum();
      break;
    case Duty::apply:
      member_.applied();
      input_.reset();
      return Counted{values_, bytes_};
  }
  return {};
}

void SurvivingSums::listen() {
  all_reduce_.reset();
  is_under_way_ = false;
  surroundings_.tell(membership::encode(surroundings_.run_id, member_.listening(links_.listen())));
}

void SurvivingSums::connect() {
  const LinkGroup& group = member_.membership().group;
  const auto self = std::ranges::find(group.members, surroundings_.self) - group.members.begin();
  auto link = links_.connect(topology_, group, static_cast<Rank>(self), [&] {
    return surroundings_.keeps_waiting() && member_.duty() == Duty::connect;
  });
  if (member_.duty() != Duty::connect) return;
  if (!link) return member_.broke(link.fault().peer);
  all_reduce_ = make_all_reduce(topology_, std::move(link).value());
  member_.connected();
}

// A gather in which the first member's share is everything.
SurvivingSums::Outcome SurvivingSums::copy() {
  if (!std::exchange(is_under_way_, true)) {
    values_.resize(surroundings_.state_floats);
    if (all_reduce_->self() == 0) surroundings_.read_state(values_);
    all_reduce_->start_gather(values_, values_.size());
  }
  if (!is_complete()) return {};
  const bool adopts = member_.lacks_state();
  member_.copied();
  if (!adopts) return {};
  input_.reset();
  return Adopted{member_.membership().state.step, std::exchange(values_, {})};
}

void SurvivingSums::sum() {
  if (!std::exchange(is_under_way_, true)) {
    values_.assign(input_->begin(), input_->end());
    all_reduce_->start(values_);
  }
  if (!is_complete()) return;
  bytes_ = all_reduce_bytes(topology_, all_reduce_->self(), all_reduce_->world_size(), values_.size());
  const std::uint64_t checksum = checksum_of(std::as_bytes(std::span(values_)));
  surroundings_.tell(membership::encode(surroundings_.run_id, member_.summed(checksum)));
}

bool SurvivingSums::is_complete() {
  const auto complete = all_reduce_->progress();
  if (!complete) member_.broke(complete.fault().peer);
  if (!complete || complete.value() == 0) return false;
  static_cast<void>(all_reduce_->finish({}));
  is_under_way_ = false;
  return true;
}

}  // namespace gossamer
