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

// One peer's all-reduce in a group whose members may die, leave and join (docs/internals/memberships.md). The
// members share a state, which only sums change. It performs the duties of a membership::Member on links and
// vectors, and has no clock or thread. Not thread-safe.
class ElasticAllReduce {
 public:
  struct Callbacks {
    ClientId self = 0;
    std::size_t most_state_floats = 0;        // a longer received state is a fault of its sender
    std::function<FloatBuffer()> read_state;  // returns the state after the last counted sum, for a newcomer
    std::function<void(membership::Answer)> tell;  // queues an answer for the leader
    // Called while a link connects. It passes the leader's frames to handle_order(), and returns false to
    // give up.
    std::function<bool()> keeps_waiting;
    std::vector<RepeatableMean*> means{};  // for inputs with a weight; they must outlive the all-reduce
    std::function<void()> copied = [] {};  // called once this peer has the state and has forwarded it
  };

  // One vector of a step.
  struct Input {
    std::size_t floats = 0;
    std::function<void(std::span<float>)> read;  // called once per attempt, in the order of the inputs
    std::optional<float> weight{};  // set for a compressed weighted mean; see CompressedMean::begin()
    MessageContext context{};
    std::size_t mean = 0;       // an index into Callbacks::means; a step uses each mean once
    bool is_broadcast = false;  // the result is the vector of the member with the lowest id
    bool has_veto = false;      // the result's last float, if not 0, keeps the step from changing residuals

    // Returns an input that reads `values`, which must stay valid until an outcome.
    static Input of(std::span<const float> values, std::optional<float> weight = {},
                    MessageContext context = {});
  };

  // The outcome of a step that counts for all members. The caller applies it before the next progress().
  struct Counted {
    std::vector<std::span<const float>> sums;  // per input: its sum or weighted mean; none after vote()
    ExchangeBytes bytes;                       // the traffic of the attempt that counted
    int members = 0;                           // the group's size in the attempt that counted
  };
  // The group's state, which replaces the caller's. The step's inputs and the residuals are dropped.
  struct Adopted {
    Round step;
    FloatBuffer state;
  };
  using Outcome = std::variant<std::monostate, Counted, Adopted>;

  // Both references must outlive this object. The topology is a ring, or all to all.
  ElasticAllReduce(const Topology& topology, LinkSource& links, Callbacks callbacks);

  // set_initial_state(), reconnected() and handle_order() are as in membership::Member. handle_order() may be
  // called at any time.
  void set_initial_state(const membership::StateId& state);
  // Replaces this peer's state id, and so asks for the group's state. Requires is_at_rest().
  void drop_state(const membership::StateId& state);
  void reconnected() noexcept { member_.reconnected(); }
  Result<std::monostate> handle_order(const Frame& order);
  const std::optional<membership::StateId>& state() const noexcept { return member_.state(); }
  // Returns the newest membership. Its first member holds the state; ranks are in the order of the ids.
  const LinkGroup& group() const noexcept { return member_.membership().group; }

  // Adds an input to the step. All members must add the same kinds and lengths. Each input is summed as soon
  // as it is added, and all count together, after end_step().
  void add(Input input) { inputs_.push_back(std::move(input)); }
  void end_step() noexcept { has_all_inputs_ = true; }
  // Starts a step with a single input.
  void start(Input input);
  // Advances the all-reduce. Blocks while it connects a link, and for the next segment up to `until`. Throws
  // RunError if the input of a mean is not finite.
  Outcome progress(Link::Clock::time_point until = Link::Clock::time_point{});

  // An alternative to start(), if is_at_rest(): the caller runs its own collectives, then calls vote() with a
  // checksum of their result or report_broken_link() with the rank that failed. It gives up once is_at_rest()
  // is false. If that turns true without an outcome, it repeats the step on a collective with a higher
  // links_made().
  AllReduce& collective() noexcept { return *all_reduce_; }
  std::uint64_t links_made() const noexcept { return links_made_; }
  void vote(std::uint64_t checksum, ExchangeBytes bytes);
  void report_broken_link(Rank rank);

  // Returns whether progress() has nothing to do until start(), so the caller can compute the next input.
  bool is_at_rest() const noexcept { return member_.duty() == Duty::sum && inputs_.empty(); }
  // Returns whether progress() has nothing to do until add() or end_step().
  bool waits_for_input() const noexcept;
  // Returns whether the caller has the state with which the newest membership began.
  bool is_up_to_date() const noexcept { return !member_.lacks_state() && member_.duty() != Duty::apply; }
  // Returns whether the caller may sleep until handle_order(), but only for milliseconds: progress() must
  // still resend segments that arrived damaged.
  bool waits_for_leader() const noexcept { return member_.duty() == Duty::wait; }

 private:
  using Duty = membership::Member::Duty;
  enum class ActiveCollective : std::uint8_t { nothing, length, state, step };

  void listen();
  void connect();
  void renumber_ranks_from(Rank first);
  Outcome advance_state_copy();
  void advance_step();
  void begin_reducing_next_input();
  std::size_t advance_sums();
  std::size_t advance_means();
  void drop_inputs() noexcept;
  Counted apply_step();
  bool is_complete();

  const Topology& topology_;
  LinkSource& links_;
  Callbacks callbacks_;
  membership::Member member_;
  std::vector<Input> inputs_;
  bool has_all_inputs_ = false;
  // Progress through the inputs in one attempt. all_reduce_'s count of finished sums starts at
  // `counted_from`.
  struct Attempt {
    std::size_t begun = 0, complete = 0, counted_from = 0;
    std::deque<CompressedMean*>
        means{};  // the running means, oldest first, which have the link to themselves
    std::uint64_t checksum = 0;
    ExchangeBytes bytes{};
  } attempt_;
  Counted voted_for_;
  ActiveCollective under_way_ = ActiveCollective::nothing;
  std::uint64_t links_made_ = 0;
  LinkGroup group_by_rank_;                                    // the members in link rank order
  Rank first_rank_ = 0;                                        // the link rank of all_reduce_'s rank 0
  Link::Clock::time_point until_ = Link::Clock::time_point{};  // the deadline of the last progress()
  // Buffers are declared before the link, which may read them until it is destroyed.
  std::deque<FloatBuffer> values_;
  FloatBuffer length_, state_;
  std::unique_ptr<Link> link_;
  std::unique_ptr<AllReduce> all_reduce_;  // borrows link_, as does messages_
  std::optional<MessageExchange> messages_;
};

}  // namespace gossamer
