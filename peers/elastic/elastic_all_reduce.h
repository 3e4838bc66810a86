#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <variant>
#include <vector>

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
    std::vector<RepeatableMean*> means{};  // for inputs with a weight; they outlive the sums
    std::function<void()> copied = [] {};  // this peer has the state, and has passed it on
  };

  // One vector of a step.
  struct Input {
    std::size_t floats = 0;
    std::function<void(std::span<float>)> read;  // called once per attempt, in the order of the inputs
    std::optional<float>
        weight{};  // set for a weighted mean of compressed inputs, as CompressedMean::begin()
    MessageContext context{};
    std::size_t mean = 0;       // in Callbacks::means, which a step uses once each
    bool is_broadcast = false;  // the result is the vector of the lowest id
    bool has_veto = false;      // unless the result ends with 0, the step leaves all residuals unchanged

    // The values stay until an outcome.
    static Input of(std::span<const float> values, std::optional<float> weight = {},
                    MessageContext context = {});
  };

  // The step counts for all members. The caller applies it before the next progress().
  struct Counted {
    std::vector<std::span<const float>> sums;  // per input, with a weight the mean; none after vote()
    ExchangeBytes bytes;                       // in the attempt that counted
    int members = 0;                           // in that attempt
  };
  // The caller takes this state instead of its own. The inputs of its step are dropped, and the residuals.
  struct Adopted {
    Round step;
    FloatBuffer state;
  };
  using Outcome = std::variant<std::monostate, Counted, Adopted>;

  // Both references outlive it. The topology is a ring, or all to all.
  ElasticAllReduce(const Topology& topology, LinkSource& links, Callbacks callbacks);

  // As membership::Member's. heard() only takes note, so it may be called at any time.
  void hold(const membership::StateId& state);
  // At rest: takes another state, and so asks for the group's.
  void drop_state(const membership::StateId& state);
  void reconnected() noexcept { member_.reconnected(); }
  Result<std::monostate> heard(const Frame& order);
  const std::optional<membership::StateId>& state() const noexcept { return member_.state(); }
  // The newest membership. Its first member holds the state; ranks are in the order of the ids.
  const LinkGroup& group() const noexcept { return member_.membership().group; }

  // A step has the same kinds and lengths of inputs at all members. Each is summed as soon as it is added,
  // and all count together, after end_step().
  void add(Input input) { inputs_.push_back(std::move(input)); }
  void end_step() noexcept { has_all_inputs_ = true; }
  // A step of one input.
  void start(Input input);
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
  bool is_at_rest() const noexcept { return member_.duty() == Duty::sum && inputs_.empty(); }
  // Whether it has nothing to do until add() or end_step().
  bool waits_for_input() const noexcept;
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
  void begin_input();
  std::size_t advance_sums();
  std::size_t advance_mean();
  void drop_inputs() noexcept;
  Counted apply();
  bool is_complete();

  const Topology& topology_;
  LinkSource& links_;
  Callbacks callbacks_;
  membership::Member member_;
  std::vector<Input> inputs_;
  bool has_all_inputs_ = false;
  // The inputs of an attempt: those before `counted_from` are not in all_reduce_'s count any more.
  struct Attempt {
    std::size_t begun = 0, complete = 0, counted_from = 0;
    CompressedMean* mean = nullptr;  // under way, and then nothing else is
    std::uint64_t checksum = 0;
    ExchangeBytes bytes{};
  } attempt_;
  Counted voted_for_;
  UnderWay under_way_ = UnderWay::nothing;
  std::uint64_t links_made_ = 0;
  LinkGroup ranked_;                                                // the link's ranks
  Rank first_rank_ = 0;                                             // among them, all_reduce_'s rank 0
  Link::Clock::time_point until_ = Link::Clock::time_point::min();  // from the last progress()
  // Before the link, which may read them until it is destroyed.
  std::deque<FloatBuffer> values_;
  FloatBuffer length_, state_;
  std::unique_ptr<Link> link_;
  std::unique_ptr<AllReduce> all_reduce_;  // both borrow the link
  std::optional<MessageExchange> messages_;
};

}  // namespace gossamer
