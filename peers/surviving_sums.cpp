#include "peers/surviving_sums.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/checksum.h"

namespace gossamer {
namespace {

// Lets two collectives take turns on one link. Their pauses may last until `until`.
class BorrowedLink final : public Link {
 public:
  BorrowedLink(Link& link, const Clock::time_point& until) : link_(link), until_(until) {}

  Rank self() const noexcept override { return link_.self(); }
  int world_size() const noexcept override { return link_.world_size(); }
  const LinkSettings& settings() const noexcept override { return link_.settings(); }
  bool send(Rank to, std::span<const std::byte> segment, bool stays) override {
    return link_.send(to, segment, stays);
  }
  std::span<const std::byte> front(Rank from) override { return link_.front(from); }
  void pop(Rank from) override { link_.pop(from); }
  std::uint64_t settled() override { return link_.settled(); }
  bool owes() override { return link_.owes(); }
  Result<std::monostate> pause(Rank awaited, int idle_turns, Clock::time_point deadline) override {
    return link_.pause(awaited, idle_turns, std::max(deadline, until_));
  }

 private:
  Link& link_;
  const Clock::time_point& until_;
};

}  // namespace

SurvivingSums::SurvivingSums(const Topology& topology, LinkSource& links, Surroundings surroundings)
    : topology_(topology),
      links_(links),
      surroundings_(std::move(surroundings)),
      member_(surroundings_.self) {}

void SurvivingSums::hold(const membership::Mark& state) {
  member_.hold(state);
  input_.reset();
}

Result<std::monostate> SurvivingSums::heard(const Frame& order) {
  const auto decoded = membership::decode_order(order);
  if (!decoded) return decoded.fault();
  member_.heard(decoded.value());
  return std::monostate{};
}

SurvivingSums::Outcome SurvivingSums::progress(Link::Clock::time_point until) {
  until_ = until;
  switch (member_.duty()) {
    case Duty::wait:
      // Whoever lacks the sum reports a fault. This peer may still get its verdict.
      if (link_) static_cast<void>(link_->pause(-1, 0, Link::Clock::time_point::min()));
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
      if (input_) input_->weight ? average() : sum();
      break;
    case Duty::apply:
      return apply();
  }
  return {};
}

void SurvivingSums::listen() {
  messages_.reset();
  all_reduce_.reset();
  link_.reset();
  under_way_ = UnderWay::nothing;
  surroundings_.tell(membership::encode(surroundings_.run_id, member_.listening(links_.listen())));
}

void SurvivingSums::connect() {
  const LinkGroup members = group();
  const auto self = std::ranges::find(members.members, surroundings_.self) - members.members.begin();
  auto link = links_.connect(topology_, members, static_cast<Rank>(self), [&] {
    return surroundings_.keeps_waiting() && member_.duty() == Duty::connect;
  });
  if (member_.duty() != Duty::connect) return;
  if (!link) return member_.broke(link.fault().peer);
  link_ = std::move(link).value();
  ++links_made_;
  all_reduce_ = make_all_reduce(topology_, std::make_unique<BorrowedLink>(*link_, until_));
  if (surroundings_.mean != nullptr) messages_.emplace(std::make_unique<BorrowedLink>(*link_, until_));
  member_.connected();
}

// Two gathers in which the first member's share is everything: the state's length, and the state.
SurvivingSums::Outcome SurvivingSums::copy() {
  std::uint64_t floats = 0;
  if (under_way_ == UnderWay::nothing) {
    state_ = link_->self() == 0 ? surroundings_.read_state() : FloatBuffer{};
    floats = state_.size();
    length_.resize(sizeof floats / sizeof(float));
    std::memcpy(length_.data(), &floats, sizeof floats);
    all_reduce_->start_gather(length_, length_.size());
    under_way_ = UnderWay::length;
  }
  if (!is_complete()) return {};
  if (under_way_ == UnderWay::length) {
    std::memcpy(&floats, length_.data(), sizeof floats);
    if (floats > surroundings_.most_state_floats) {
      member_.broke(0);
      return {};
    }
    state_.resize(floats);
    all_reduce_->start_gather(state_, state_.size());
    under_way_ = UnderWay::state;
    return {};
  }
  under_way_ = UnderWay::nothing;
  Adopted adopted{member_.membership().state.step, std::exchange(state_, {})};
  const bool adopts = member_.lacks_state();
  member_.copied();
  if (!adopts) return {};
  input_.reset();
  if (surroundings_.mean != nullptr) static_cast<void>(surroundings_.mean->restore({}));
  return adopted;
}

void SurvivingSums::sum() {
  if (std::exchange(under_way_, UnderWay::step) == UnderWay::nothing) {
    values_.assign(input_->values.begin(), input_->values.end());
    all_reduce_->start(values_);
  }
  if (!is_complete()) return;
  vote(checksum_of(std::as_bytes(std::span(values_))),
       all_reduce_bytes(topology_, link_->self(), link_->world_size(), values_.size()));
}

void SurvivingSums::average() {
  if (std::exchange(under_way_, UnderWay::step) == UnderWay::nothing) {
    values_.assign(input_->values.begin(), input_->values.end());
    mean_ = &surroundings_.mean->attempt(link_->self(), link_->world_size());
    mean_->begin(values_, *input_->weight, input_->context);
    messages_->start(mean_->routes(), *mean_);
  }
  const auto complete = messages_->progress();
  if (!complete) return member_.broke(complete.fault().peer);
  if (!complete.value()) return;
  if (const auto finished = mean_->finish(); !finished) return member_.broke(finished.fault().peer);
  vote(checksum_of(std::as_bytes(std::span(values_))), messages_->bytes());
}

void SurvivingSums::vote(std::uint64_t checksum, ExchangeBytes bytes) {
  under_way_ = UnderWay::nothing;
  voted_for_ = {input_ ? std::span(values_) : std::span<float>{}, bytes, link_->world_size()};
  surroundings_.tell(membership::encode(surroundings_.run_id, member_.summed(checksum)));
}

SurvivingSums::Counted SurvivingSums::apply() {
  if (input_ && input_->weight) surroundings_.mean->commit();
  member_.applied();
  input_.reset();
  return voted_for_;
}

bool SurvivingSums::is_complete() {
  const auto complete = all_reduce_->progress();
  if (!complete) member_.broke(complete.fault().peer);
  if (!complete || complete.value() == 0) return false;
  static_cast<void>(all_reduce_->finish({}));
  return true;
}

}  // namespace gossamer
