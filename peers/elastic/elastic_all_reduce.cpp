#include "peers/elastic/elastic_all_reduce.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/checksum.h"

namespace gossamer {
namespace {

Rank rotate_rank(Rank rank, Rank by, int world_size) { return rank < 0 ? rank : (rank + by) % world_size; }

Rank rank_in_group(const LinkGroup& group, ClientId client) {
  return static_cast<Rank>(std::ranges::find(group.members, client) - group.members.begin());
}

// Sorts the members by id, so that they add in the same order whichever of them sent the state.
LinkGroup in_order_of_ids(const LinkGroup& group) {
  LinkGroup ordered{group.number, group.members, {}};
  std::ranges::sort(ordered.members);
  for (const ClientId member : ordered.members)
    ordered.addresses.push_back(group.addresses[static_cast<std::size_t>(rank_in_group(group, member))]);
  return ordered;
}

// Lets collectives take turns on one link. Their pauses may last until `until`. Ranks are rotated so that
// `first` is rank 0, which the connections of a ring allow.
class BorrowedLink final : public Link {
 public:
  BorrowedLink(Link& link, const Clock::time_point& until, Rank first = 0)
      : link_(link), until_(until), first_(first), settled_before_(link.settled()) {}

  Rank self() const noexcept override { return rotated_rank_of(link_.self()); }
  int world_size() const noexcept override { return link_.world_size(); }
  const LinkSettings& settings() const noexcept override { return link_.settings(); }
  bool send(Rank to, std::span<const std::byte> segment, bool stays) override {
    return link_.send(link_rank_of(to), segment, stays);
  }
  std::span<const std::byte> front(Rank from) override { return link_.front(link_rank_of(from)); }
  void pop(Rank from) override { link_.pop(link_rank_of(from)); }
  std::uint64_t settled() override { return link_.settled() - settled_before_; }
  bool owes() override { return link_.owes(); }
  Result<std::monostate> pause(Rank awaited, int idle_turns, Clock::time_point deadline) override {
    const auto going = link_.pause(link_rank_of(awaited), idle_turns, std::max(deadline, until_));
    if (going) return std::monostate{};
    return Fault{going.fault().kind, going.fault().reason, rotated_rank_of(going.fault().peer)};
  }

 private:
  Rank link_rank_of(Rank rank) const noexcept { return rotate_rank(rank, first_, world_size()); }
  Rank rotated_rank_of(Rank rank) const noexcept {
    return rotate_rank(rank, world_size() - first_, world_size());
  }

  Link& link_;
  const Clock::time_point& until_;
  Rank first_;
  std::uint64_t settled_before_;
};

}  // namespace

ElasticAllReduce::Input ElasticAllReduce::Input::of(std::span<const float> values,
                                                    std::optional<float> weight, MessageContext context) {
  return {values.size(), [values](std::span<float> copy) { std::ranges::copy(values, copy.begin()); }, weight,
          context};
}

ElasticAllReduce::ElasticAllReduce(const Topology& topology, LinkSource& links, Callbacks callbacks)
    : topology_(topology), links_(links), callbacks_(std::move(callbacks)), member_(callbacks_.self) {}

void ElasticAllReduce::set_initial_state(const membership::StateId& state) {
  member_.set_initial_state(state);
  drop_inputs();
}

void ElasticAllReduce::drop_state(const membership::StateId& state) {
  set_initial_state(state);
  member_.report_broken_link(-1);
}

void ElasticAllReduce::start(Input input) {
  drop_inputs();
  add(std::move(input));
  end_step();
}

void ElasticAllReduce::drop_inputs() noexcept {
  inputs_.clear();
  has_all_inputs_ = false;
}

bool ElasticAllReduce::waits_for_input() const noexcept {
  const std::size_t complete = under_way_ == ActiveCollective::step ? attempt_.complete : 0;
  return member_.duty() == Duty::sum && !has_all_inputs_ && complete == inputs_.size();
}

Result<std::monostate> ElasticAllReduce::handle_order(const Frame& order) {
  const auto decoded = membership::decode_order(order);
  if (!decoded) return decoded.fault();
  member_.handle_order(decoded.value());
  return std::monostate{};
}

ElasticAllReduce::Outcome ElasticAllReduce::progress(Link::Clock::time_point until) {
  until_ = until;
  switch (member_.duty()) {
    case Duty::wait:
      // Ignore link faults: any peer that lacks the sum reports one, and this peer may still get its verdict.
      if (link_) static_cast<void>(link_->pause(-1, 0, Link::Clock::time_point{}));
      break;
    case Duty::listen:
      listen();
      break;
    case Duty::connect:
      connect();
      break;
    case Duty::copy:
      return advance_state_copy();
    case Duty::sum:
      if (!inputs_.empty()) advance_step();
      break;
    case Duty::apply:
      return apply_step();
  }
  return {};
}

void ElasticAllReduce::listen() {
  messages_.reset();
  all_reduce_.reset();
  link_.reset();
  under_way_ = ActiveCollective::nothing;
  callbacks_.tell(member_.on_listening(links_.listen()));
}

void ElasticAllReduce::connect() {
  group_by_rank_ = in_order_of_ids(group());
  first_rank_ = 0;
  auto link = links_.connect(topology_, group_by_rank_, rank_in_group(group_by_rank_, callbacks_.self),
                             [&] { return callbacks_.keeps_waiting() && member_.duty() == Duty::connect; });
  if (member_.duty() != Duty::connect) return;
  if (!link) return report_broken_link(link.fault().peer);
  link_ = std::move(link).value();
  ++links_made_;
  member_.on_connected();
  renumber_ranks_from(member_.duty() == Duty::copy ? rank_in_group(group_by_rank_, group().members.front())
                                                   : 0);
  if (!callbacks_.means.empty()) messages_.emplace(std::make_unique<BorrowedLink>(*link_, until_));
}

void ElasticAllReduce::renumber_ranks_from(Rank first) {
  first_rank_ = first;
  all_reduce_ = make_all_reduce(topology_, std::make_unique<BorrowedLink>(*link_, until_, first));
}

void ElasticAllReduce::report_broken_link(Rank rank) {
  const auto size = static_cast<int>(group_by_rank_.members.size());
  if (rank < 0 || rank >= size) return member_.report_broken_link(-1);
  member_.report_broken_link(rank_in_group(
      group(), group_by_rank_.members[static_cast<std::size_t>(rotate_rank(rank, first_rank_, size))]));
}

// Broadcasts the first member's state by two gathers: first its length, then the state.
ElasticAllReduce::Outcome ElasticAllReduce::advance_state_copy() {
  std::uint64_t floats = 0;
  if (under_way_ == ActiveCollective::nothing) {
    state_ = all_reduce_->self() == 0 ? callbacks_.read_state() : FloatBuffer{};
    floats = state_.size();
    length_.resize(sizeof floats / sizeof(float));
    std::memcpy(length_.data(), &floats, sizeof floats);
    all_reduce_->start_gather(length_, length_.size());
    under_way_ = ActiveCollective::length;
  }
  if (!is_complete()) return {};
  if (under_way_ == ActiveCollective::length) {
    std::memcpy(&floats, length_.data(), sizeof floats);
    if (floats > callbacks_.most_state_floats) {
      report_broken_link(0);
      return {};
    }
    state_.resize(floats);
    all_reduce_->start_gather(state_, state_.size());
    under_way_ = ActiveCollective::state;
    return {};
  }
  under_way_ = ActiveCollective::nothing;
  renumber_ranks_from(0);
  Adopted adopted{member_.membership().state.step, std::exchange(state_, {})};
  const bool adopts = member_.lacks_state();
  member_.on_copied();
  callbacks_.copied();
  if (!adopts) return {};
  drop_inputs();
  for (RepeatableMean* mean : callbacks_.means) static_cast<void>(mean->restore({}));
  return adopted;
}

void ElasticAllReduce::advance_step() {
  if (std::exchange(under_way_, ActiveCollective::step) == ActiveCollective::nothing) attempt_ = {};
  // Compressed means share the link only with each other, since only the sender knows a message's length. One
  // begins per call, so that it travels while the next is encoded.
  while (attempt_.begun < inputs_.size() &&
         (attempt_.complete == attempt_.begun ||
          inputs_[attempt_.begun].weight.has_value() == !attempt_.means.empty())) {
    begin_reducing_next_input();
    if (!attempt_.means.empty()) break;
  }
  if (attempt_.complete < attempt_.begun) {
    const std::size_t complete = attempt_.means.empty() ? advance_sums() : advance_means();
    for (; attempt_.complete < complete; ++attempt_.complete) {
      constexpr std::uint64_t kOddFactor = 0x9E3779B97F4A7C15;
      const auto bytes = std::as_bytes(std::span(values_[attempt_.complete]));
      attempt_.checksum = attempt_.checksum * kOddFactor + checksum_of(bytes);
    }
  }
  if (has_all_inputs_ && attempt_.complete == inputs_.size()) vote(attempt_.checksum, attempt_.bytes);
}

void ElasticAllReduce::begin_reducing_next_input() {
  const Input& input = inputs_[attempt_.begun];
  if (values_.size() == attempt_.begun) values_.emplace_back();
  FloatBuffer& values = values_[attempt_.begun++];
  values.resize(input.floats);
  input.read(values);
  if (input.weight) {
    CompressedMean& mean = callbacks_.means.at(input.mean)->begin_attempt(link_->self(), link_->world_size());
    mean.begin(values, *input.weight, input.context);
    messages_->start(mean.routes(), mean);
    attempt_.means.push_back(&mean);
  } else if (input.is_broadcast) {
    all_reduce_->start_gather(values, values.size());
  } else {
    all_reduce_->start(values);
    attempt_.bytes += all_reduce_bytes(topology_, link_->self(), link_->world_size(), values.size());
  }
}

// advance_sums() and advance_means() return the number of complete inputs.
std::size_t ElasticAllReduce::advance_sums() {
  const auto sums = all_reduce_->progress();
  if (!sums) {
    report_broken_link(sums.fault().peer);
    return 0;
  }
  const std::size_t complete = attempt_.counted_from + sums.value();
  if (complete == attempt_.begun) {
    static_cast<void>(all_reduce_->finish({}));
    attempt_.counted_from = complete;
  }
  return complete;
}

std::size_t ElasticAllReduce::advance_means() {
  const auto complete = messages_->progress();
  if (!complete) {
    report_broken_link(complete.fault().peer);
    return 0;
  }
  attempt_.bytes += messages_->take_bytes();
  // The last mean waits until all messages have left.
  while (attempt_.means.size() > std::max<std::size_t>(messages_->under_way(), complete.value() ? 0 : 1)) {
    if (const auto finished = attempt_.means.front()->finish(); !finished) {
      report_broken_link(finished.fault().peer);
      return 0;
    }
    attempt_.means.pop_front();
  }
  return attempt_.counted_from = attempt_.begun - attempt_.means.size();
}

void ElasticAllReduce::vote(std::uint64_t checksum, ExchangeBytes bytes) {
  under_way_ = ActiveCollective::nothing;
  voted_for_ = {{values_.begin(), values_.begin() + std::ssize(inputs_)}, bytes, link_->world_size()};
  callbacks_.tell(member_.on_summed(checksum));
}

ElasticAllReduce::Counted ElasticAllReduce::apply_step() {
  bool is_vetoed = false;
  for (std::size_t i = 0; i < inputs_.size(); ++i) is_vetoed |= inputs_[i].has_veto && values_[i].back() != 0;
  for (const Input& input : inputs_) {
    if (input.weight && !is_vetoed) callbacks_.means[input.mean]->commit();
  }
  member_.on_applied();
  drop_inputs();
  return voted_for_;
}

bool ElasticAllReduce::is_complete() {
  const auto complete = all_reduce_->progress();
  if (!complete) report_broken_link(complete.fault().peer);
  if (!complete || complete.value() == 0) return false;
  static_cast<void>(all_reduce_->finish({}));
  return true;
}

}  // namespace gossamer
