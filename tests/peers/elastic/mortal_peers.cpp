#include "tests/peers/elastic/mortal_peers.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <deque>
#include <set>
#include <stdexcept>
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

// One life of a peer.
struct Life final : LinkSource {
  explicit Life(Wires& given) : wires(given) {}

  std::string listen() override {
    wires.closed.insert(address);
    return address = "wire:" + std::to_string(++wires.addresses);
  }
  Result<std::unique_ptr<Link>> connect(const Topology&, const LinkGroup& group, Rank self,
                                        const std::function<bool()>&) override {
    return std::unique_ptr<Link>(std::make_unique<WireLink>(wires, group, self, passes));
  }

  Wires& wires;
  std::string address;
  std::function<bool()> passes;
  std::optional<RepeatableMean> mean;
  std::optional<ElasticAllReduce> sums;
  std::deque<Frame> up, down;
  bool is_alive = true, is_connected = false, is_missed = false, is_copying = false;
  bool is_cut_off = false, has_verdict = false;
  Round step = -1;
  FloatBuffer state, input;
  FloatBuffer residual, next_residual;  // as they have to be
};

class Story {
 public:
  Story(std::uint64_t seed, std::map<std::string, int>& seen)
      : rng_(seed, Purpose::test),
        seen_(seen),
        count_(2 + draw(kMostMortals - 1)),
        least_(1 + draw(count_)),
        immortal_(draw(count_)),
        floats_(draw(3) == 0 ? 1100 : 18),  // a ring sums short vectors in one exchange
        damages_(draw(Leader::kAttempts)),
        restarts_(draw(3)),
        cuts_(draw(3)),
        options_(draw_options()),
        compresses_(options_.text("compression.up") != "none"),
        layout_({{"values", {static_cast<std::int64_t>(floats_) - kMostMortals}, 0, 0, TensorRole::parameter},
                 {"who", {kMostMortals}, 0, 0, TensorRole::buffer}}),
        topology_(topologies().make(options_)) {
    for (int kill = draw(4); kill >= 0; --kill)
      kills_.emplace(kKindsOfFrame.at(static_cast<std::size_t>(draw(kKindsOfFrame.size()))),
                     draw(2 * count_));
    lives_.resize(static_cast<std::size_t>(count_));
    for (int id = 0; id < count_; ++id) {
      Life& life = begin_life(id);
      life.step = 0;
      life.state.assign(floats_, 0.0F);
      life.sums->hold({0, 0});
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
        perform(leader_->came(id));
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
    perform(leader_->lost(id));
  }

  Life& begin_life(int id) {
    lives_[static_cast<std::size_t>(id)] = std::make_unique<Life>(wires_);
    Life& life = at(id);
    life.passes = [this, id, &life] {
      if (!survives(id, life.is_copying ? "state segment" : "segment")) return false;
      if (damages_ == 0 || draw(40) > 0) return true;
      --damages_;
      ++seen_["damage"];
      return false;
    };
    if (compresses_) life.mean.emplace(options_, layout_, *topology_, id, count_);
    life.sums.emplace(
        *topology_, life,
        ElasticAllReduce::Callbacks{
            id, 2 * floats_ + 1000, [&life] { return life.state; },
            [&life](const membership::Answer& answer) { life.up.push_back(membership::encode(0, answer)); },
            [] { return true; }, life.mean ? std::vector{&*life.mean} : std::vector<RepeatableMean*>{}});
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
    leader_.emplace(static_cast<std::size_t>(least_), all);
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
    if (!std::exchange(at(id).is_missed, true)) return perform(leader_->lost(id));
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
    if (upwards) return perform(leader_->heard(membership::decode_answer(frame).value()));
    promise(life.sums->heard(frame).ok(), "an order is refused");
    const membership::Order order = membership::decode_order(frame).value();
    if (const auto* formed = std::get_if<membership::Membership>(&order)) life.is_copying = formed->copies;
    if (std::holds_alternative<membership::Verdict>(order)) life.has_verdict = true;
  }

  void perform(const Leader::Actions& actions) {
    for (const Leader::Action& action : actions) {
      const auto* send = std::get_if<Leader::Send>(&action);
      promise(send != nullptr, "the leader gives up a peer or the state");
      at(send->to).down.push_back(membership::encode(0, send->to, send->order));
    }
  }

  // Whole numbers, so that sums are exact. The last elements show who is in a sum.
  std::size_t place_of(int id) const { return layout_.parameter_count() + static_cast<std::size_t>(id); }
  float input_of(int id, Round step, std::size_t i) const {
    if (i >= place_of(0)) return i == place_of(id) ? 1.0F : 0.0F;
    return static_cast<float>((id + 1) * (step + static_cast<Round>(i % 17)));
  }

  // However often the step is repeated, a gathered input is compressed as if it were once.
  void start_step(int id) {
    Life& life = at(id);
    life.is_copying = false;
    life.input.resize(floats_);
    for (std::size_t i = 0; i < floats_; ++i) life.input[i] = input_of(id, life.step + 1, i);
    FloatBuffer& arriving = arriving_[{id, life.step + 1}] = life.input;
    if (!compresses_) return life.sums->start(ElasticAllReduce::Input::of(life.input));
    life.sums->start(ElasticAllReduce::Input::of(life.input, 1.0F, {life.step + 1}));
    const auto compressor = up_compressors().make(options_, layout_);
    life.residual.resize(compressor->state_floats(), 0.0F);
    life.next_residual = life.residual;
    const Compressed message = compressor->compress({nullptr, life.input}, life.next_residual, {}, rng_);
    promise(compressor->decompress(message, arriving).ok(), "an invalid message");
  }

  void work(int id) {
    Life& life = at(id);
    if (life.sums->is_at_rest()) start_step(id);
    ElasticAllReduce::Outcome outcome = life.sums->progress();
    if (!life.is_alive) return;
    if (const auto* counted = std::get_if<ElasticAllReduce::Counted>(&outcome)) {
      if (!std::exchange(life.has_verdict, false)) ++seen_["missed verdict"];
      apply(id, *counted);
    } else if (auto* adopted = std::get_if<ElasticAllReduce::Adopted>(&outcome)) {
      ++seen_[life.step < 0 ? "newcomer" : "left behind"];
      life.residual.clear();
      promise(adopted->step > life.step, "a survivor loses a step");
      life.step = adopted->step;
      life.state = std::move(adopted->state);
    } else {
      return;
    }
    promise(history_.try_emplace(life.step, life.state).first->second == life.state,
            "peers differ after step " + std::to_string(life.step));
  }

  void apply(int id, const ElasticAllReduce::Counted& counted) {
    const std::span<const float> sum = counted.sums.front();
    Life& life = at(id);
    ++life.step;
    life.residual = life.next_residual;
    std::vector<int> set;
    for (int other = 0; other < count_; ++other) {
      if (sum[place_of(other)] != 0) set.push_back(other);
    }
    promise(std::ssize(set) >= least_ && std::ranges::count(set, id) == 1, "a sum of the wrong peers");
    promise(std::ssize(set) == counted.members, "a wrong number of members");
    if (std::ssize(set) < count_) ++seen_["smaller sum"];
    const std::string& form = options_.text("compression.all_reduce");
    if (compresses_) ++seen_[form];
    FloatBuffer expected(floats_, 0.0F);
    for (const int other : set) {
      const FloatBuffer& arriving = arriving_.at({other, life.step});
      for (std::size_t i = 0; i < floats_; ++i) expected[i] += arriving[i];
    }
    const auto members = static_cast<float>(set.size());
    for (std::size_t i = 0; i < floats_; ++i) {
      const bool is_known = form != "reduce_scatter" || i >= place_of(0);
      const bool fits =
          compresses_ ? std::abs(sum[i] * members - expected[i]) < 1e-3F : sum[i] == expected[i];
      if (is_known && !fits) promise(false, "not the sum of one set");
      life.state[i] += sum[i];
    }
    life.state.push_back(members);  // a state of any length
  }

  Rng rng_;
  std::map<std::string, int>& seen_;
  const int count_, least_, immortal_;
  const std::size_t floats_;
  int damages_, restarts_, cuts_;
  const Options options_;
  const bool compresses_;
  const ParameterLayout layout_;
  const std::unique_ptr<Topology> topology_;
  std::map<std::pair<int, Round>, FloatBuffer> arriving_;  // each peer's input, as the others get it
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
