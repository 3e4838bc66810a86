#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <variant>

#include "comms/collectives/all_reduce.h"
#include "comms/collectives/link_source.h"
#include "peers/elastic/member.h"
#include "peers/elastic/repeatable_mean.h"

namespace gossamer {

// One peer's sums in a group whose members may die, leave and join (docs/internals/memberships.md). The
// members share a state, which only sums change. It does the duties of a membership::Member with links and
// vectors, and has no clock or thread. Not thread-safe.
class ElasticAllReduce {
 public:
  struct Callbacks {
    ClientId self = 0;
    std::size_t most_state_floats = 0;        // a longer state is its sender's fault
    std::function<FloatBuffer()> read_state;  // for a newcomer: the state after the last sum that counted
    std::function<void(membership::Answer)> tell;  // queues it for the leader
    // Called while a link is being made. It passes the leader's frames to heard(); false ends the wait.
    std::function<bool()> keeps_waiting;
    RepeatableMean* mean = nullptr;  // for inputs with a weight; outlives the sums
  };

  struct Input {
    std::span<const float> values;  // only read, once per attempt; they stay until an outcome
    std::optional<float>
        weight{};  // set for a weighted mean of compressed inputs, as CompressedMean::begin()
    MessageContext context{};
  };

  // The step counts for all members. The caller applies it before the next progress().
  struct Counted {
    std::span<const float> sum;  // with a weight the mean; empty after vote()
    ExchangeBytes bytes;         // in the attempt that counted
    int members = 0;             // in that attempt
  };
  // The caller takes this state instead of its own. An input that was started is dropped, and the residual.
  struct Adopted {
    Round step;
    FloatBuffer state;
  };
  using Outcome = std::variant<std::monostate, Counted, Adopted>;

  // Both references outlive it. The topology is a ring, or all to all.
  ElasticAllReduce(const Topology& topology, LinkSource& links, Callbacks callbacks);

  // As membership::Member's. heard() only takes note, so it may be called at any time.
  void hold(const membership::StateId& state);
  void reconnected() noexcept { member_.reconnected(); }
  Result<std::monostate> heard(const Frame& order);
  const std::optional<membership::StateId>& state() const noexcept { return member_.state(); }
  // The newest membership. Its first member holds the state; ranks are in the order of the ids.
  const LinkGroup& group() const noexcept { return member_.membership().group; }

  // The next step is a sum at all members, or a mean at all.
  void start(const Input& input) { input_ = input; }
  // Waits while it makes a link, and for the next segment up to `until`. Throws RunError if the input of a
  // mean is not finite.
  Outcome progress(Link::Clock::time_point until = Link::Clock::time_point::min());

  // Instead of start(), at rest: the caller runs any collectives, and votes with a checksum of their result
  // or names the rank that broke them. It gives up as soon as the sums are not at rest. If they come to
  // rest again without an outcome, it repeats the step, over a collective with a higher links_made().
  AllReduce& collective() noexcept { return *all_reduce_; }
  std::uint64_t links_made() const noexcept { return links_made_; }
  void vote(std::uint64_t checksum, ExchangeBytes bytes);
  void broke(Rank rank);

  // Whether progress() has nothing to do until start(): the time to compute the next input.
  bool is_at_rest() const noexcept { return member_.duty() == Duty::sum && !input_; }
  // Whether the caller has the state with which the newest membership began.
  bool is_up_to_date() const noexcept { return !member_.lacks_state() && member_.duty() != Duty::apply; }
  // Whether the caller may sleep until heard(), but only for milliseconds: progress() sends segments again
  // that have arrived damaged.
  bool waits_for_leader() const noexcept { return member_.duty() == Duty::wait; }

 private:
  using Duty = membership::Member::Duty;
  enum class UnderWay : std::uint8_t { nothing, length, state, step };

  void listen();
  void connect();
  void count_ranks_from(Rank first);
  Outcome copy();
  void sum();
  void average();
  Counted apply();
  bool is_complete();

  const Topology& topology_;
  LinkSource& links_;
  Callbacks callbacks_;
  membership::Member member_;
  std::optional<Input> input_;
  Counted voted_for_;
  UnderWay under_way_ = UnderWay::nothing;
  std::uint64_t links_made_ = 0;
  LinkGroup ranked_;                                                // the link's ranks
  Rank first_rank_ = 0;                                             // among them, all_reduce_'s rank 0
  Link::Clock::time_point until_ = Link::Clock::time_point::min();  // from the last progress()
  CompressedMean* mean_ = nullptr;                                  // the attempt's
  FloatBuffer values_, length_, state_;  // before the link, which may read them until it is destroyed
  std::unique_ptr<Link> link_;
  std::unique_ptr<AllReduce> all_reduce_;  // both borrow the link
  std::optional<MessageExchange> messages_;
};

}  // namespace gossamer
