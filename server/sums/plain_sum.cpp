// Floating-point sums depend on their order, so updates are added in client order whatever the order of
// arrival: each waits until those before it have been added, or until the sum is closed.
#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "core/optimizers/learning_rate.h"
#include "core/text/text.h"
#include "server/guards/outlier_guard.h"
#include "server/sums/round_sum.h"

namespace gossamer {
namespace {

class PlainSum final : public RoundSum {
 public:
  PlainSum(const Options& options, bool has_backups)
      : has_backups_(has_backups),
        refuses_outliers_(options.text("server.outliers") == "refuse"),
        examples_per_step_(examples_per_step(options)) {
    if (const double factor = outlier_factor(options); factor > 0) guard_.emplace(factor);
    if (options.schema().find("client.lr_schedule") != nullptr && options.text("client.optimizer") == "sgd")
      rates_.emplace(options);
  }

  void open(RoundView& view, std::int64_t, Listener& listener) override {
    view_ = &view;
    listener_ = &listener;
    held_.clear();
    next_in_cohort_ = 0;
    if (guard_) guard_->begin(view.cohort.size());
  }

  ModelStream::Broadcast requests(const WorkTerms& terms, std::set<ClientId>&) override {
    has_equal_steps_ = examples_per_step_ == 0 || terms.steps > 0;
    if (rates_) sgd_rate_ = rates_->at(terms.model_round > 0 ? terms.model_round : view_->round);
    return view_->server.broadcast(view_->round);
  }

  bool add(CompressedUpdate update) override {
    HeldUpdate& held = held_[update.info.client];
    held.update = std::move(update);
    if (guard_ && guard_->compares()) {
      // An unreadable update is refused later, in its turn.
      held.norm = view_->server.norm_of(held.update).value_or(0);
      guard_->note(held.norm, local_steps_of(held.update.info));
    }
    // With backup workers, hold all updates until close(): it is not known yet which clients will count.
    while (!has_backups_ && can_add_next_held_update()) add_next_held_update();
    return true;
  }

  void close() override {
    while (!held_.empty()) add_next_held_update();
  }

 private:
  struct HeldUpdate {
    CompressedUpdate update;
    double norm = 0;  // computed only if the guard compares norms
  };

  bool can_add_next_held_update() {
    if (held_.empty() || held_.begin()->first != view_->cohort[next_in_cohort_]) return false;
    // Whether the update is an outlier may be known only once all have arrived.
    return !guard_ || guard_->is_safe(held_.begin()->second.norm);
  }

  void add_next_held_update() {
    const HeldUpdate held = std::move(held_.extract(held_.begin()).mapped());
    ++next_in_cohort_;
    if (const auto reason = add_to_server(held)) {
      listener_->note_refused(held.update.info, *reason);
    } else {
      listener_->note_added(held.update);
    }
  }

  // Adds an update to the server, or returns why it does not count.
  std::optional<std::string> add_to_server(const HeldUpdate& held) {
    if (auto reason = listener_->objection_to(held.update)) return reason;
    if (auto reason = guard_against_outlier(held)) return reason;
    if (const auto received = view_->server.receive(held.update); !received) return received.fault().reason;
    return std::nullopt;
  }

  // Has an outlier shortened, or returns why it is refused.
  std::optional<std::string> guard_against_outlier(const HeldUpdate& held) {
    if (!guard_ || !guard_->is_outlier(held.norm)) return std::nullopt;
    const double allowance = guard_->allowance(local_steps_of(held.update.info));
    if (!guard_->is_outlier(held.norm / allowance)) return std::nullopt;
    std::string reason = "its norm is " + shortest(held.norm) + ", the median of its round " +
                         shortest(guard_->median()) + " (server.outlier_factor)";
    if (refuses_outliers_ || !std::isfinite(held.norm)) return reason;
    // Clients that the model already fits send next to nothing, and at their pace a site with a new class
    // would need thousands of rounds. So one step of SGD by a gradient of norm 1 is always usual.
    const double usual = std::max(allowance * guard_->median(), sgd_rate_);
    if (usual >= held.norm) return std::nullopt;
    view_->server.shorten(held.update.info.client, usual / held.norm);
    listener_->note_shortened(held.update.info, reason);
    return std::nullopt;
  }

  double local_steps_of(const UpdateInfo& info) const {
    if (has_equal_steps_) return 1;
    return std::ceil(static_cast<double>(info.samples) / static_cast<double>(examples_per_step_));
  }

  const bool has_backups_, refuses_outliers_;
  const std::int64_t examples_per_step_;
  std::optional<OutlierGuard> guard_;
  std::optional<LearningRate> rates_;  // set if clients use SGD

  // The state of the open round.
  RoundView* view_ = nullptr;
  Listener* listener_ = nullptr;
  bool has_equal_steps_ = true;
  double sgd_rate_ = 0;
  std::map<ClientId, HeldUpdate> held_;
  std::size_t next_in_cohort_ = 0;  // an index into the cohort; all earlier clients' updates have been added
};

}  // namespace

std::unique_ptr<RoundSum> make_plain_sum(const Options& options, bool has_backups) {
  return std::make_unique<PlainSum>(options, has_backups);
}

}  // namespace gossamer
