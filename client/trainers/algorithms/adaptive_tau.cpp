// Wang, Tuor, Salonidis, Leung, Makaya, He, Chan: "Adaptive federated learning in resource constrained edge
// computing systems", JSAC 2019. Every client makes as many plain steps as the server says with the model,
// and reports what the server's control loop (server/terms/adaptive_tau.h) chooses the next number by: loss
// and gradient at the model that was sent, and how much they differ from those where the client ended its
// last round, all on the batch that its first step then takes (the paper's stochastic form).
#include <algorithm>
#include <chrono>
#include <cmath>
#include <limits>

#include "client/trainers/foreign_state.h"
#include "client/trainers/local_work.h"
#include "client/trainers/methods.h"
#include "core/vectors.h"
#include "core/notes/tau_report.h"

namespace gossamer {
namespace {

double norm_of_difference(std::span<const float> a, std::span<const float> b) {
  double sum = 0;
  for (std::size_t i = 0; i < a.size(); ++i) {
    const double difference = static_cast<double>(a[i]) - static_cast<double>(b[i]);
    sum += difference * difference;
  }
  return std::sqrt(sum);
}

class AdaptiveTauTrainer final : public LocalTrainer {
 public:
  AdaptiveTauTrainer(const Options& options, std::unique_ptr<Model> model)
      : work_(options, std::move(model)) {
    const std::size_t trained = work_.model().layout()->parameter_count();
    here_.resize(trained);
    there_.resize(trained);
  }

  Update train(std::span<const float> global, const TrainTask& task) override {
    TrainingState& state = *task.state;
    const std::size_t trained = here_.size();
    TauReport report;
    const auto guard = work_.begin_at(global, task);
    const std::int64_t steps = work_.steps();
    if (steps > 0) {
      report.loss = static_cast<double>(work_.look(here_));
      add_to_sketch(here_, 0, report.gradient);
    }
    if (steps > 0 && state.contains(Kept::model)) {
      const std::span<const float> last = kept_vector(state, Kept::model, global.size(), task.client);
      work_.workspace().put(last, work_.weights());
      const auto loss = static_cast<double>(work_.look(there_));
      const double distance = norm_of_difference(last.first(trained), global.first(trained));
      if (distance > 0) {
        report.rho = std::abs(loss - report.loss) / distance;
        report.beta = norm_of_difference(there_, here_) / distance;
      }
    }
    work_.workspace().put(global, work_.weights());
    const auto start = std::chrono::steady_clock::now();
    for (std::int64_t left = steps; left > 0; --left) work_.step();
    const std::span<const float> weights = work_.end();  // waits for a GPU
    const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - start;
    report.step_s = steps > 0 ? elapsed.count() / static_cast<double>(steps) : 0;

    Update update = work_.end_with_difference(global);
    if (!is_finite(report, update)) {
      // Said so that the server can tell it from an attack: nothing to add, and a loss beyond all bounds.
      const double step_s = report.step_s;
      report = {};
      report.loss = std::numeric_limits<double>::max();
      report.step_s = step_s;
      std::ranges::fill(update.values, 0.0F);
      update.info.train_loss = 0;
      state.erase(Kept::model);
    } else {
      state[Kept::model].assign(weights.begin(), weights.end());
    }
    update.info.notes.set(report);
    return update;
  }

 private:
  static bool is_finite(const TauReport& report, const Update& update) {
    const bool numbers = std::isfinite(report.loss) && std::isfinite(report.rho) &&
                         std::isfinite(report.beta) && std::isfinite(update.info.train_loss);
    return numbers && std::ranges::all_of(report.gradient, [](double x) { return std::isfinite(x); }) &&
           std::ranges::all_of(update.values, [](float x) { return std::isfinite(x); });
  }

  LocalWork work_;
  FloatBuffer here_, there_;  // gradients
};

}  // namespace

std::unique_ptr<Algorithm> make_adaptive_tau(const Options&) { return make_algorithm<AdaptiveTauTrainer>("adaptive_tau"); }

}  // namespace gossamer
