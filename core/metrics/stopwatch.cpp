#include "core/metrics/stopwatch.h"

#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"

namespace gossamer {
// Reports no times if they could reveal the number of examples, or include the server's (split learning).
Stopwatch::Stopwatch(const Options& options)
    : reports_(!is_private_run(options) && !has_secure_aggregation(options) && !is_split_learning(options)),
      compresses_(has_update_compressor(options) ||
                  setting_text_or(options, "compression.down", "none") != "none") {}

Activity Stopwatch::switch_to(Activity activity) {
  const Clock::time_point now = Clock::now();
  spent_.*activity_ += std::chrono::duration<double>(now - std::exchange(since_, now)).count();
  return std::exchange(activity_, activity);
}

void Stopwatch::add_time_note(Notes& notes) {
  switch_to(activity_);
  const TimeSpent spent = std::exchange(spent_, {});
  // Without a compressor, report no compression time: the encoding then counts as exchange time.
  if (reports_) notes.set(TimeNote{spent.train_s, compresses_ ? spent.compress_s : 0, spent.evaluate_s});
}

}  // namespace gossamer
