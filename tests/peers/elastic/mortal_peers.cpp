#include "tests/peers/elastic/mortal_peers.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <deque>
#include <set>
#include <stdexcept>
#include <tuple>
#include <vector>

#include "comms/codec.h"
#include "core/rng.h"
#include "peers/elastic/elastic_all_reduce.h"
#include "peers/elastic/leader.h"
#include "tests/peers/mean_ring.h"

namespace gossamer::testing {
namespace {

using membership::Leader;

constexpr Round kStorySteps = 6;
constexpr int kMostMortals = 6;
// The lengths of inputs, and a mean for each. A ring sums short vectors in one exchange.
constexpr std::array<std::size_t, 3> kInputFloats{18, 300, 1100};
constexpr std::array kKindsOfFrame{"call",    "ready", "membership", "state segment",
                                   "segment", "vote",  "verdict"};

void promise(bool holds, const std::string& text) {
  if (!holds) throw std::runtime_error(text);
}

std::string kind_of_frame(const Frame& frame, bool upwards) {
  if (upwards) return std::array{"ready", "vote"}.at(membership::decode_answer(frame).value().index());
  return std::array{"call", "membership", "verdict"}.at(membership::decode_order(frame).value().index());
}

// The segments between addresses.
struct Wires {
  std::map<std::pair<std::string, std::string>, std::deque<std::vector<std::byte>>> queues;
  std::set<std::string> closed;
  int addresses = 0;
};

class WireLink final : public Link {
 public:
  // `passes` decides about each segment; the link breaks if it returns false.
  WireLink(Wires& wires, LinkGroup group, Rank self, std::function<bool()> passes)
      : wires_(wires), group_(std::move(group)), self_(self), passes_(std::move(passes)) {}

  Rank self() const noexcept override { return self_; }
  int world_size() const noexcept override { return static_cast<int>(group_.members.size()); }
  const LinkSettings& settings() const noexcept override { return settings_; }
  bool send(Rank to, std::span<const std::byte> segment, bool stays) override {
    if (broken_ < 0 && !passes_()) broken_ = to;
    if (broken_ >= 0) return false;
    queue(self_, to).emplace_back(segment.begin(), segment.end());
    staying_ += stays ? 1 : 0;
    return true;
  }
  std::span<const std::byte> front(Rank from) override {
    const auto& waiting = queue(from, self_);
    return waiting.empty() ? std::span<const std::byte>{} : waiting.front();
  }
  void pop(Rank from) override { queue(from, self_).pop_front(); }
  std::uint64_t settled() override { return staying_; }
  Result<std::monostate> pause(Rank awaited, int, Clock::time_point) override {
    if (broken_ >= 0) return Fault{FaultKind::malformed, "damaged", broken_};
    if (awaited >= 0 && wires_.closed.contains(address(awaited)))
      return Fault{FaultKind::disconnected, "closed", awaited};
    return std::monostate{};
  }

 private:
  const std::string& address(Rank rank) const { return group_.addresses.at(static_cast<std::size_t>(rank)); }
  std::deque<std::vector<std::byte>>& queue(Rank from, Rank to) {
    return wires_.queues[{address(from), address(to)}];
  }

  Wires& wires_;
  LinkGroup group_;
  Rank self_, broken_ = -1;
  std::function<bool()> passes_;
  LinkSettings settings_{1024, 4};
  std::uint64_t staying_ = 0;
};

// An input of a step, as all members have it.
struct PlannedInput {
  enum class Kind : std::uint8_t { sum, mean, broadcast, veto };
  Kind kind;
  std::size_t length;  // in kInputFloats
  int vetoing = -1;    // a peer's id

  std::size_t floats() const { return kInputFloats.at(length); }
  // The last elements show who is in a sum. The veto follows them.
  std::size_t place_of(int id) const { return floats() - kMostMortals + static_cast<std::size_t>(id); }
};

// One life of a peer.
struct Life final : LinkSource {
  explicit Life(Wires& given) : wires(given) {}

  std::string listen() override {
    wires.closed.insert(address);
    read = 0;
    return address = "wire:" + std::to_string(++wires.addresses);
  }
  Result<std::unique_ptr<Link>> connect(const Topology&, const LinkGroup& group, Rank self,
                                        const std::function<bool()>&) override {
    return std::unique_ptr<Link>(std::make_unique<WireLink>(wires, group, self, passes));
  }

  Wires& wires;
  std::string address;
  std::function<bool()> passes;
  std::deque<RepeatableMean> means;
  std::optional<ElasticAllReduce> sums;
  std::deque<Frame> up, down;
  bool is_alive = true, is_connected = false, is_missed = false, is_copying = false;
  bool is_cut_off = false, has_verdict = false;
  Round step = -1;
  FloatBuffer state;
  std::size_t added = 0, read = 0;  // inputs of this step, and of this attempt
  bool has_ended = false, has_overlap = false;
  std::array<FloatBuffer, kInputFloats.size()> residuals, next_residuals;  // as they have to be
};

class Story {
 public:
  Story(std::uint64_t seed, std::map<std::string, int>& seen)
      : rng_(seed, Purpose::test),
        seen_(seen),
        count_(2 + draw(kMostMortals - 1)),
        least_(1 + draw(count_)),
        immortal_(draw(count_)),
        damages_(draw(Leader::kAttempts)),
        restarts_(draw(3)),
        cuts_(draw(3)),
        majority_(static_cast<membership::MajorityRule>(draw(3))),
        options_(draw_options()),
        compresses_(options_.text("compression.up") != "none"),
        topology_(topologies().make(options_)) {
    for (const std::size_t floats : kInputFloats) {
      layouts_.push_back(ParameterLayout(
          {{"values", {static_cast<std::int64_t>(floats) - kMostMortals}, 0, 0, TensorRole::parameter},
           {"who", {kMostMortals}, 0, 0, TensorRole::buffer}}));
    }
    for (int kill = draw(4); kill >= 0; --kill) {
      const std::string kind = kKindsOfFrame.at(static_cast<std::size_t>(draw(kKindsOfFrame.size())));
      kills_.emplace(kind, draw((kind == "segment" ? 40 : 2) * count_));
    }
    lives_.resize(static_cast<std::size_t>(count_));
    for (int id = 0; id < count_; ++id) {
      Life& life = begin_life(id);
      life.step = 0;
      life.state.assign(kInputFloats.back(), 0.0F);
      life.sums->set_initial_state({0, 0});
    }
    start_leader();
  }

  void run() {
    const auto is_done = [](const auto& life) { return !life->is_alive || life->step >= kStorySteps; };
    for (int turn = 0; !std::ranges::all_of(lives_, is_done); ++turn) {
      promise(turn < 200'000, "the sums hang");
      const int id = draw(count_);
      if (restarts_ > 0 && draw(150 * count_) == 0) {
        --restarts_;
        ++seen_["restart"];
        start_leader();
      } else if (!at(id).is_alive) {
        mourn(id);
      } else if (cuts_ > 0 && id != immortal_ && at(id).is_connected && draw(100 * count_) == 0) {
        cut_off(id);
      } else if (!at(id).is_connected) {
        if (at(id).is_cut_off && draw(40) > 0) continue;
        at(id).is_cut_off = false;
        at(id).is_connected = true;
        at(id).sums->reconnected();
        perform(leader_->add_peer(id));
      } else if (const int choice = draw(3); choice == 0) {
        work(id);
      } else {
        deliver(id, choice == 1);
      }
    }
  }

 private:
  int draw(int bound) { return static_cast<int>(rng_.below(static_cast<std::uint64_t>(bound))); }
  Life& at(ClientId id) { return *lives_.at(static_cast<std::size_t>(id)); }

  // Steps differ. The last input is no broadcast, so it shows the members.
  const std::vector<PlannedInput>& plan_of(Round step) {
    using Kind = PlannedInput::Kind;
    std::vector<PlannedInput>& plan = plans_[step];
    if (!plan.empty()) return plan;
    std::set<std::size_t> means;
    for (int left = draw(draw(8) == 0 ? 16 : 5); left >= 0; --left) {
      const auto length = static_cast<std::size_t>(draw(kInputFloats.size()));
      if (compresses_ && draw(3) > 0 && means.insert(length).second) {
        plan.push_back({Kind::mean, length});
      } else if (left > 0 && draw(4) == 0) {
        plan.push_back({Kind::broadcast, length});
      } else {
        plan.push_back({draw(3) == 0 ? Kind::veto : Kind::sum, length, draw(2 * count_)});
      }
    }
    return plan;
  }

  Options draw_options() {
    const bool is_ring = draw(2) == 0;
    mean_ring::Keys keys{{"topology.name", is_ring ? "ring" : "all_to_all"}};
    if (draw(2) == 0) {
      const bool can_scatter = is_ring && count_ > 2;
      keys["compression.up"] = "one_bit";
      keys["compression.all_reduce"] = can_scatter && draw(2) == 0 ? "reduce_scatter" : "gather";
    }
    return mean_ring::options_of(keys);
  }

  // A living peer loses its connection to the leader.
  void cut_off(int id) {
    --cuts_;
    at(id).is_cut_off = true;
    at(id).is_connected = false;
    at(id).up.clear();
    at(id).down.clear();
    perform(leader_->peer_lost(id));
  }

  Life& begin_life(int id) {
    lives_[static_cast<std::size_t>(id)] = std::make_unique<Life>(wires_);
    Life& life = at(id);
    life.passes = [this, id, &life] {
      if (!survives(id, life.is_copying ? "state segment" : "segment")) return false;
      if (damages_ == 0 || draw(30 * count_) > 0) return true;
      --damages_;
      ++seen_["damage"];
      return false;
    };
    std::vector<RepeatableMean*> means;
    for (std::size_t i = 0; compresses_ && i < layouts_.size(); ++i)
      means.push_back(&life.means.emplace_back(options_, layouts_[i], *topology_, id, count_));
    life.sums.emplace(
        *topology_, life,
        ElasticAllReduce::Callbacks{
            id, 2 * kInputFloats.back() + 1000, [&life] { return life.state; },
            [&life](const membership::Answer& answer) { life.up.push_back(membership::encode(0, answer)); },
            [] { return true; }, means});
    return life;
  }

  void start_leader() {
    std::set<ClientId> all;
    for (int id = 0; id < count_; ++id) {
      all.insert(id);
      at(id).is_connected = at(id).is_missed = false;
      at(id).up.clear();
      at(id).down.clear();
    }
    leader_.emplace(static_cast<std::size_t>(least_), all, majority_);
  }

  // The links of a peer that hangs stay open.
  bool survives(int id, const std::string& kind) {
    const auto kill = kills_.find(kind);
    if (!at(id).is_alive) return false;
    if (id == immortal_ || kill == kills_.end() || kill->second-- > 0) return true;
    kills_.erase(kill);
    at(id).is_alive = false;
    const bool hangs = draw(3) == 0;
    if (!hangs) wires_.closed.insert(at(id).address);
    ++seen_[hangs ? "hang" : "death"];
    ++seen_[kind];
    return false;
  }

  // The leader hears of a loss late. The peer comes back, at the latest if too few are left.
  void mourn(int id) {
    if (draw(6) > 0) return;
    if (!std::exchange(at(id).is_missed, true)) return perform(leader_->peer_lost(id));
    const auto alive = std::ranges::count_if(lives_, [](const auto& life) { return life->is_alive; });
    if (alive < least_ || draw(8) == 0) begin_life(id);
  }

  // A peer dies before or after a frame has passed.
  void deliver(int id, bool upwards) {
    Life& life = at(id);
    std::deque<Frame>& queue = upwards ? life.up : life.down;
    if (queue.empty()) return;
    const Frame frame = pass_through(queue.front()).value();
    queue.pop_front();
    if (!survives(id, kind_of_frame(frame, upwards)) && draw(2) == 0) return;
    if (upwards) return perform(leader_->handle_answer(membership::decode_answer(frame).value()));
    promise(life.sums->handle_order(frame).ok(), "an order is refused");
    const membership::Order order = membership::decode_order(frame).value();
    if (const auto* formed = std::get_if<membership::Membership>(&order)) life.is_copying = formed->copies;
    if (std::holds_alternative<membership::Verdict>(order)) life.has_verdict = true;
  }

  void perform(const Leader::Actions& actions) {
    if (!leader_->missing_peers().empty()) ++seen_["no majority"];
    for (const Leader::Action& action : actions) {
      const auto* send = std::get_if<Leader::Send>(&action);
      promise(send != nullptr, "the leader gives up a peer or the state");
      at(send->to).down.push_back(membership::encode(0, send->to, send->order));
    }
  }

  // Whole numbers, so that sums are exact.
  FloatBuffer input_of(int id, Round step, std::size_t index) {
    const PlannedInput& planned = plan_of(step).at(index);
    FloatBuffer values(planned.floats(), 0.0F);
    for (std::size_t i = 0; i < planned.place_of(0); ++i)
      values[i] = static_cast<float>((id + 1) * (step + static_cast<Round>((i + index) % 17)));
    values[planned.place_of(id)] = 1;
    if (planned.kind == PlannedInput::Kind::veto) values.push_back(id == planned.vetoing ? 1 : 0);
    return values;
  }

  // However often the step is repeated, a gathered input is compressed as if it were once.
  ElasticAllReduce::Input next_input(int id) {
    Life& life = at(id);
    const Round step = life.step + 1;
    const std::size_t index = life.added++;
    const PlannedInput& planned = plan_of(step)[index];
    const FloatBuffer values = input_of(id, step, index);
    FloatBuffer& arriving = arriving_[{id, step, index}] = values;
    ElasticAllReduce::Input input{values.size(), [this, id, index, values](std::span<float> copy) {
                                    note_read(id, index);
                                    std::ranges::copy(values, copy.begin());
                                  }};
    input.is_broadcast = planned.kind == PlannedInput::Kind::broadcast;
    input.has_veto = planned.kind == PlannedInput::Kind::veto;
    if (planned.kind != PlannedInput::Kind::mean) return input;
    input.weight = 1.0F;
    input.context = {step};
    input.mean = planned.length;
    const auto compressor = up_compressors().make(options_, layouts_[input.mean]);
    FloatBuffer& residual = life.next_residuals.at(input.mean) = life.residuals.at(input.mean);
    residual.resize(compressor->state_floats(), 0.0F);
    const Compressed message = compressor->compress({nullptr, values}, residual, {}, rng_);
    promise(compressor->decompress(message, arriving).ok(), "an invalid message");
    return input;
  }

  // The sum before this input is still under way if another member has not begun it.
  void note_read(int id, std::size_t index) {
    Life& life = at(id);
    life.is_copying = false;
    promise(index == life.read++, "an input is read out of order");
    if (index == 0 && std::exchange(life.has_overlap, false)) ++seen_["repeated with several under way"];
    if (!life.has_ended) ++seen_["begun before the end"];
    if (index == 0 || plan_of(life.step + 1)[index - 1].kind == PlannedInput::Kind::broadcast) return;
    const LinkGroup& group = life.sums->group();
    const auto lags = [&](ClientId other) {
      const Life& theirs = at(other);
      return theirs.is_alive && theirs.step == life.step && theirs.sums->group().number == group.number &&
             !theirs.sums->waits_for_leader() && theirs.read < index;
    };
    if (std::ranges::none_of(group.members, lags)) return;
    life.has_overlap = true;
    ++seen_["several under way"];
  }

  // A loop adds its inputs whatever its peer is doing.
  void feed(int id) {
    Life& life = at(id);
    while (life.step >= 0 && !life.has_ended && draw(2) == 0) {
      const std::size_t inputs = plan_of(life.step + 1).size();
      life.has_ended = inputs == 1 || life.added == inputs;
      if (inputs == 1) {
        life.sums->start(next_input(id));
      } else if (life.has_ended) {
        life.sums->end_step();
      } else {
        life.sums->add(next_input(id));
      }
    }
  }

  static std::vector<FloatBuffer> residuals_in(const Life& life) {
    std::vector<FloatBuffer> all;
    all.reserve(life.means.size());
    for (const RepeatableMean& mean : life.means)
      all.emplace_back(mean.residual().begin(), mean.residual().end());
    return all;
  }

  void work(int id) {
    Life& life = at(id);
    feed(id);
    const std::vector<FloatBuffer> before = residuals_in(life);
    ElasticAllReduce::Outcome outcome = life.sums->progress();
    if (!life.is_alive) return;
    if (const auto* counted = std::get_if<ElasticAllReduce::Counted>(&outcome)) {
      if (!std::exchange(life.has_verdict, false)) ++seen_["missed verdict"];
      promise(life.has_ended, "a step counts before its end");
      ++life.step;
      check_residuals(life, before, apply(id, *counted));
    } else if (auto* adopted = std::get_if<ElasticAllReduce::Adopted>(&outcome)) {
      ++seen_[life.step < 0 ? "newcomer" : "left behind"];
      life.residuals = {};
      promise(residuals_in(life) == std::vector<FloatBuffer>(before.size()), "a residual of another state");
      promise(adopted->step > life.step, "a survivor loses a step");
      life.step = adopted->step;
      life.state = std::move(adopted->state);
    } else {
      return promise(residuals_in(life) == before, "a residual changes without a verdict");
    }
    life.added = life.read = 0;
    life.has_ended = life.has_overlap = false;
    promise(history_.try_emplace(life.step, life.state).first->second == life.state,
            "peers differ after step " + std::to_string(life.step));
  }

  // Returns whether a member has vetoed.
  bool apply(int id, const ElasticAllReduce::Counted& counted) {
    Life& life = at(id);
    const std::vector<PlannedInput>& plan = plan_of(life.step);
    promise(counted.sums.size() == plan.size(), "a wrong number of sums");
    std::vector<int> set;
    for (int other = 0; other < count_; ++other) {
      if (counted.sums.back()[plan.back().place_of(other)] != 0) set.push_back(other);
    }
    promise(std::ssize(set) >= least_ && std::ranges::count(set, id) == 1, "a sum of the wrong peers");
    promise(std::ssize(set) == counted.members, "a wrong number of members");
    if (std::ssize(set) < count_) ++seen_["smaller sum"];
    bool is_vetoed = false;
    for (std::size_t index = 0; index < plan.size(); ++index) {
      const std::span<const float> sum = counted.sums[index];
      check_sum(sum, set, life.step, index);
      is_vetoed |= plan[index].kind == PlannedInput::Kind::veto && sum.back() != 0;
      for (std::size_t i = 0; i < plan[index].floats(); ++i) life.state[i] += sum[i];
    }
    life.state.push_back(static_cast<float>(set.size()));  // a state of any length
    return is_vetoed;
  }

  void check_sum(std::span<const float> sum, std::vector<int> set, Round step, std::size_t index) {
    const PlannedInput& planned = plan_of(step)[index];
    const bool is_mean = planned.kind == PlannedInput::Kind::mean;
    const std::string& form = options_.text("compression.all_reduce");
    if (is_mean) ++seen_[form];
    if (planned.kind == PlannedInput::Kind::broadcast) {
      ++seen_[set.front() == 0 ? "broadcast" : "broadcast without peer 0"];
      set.resize(1);
    }
    FloatBuffer expected(sum.size(), 0.0F);
    for (const int other : set) {
      const FloatBuffer& arriving = arriving_.at({other, step, index});
      promise(arriving.size() == sum.size(), "a sum of another length");
      for (std::size_t i = 0; i < sum.size(); ++i) expected[i] += arriving[i];
    }
    const auto members = static_cast<float>(set.size());
    for (std::size_t i = is_mean && form == "reduce_scatter" ? planned.place_of(0) : 0; i < sum.size(); ++i) {
      const bool fits = is_mean ? std::abs(sum[i] * members - expected[i]) < 1e-3F : sum[i] == expected[i];
      if (!fits) promise(false, "input " + std::to_string(index) + " is not the sum of the step's set");
    }
  }

  // After a step that counts.
  void check_residuals(Life& life, const std::vector<FloatBuffer>& before, bool is_vetoed) {
    std::vector<FloatBuffer> expected = before;
    const std::vector<FloatBuffer> after = residuals_in(life);
    for (const PlannedInput& planned : plan_of(life.step)) {
      if (planned.kind != PlannedInput::Kind::mean) continue;
      ++seen_[is_vetoed ? "vetoed mean" : "new residual"];
      if (is_vetoed) continue;
      const std::size_t mean = planned.length;
      life.residuals.at(mean) = life.next_residuals.at(mean);
      const bool is_known = options_.text("compression.all_reduce") == "gather";
      expected[mean] = is_known ? life.residuals.at(mean) : after[mean];
    }
    promise(after == expected, is_vetoed ? "a residual changes despite a veto" : "a wrong residual");
  }

  Rng rng_;
  std::map<std::string, int>& seen_;
  const int count_, least_, immortal_;
  int damages_, restarts_, cuts_;
  const membership::MajorityRule majority_;
  const Options options_;
  const bool compresses_;
  std::vector<ParameterLayout> layouts_;  // one per mean
  const std::unique_ptr<Topology> topology_;
  std::map<Round, std::vector<PlannedInput>> plans_;
  // Each input of each peer and step, as the others get it.
  std::map<std::tuple<int, Round, std::size_t>, FloatBuffer> arriving_;
  std::multimap<std::string, int> kills_;  // the kind of frame, and how many of them pass before
  Wires wires_;
  std::vector<std::unique_ptr<Life>> lives_;
  std::optional<Leader> leader_;
  std::map<Round, FloatBuffer> history_;  // also of peers that have died since
};

}  // namespace

std::string tell_story_of_sums(std::uint64_t seed, std::map<std::string, int>& seen) {
  try {
    Story(seed, seen).run();
  } catch (const std::runtime_error& broken) {
    return broken.what();
  }
  return {};
}

}  // namespace gossamer::testing
