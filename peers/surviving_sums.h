#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <variant>

#include "comms/collectives/all_reduce.h"
#include "comms/collectives/link_source.h"
#include "peers/membership_member.h"

namespace gossamer {

// One peer's sums in a group whose members may die, leave and join (docs/internals/memberships.md). The
// members share a state, which only sums change. It does the duties of a membership::Member with links and
// vectors, and has no clock or thread. Not thread-safe.
class SurvivingSums {
 public:
  struct Surroundings {
    ClientId self = 0;
    std::uint64_t run_id = 0;
    std::size_t state_floats = 0;                      // the same at all peers
    std::function<void(std::span<float>)> read_state;  // for a newcomer
    std::function<void(const Frame&)> tell;            // queues a frame for the keeper
    // Called while a link is being made. It passes the keeper's frames to heard(); false ends the wait.
    std::function<bool()> keeps_waiting;
  };

  // The sum counts for all members. The caller applies it before the next progress().
  struct Counted {
    std::span<const float> sum;
    ExchangeBytes bytes;  // of the attempt that counted
  };
  // The caller takes this state instead of its own. An input that was started is dropped.
  struct Adopted {
    Round step;
    FloatBuffer state;
  };
  using Outcome = std::variant<std::monostate, Counted, Adopted>;

  // Both references outlive it.
  SurvivingSums(const Topology& topology, LinkSource& links, Surroundings surroundings);

  // As membership::Member's. heard() only takes note, so it may be called at any time.
  void hold(const membership::Mark& state) { member_.hold(state); }
  void reconnected() noexcept { member_.reconnected(); }
  Result<std::monostate> heard(const Frame& order);

  // The input of the next step. It is only read, once per attempt, and stays until an outcome.
  void start(std::span<const float> input) { input_ = input; }
  // Waits only while it makes a link.
  Outcome progress();

  // Whether progress() has nothing to do until start(): the time to compute the next input.
  bool is_at_rest() const noexcept { return member_.duty() == Duty::sum && !input_; }
  // Whether it has nothing to do until heard().
  bool waits_for_keeper() const noexcept { return member_.duty() == Duty::wait; }

 private:
  using Duty = membership::Member::Duty;

  void listen();
  void connect();
  Outcome copy();
  void sum();
  bool is_complete();

  const Topology& topology_;
  LinkSource& links_;
  Surroundings surroundings_;
  membership::Member member_;
  std::optional<std::span<const float>> input_;
  ExchangeBytes bytes_;
  bool is_under_way_ = false;
  FloatBuffer values_;  // before the collective, which may read them until it is destroyed
  std::unique_ptr<AllReduce> all_reduce_;
};

}  // namespace gossamer
