#include "server/terms/method_choice.h"

#include <algorithm>
#include <array>
#include <format>
#include <stdexcept>

#include "core/error.h"

namespace gossamer {
namespace {

// The floor on `delivered` (the share of an update that compression keeps), so that costs stay finite.
constexpr double kLeastDelivered = 1e-6;

// The most that a method may cost, relative to the best, to get a second and a third trial.
constexpr std::array kRetryCostRatios{1.3, 1.15};
constexpr std::size_t kMostRounds = MethodChoice::kMost * (1 + kRetryCostRatios.size());  // per method

// The chosen method is dropped if it costs this factor more than the cheapest. It becomes final once its
// slowdown grows by less than this factor per window of rounds.
constexpr double kCostTolerance = 1.02;

struct SavedChoice {
  std::array<MethodChoice::Estimate, MethodChoice::kMost> estimates;
  std::array<std::array<Seconds, kMostRounds>, MethodChoice::kMost> rounds;
  std::array<std::uint8_t, MethodChoice::kMost> lengths, runs;
  double delivered, sum, before;
  std::uint64_t method, lap, done, seen;
  std::uint32_t has_delivered, watched, settled, first;
};

Seconds median(std::vector<Seconds> rounds) {
  const auto middle = rounds.begin() + std::ssize(rounds) / 2;
  std::ranges::nth_element(rounds, middle);
  return *middle;
}

std::string format_three_digits(double value) { return std::format("{:.3g}", value); }

}  // namespace

MethodChoice::MethodChoice(Settings settings)
    : settings_(settings),
      method_(settings.methods - 1),
      rounds_(settings.methods),
      estimates_(settings.methods),
      is_in_lap_(settings.methods, true) {
  if (settings.methods < 1 || settings.methods > kMost || settings.rounds < 1 ||
      settings.rounds > static_cast<std::int64_t>(kMost))
    throw std::logic_error("method choice: too many methods or rounds");
}

void MethodChoice::observe(std::optional<double> delivered, Seconds duration) {
  if (settled_) return;
  if (std::exchange(first_, false)) return;
  if (watched_) return watch_for_change(delivered);
  rounds_[method_].push_back(duration);
  // Keep only the trial's last value: the residual grows from round to round, so early ones are too hopeful.
  if (delivered) delivered_ = delivered;
  if (++rounds_done_ == settings_.rounds) end_trial();
}

double MethodChoice::slowdown_at(double delivered) const noexcept {
  return 1 + settings_.drag * (1 / std::max(delivered, kLeastDelivered) - 1);
}

std::size_t MethodChoice::cheapest_method() const noexcept {
  std::size_t best = 0;
  for (std::size_t m = estimates_.size(); m-- > 0;) {
    if (estimates_[m].tried && (!estimates_[best].tried || estimates_[m].cost() <= estimates_[best].cost()))
      best = m;
  }
  return best;
}

void MethodChoice::end_trial() {
  Estimate& here = estimates_[method_];
  here.seconds = median(rounds_[method_]);
  if (delivered_) {
    here.tried = true;
    here.slowdown = std::max(here.slowdown, slowdown_at(*delivered_));
  }
  rounds_done_ = 0;
  delivered_.reset();
  const bool hopeless = lap_ == 0 && here.tried && here.seconds > estimates_[cheapest_method()].cost();
  while (!hopeless && method_ > 0) {
    if (is_in_lap_[--method_]) return;
  }
  end_lap();
}

void MethodChoice::end_lap() {
  method_ = cheapest_method();
  watched_ = lap_ == kRetryCostRatios.size();
  if (watched_) return;
  const double limit = kRetryCostRatios[lap_++] * estimates_[method_].cost();
  for (std::size_t m = 0; m < estimates_.size(); ++m)
    is_in_lap_[m] = estimates_[m].tried && estimates_[m].cost() <= limit &&
                    rounds_[m].size() + static_cast<std::size_t>(settings_.rounds) <= kMostRounds;
  watched_ = std::ranges::count(is_in_lap_, true) < 2;
  for (std::size_t m = 0; m < estimates_.size() && !watched_; ++m) {
    if (is_in_lap_[m]) method_ = m;  // start with the method that sends least
  }
}

void MethodChoice::watch_for_change(std::optional<double> delivered) {
  Estimate& here = estimates_[method_];
  if (delivered) {
    slowdown_sum_ += slowdown_at(*delivered);
    ++slowdown_count_;
  }
  if (++rounds_done_ < settings_.rounds) return;
  // Raise the method's slowdown to this window's mean. Its trial was too hopeful, since a residual takes many
  // rounds to build up, and starts afresh after other methods have sent it.
  const double now =
      slowdown_count_ > 0 ? slowdown_sum_ / static_cast<double>(slowdown_count_) : here.slowdown;
  here.slowdown = std::max(here.slowdown, now);
  const bool grows = previous_slowdown_ == 0 || now > kCostTolerance * previous_slowdown_;
  previous_slowdown_ = now;
  slowdown_sum_ = 0;
  rounds_done_ = slowdown_count_ = 0;
  if (resume_first_lap()) return;
  if (here.cost() > kCostTolerance * estimates_[cheapest_method()].cost()) {
    method_ = cheapest_method();
    previous_slowdown_ = 0;
  } else {
    settled_ = !grows;
  }
}

bool MethodChoice::resume_first_lap() noexcept {
  std::size_t last = 0;
  while (last < method_ && rounds_[last].empty()) ++last;
  if (last == 0 || estimates_[last].seconds > estimates_[cheapest_method()].cost()) return false;
  method_ = last - 1;
  std::fill_n(is_in_lap_.begin(), last, true);
  previous_slowdown_ = 0;
  lap_ = 0;
  watched_ = false;
  return true;
}

std::string MethodChoice::describe(const std::vector<std::string>& names) const {
  std::string text = names.at(method_) + " (seconds a round, times rounds:";
  for (std::size_t m = estimates_.size(); m-- > 0;) {
    if (!estimates_[m].tried) continue;
    text += (text.ends_with(':') ? " " : ", ") + names[m] + ' ' + format_three_digits(estimates_[m].seconds) +
            " x " + format_three_digits(estimates_[m].slowdown);
  }
  return text + ')';
}

void MethodChoice::save(CheckpointWriter& writer) const {
  SavedChoice saved{};
  std::ranges::copy(estimates_, saved.estimates.begin());
  for (std::size_t m = 0; m < rounds_.size(); ++m) {
    std::ranges::copy(rounds_[m], saved.rounds[m].begin());
    saved.lengths[m] = static_cast<std::uint8_t>(rounds_[m].size());
    saved.runs[m] = is_in_lap_[m] ? 1 : 0;
  }
  saved.delivered = delivered_.value_or(0);
  saved.has_delivered = delivered_ ? 1 : 0;
  saved.method = method_;
  saved.lap = lap_;
  saved.done = static_cast<std::uint64_t>(rounds_done_);
  saved.sum = slowdown_sum_;
  saved.before = previous_slowdown_;
  saved.seen = static_cast<std::uint64_t>(slowdown_count_);
  saved.watched = watched_ ? 1 : 0;
  saved.settled = settled_ ? 1 : 0;
  saved.first = first_ ? 1 : 0;
  writer.add_pod("method choice", saved);
}

void MethodChoice::restore(const CheckpointReader& reader) {
  if (!reader.has("method choice")) return;  // the run has had another compressor
  const auto saved = reader.pod<SavedChoice>("method choice");
  const bool long_rounds = std::ranges::any_of(saved.lengths, [](auto n) { return n > kMostRounds; });
  if (saved.method >= settings_.methods || saved.lap > kRetryCostRatios.size() || long_rounds ||
      saved.done >= static_cast<std::uint64_t>(settings_.rounds) || saved.seen > saved.done)
    throw FileError("checkpoint: a choice of method in it does not fit the configuration");
  std::copy_n(saved.estimates.begin(), estimates_.size(), estimates_.begin());
  for (std::size_t m = 0; m < rounds_.size(); ++m) {
    rounds_[m].assign(saved.rounds[m].begin(), saved.rounds[m].begin() + saved.lengths[m]);
    is_in_lap_[m] = saved.runs[m] != 0;
  }
  delivered_.reset();
  if (saved.has_delivered != 0) delivered_ = saved.delivered;
  method_ = saved.method;
  lap_ = saved.lap;
  rounds_done_ = static_cast<std::int64_t>(saved.done);
  slowdown_sum_ = saved.sum;
  previous_slowdown_ = saved.before;
  slowdown_count_ = static_cast<std::int64_t>(saved.seen);
  watched_ = saved.watched != 0;
  settled_ = saved.settled != 0;
  first_ = saved.first != 0;
}

}  // namespace gossamer
