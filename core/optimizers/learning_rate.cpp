#include "core/optimizers/learning_rate.h"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <string>
#include <utility>

namespace gossamer {
namespace {

using Curve = std::function<double(double)>;

const char* const kSchedule = "client.lr_schedule";
const char* const kCosineRounds = "client.lr_schedule.cosine.rounds";
const char* const kLaterCosineRounds = "client.lr_schedule.cosine.later_rounds";

Curve schedule_curve(const Options& options) {
  const std::string& name = options.text(kSchedule);
  if (name == "step") {
    const auto every = static_cast<double>(options.integer("client.lr_schedule.step.rounds"));
    const double factor = options.real("client.lr_schedule.step.factor");
    return [=](double rounds) { return std::pow(factor, std::floor(rounds / every)); };
  }
  if (name == "cosine") {
    const auto all = static_cast<double>(std::max<std::int64_t>(options.integer(kCosineRounds), 1));
    const double last = options.real("client.lr_schedule.cosine.final");
    const auto longer = static_cast<double>(options.integer(kLaterCosineRounds));
    return [=](double rounds) {
      const double length = rounds < all ? all : std::max(all, longer);
      const double done = std::min(rounds, length) / length;
      return last + (1 - last) * (1 + std::cos(std::numbers::pi * done)) / 2;
    };
  }
  if (name == "exponential") {
    const double factor = options.real("client.lr_schedule.exponential.factor");
    return [=](double rounds) { return std::pow(factor, rounds); };
  }
  if (name == "inverse_sqrt") {
    const auto begin = static_cast<double>(options.integer("client.warmup_rounds") + 1);
    return [=](double rounds) { return std::sqrt(begin / (begin + rounds)); };
  }
  return {};
}

}  // namespace

LearningRate::LearningRate(const Options& options)
    : rate_(options.real("client.lr")),
      warmup_(options.integer("client.warmup_rounds")),
      curve_(schedule_curve(options)) {}

double LearningRate::at(Round round) const {
  if (is_constant()) return rate_;
  const auto rounds = static_cast<double>(std::max<Round>(round, 1));
  const auto warmup = static_cast<double>(warmup_);
  if (rounds <= warmup) return rate_ * rounds / (warmup + 1);
  // A rate of 0 would waste a round, and SCAFFOLD divides by the rate.
  constexpr double kLeast = 1e-12;
  return curve_ ? rate_ * std::max(curve_(rounds - warmup - 1), kLeast) : rate_;
}

void add_learning_rate_options(OptionSchema& schema) {
  schema.add(
      text_option(kSchedule, "constant",
                  "how client.lr changes over the rounds that run.rounds counts (with sync.mode = async or "
                  "buffered the model's versions, in a tree the root's rounds); inverse_sqrt: as 1 / "
                  "sqrt(round)")
          .one_of({"constant", "step", "cosine", "exponential", "inverse_sqrt"})
          .newer()
          .in(Mode::training));
  schema.add(
      integer_option("client.warmup_rounds", 0,
                     "first rounds, in which the learning rate rises to client.lr in equal steps (with 2: "
                     "1/3 and 2/3 of it); the schedule begins after them")
          .at_least(0)
          .newer()
          .in(Mode::training));
  const auto add = [&](const char* method, OptionSpec spec) {
    spec.choosers = {kSchedule};
    spec.method = method;
    schema.add(std::move(spec).newer());
  };
  add("step", integer_option("client.lr_schedule.step.rounds", 30, "rounds between steps").at_least(1));
  add("step", real_option("client.lr_schedule.step.factor", 0.1, "factor of each step").above(0).at_most(1));
  add("cosine",
      integer_option(kCosineRounds, 0,
                     "rounds after which the learning rate is at its lowest, where it stays; 0: those "
                     "that run.rounds leaves after the warm-up")
          .at_least(0));
  add("cosine", integer_option(kLaterCosineRounds, 0,
                               "set by Gossamer: the length of the cosine after this one's end, if a run "
                               "that cannot change its course has got more rounds")
                    .at_least(0)
                    .local()
                    .shared());
  add("cosine",
      real_option("client.lr_schedule.cosine.final", 0, "the lowest learning rate, as a share of client.lr")
          .at_least(0)
          .at_most(1));
  add("exponential",
      real_option("client.lr_schedule.exponential.factor", 0.99, "factor per round").above(0).at_most(1));
}

}  // namespace gossamer
