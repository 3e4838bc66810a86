#include "cli/run/overfitting.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <vector>

#include "core/error.h"
#include "core/logging.h"
#include "core/metrics.h"

namespace gossamer {
namespace {

std::string from_and_to(double first, double last) {
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "from %.3g to %.3g", first, last);
  return text.data();
}

}  // namespace

void warn_of_overfitting(const Options& options, const RunFolder& folder, bool has_images) {
  std::vector<RoundMetrics> rounds;
  try {
    rounds = read_metrics(folder.metrics());
  } catch (const FileError&) {
    return;  // the curve's warning has named the fault
  }
  std::erase_if(rounds, [](const RoundMetrics& round) {
    return !std::isfinite(round.test_loss.value_or(NAN)) || !std::isfinite(round.train_loss);
  });
  if (rounds.empty()) return;
  const RoundMetrics &best = *std::ranges::min_element(rounds, {}, &RoundMetrics::test_loss),
                     &last = rounds.back();
  const double least = best.test_loss.value_or(0), now = last.test_loss.value_or(0);
  // A small loss doubles by one more wrong example.
  if (now < 1.5 * least || now < least + 0.1 || last.train_loss > 0.5 * best.train_loss) return;
  log_warning("the model has overfitted: since round " + std::to_string(best.round) + " the test loss rose " +
              from_and_to(least, now) + ", while the training loss fell " +
              from_and_to(best.train_loss, last.train_loss) + "; " +
              (options.text("run.metric") == "loss"
                   ? "use best_model.safetensors"
                   : "run.metric = loss keeps that round as the best model") +
              ", and more examples" + (has_images ? ", client.random_crop, client.random_flip" : "") +
              " or client.weight_decay may help");
}

}  // namespace gossamer
