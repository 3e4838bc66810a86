#include <utility>

#include "privacy/sum_wire.h"
#include "privacy/summed_answers.h"
#include "privacy/summed_notes.h"
#include "server/server.h"
#include "server/sums/sum_series.h"

namespace gossamer {
namespace {

std::string task_in_words(std::int64_t task) {
  if (task == WorkTerms::kMeasure) return "the features";
  return task == WorkTerms::kEvaluate ? "the evaluation" : "a trial point";
}

class SummedPhase final : public RoundPhase {
 public:
  SummedPhase(std::unique_ptr<RoundPhase> phase, SumSeries& series)
      : phase_(std::move(phase)), series_(series) {}

  Moment moment() const override { return phase_->moment(); }

  Poll ask(RoundView& view) override {
    if (!exchange_ && !begin(view)) return {};
    if (!exchange_) return empty_poll();
    if (exchange_->has_poll()) return series_.with_number_and_deadline(exchange_->next_poll());
    const Compressed& content = poll_.questions.front().content;
    const SumRequest request{content.payload, exchange_->expect_masked_vectors(digest_)};
    return series_.with_number_and_deadline(
        {poll_.task, {Question{{content.elements, request.encode()}, exchange_->clients()}}});
  }

  Verdict close(const Answers& answers, RoundView& view) override {
    if (!exchange_) return give_up(refusal_, view);
    if (exchange_->has_poll()) {
      exchange_->close(answers, view.actions);
    } else {
      for (const auto& [client, answer] : answers) {
        if (auto reason = exchange_->add_masked_vector(answer))
          view.actions.emplace_back(Refuse{client, view.round, std::move(*reason)});
      }
      exchange_->close_vectors(poll_.needs_all ? cohort_size_ : 0);
    }
    if (exchange_->stage() < SumExchange::Stage::done) return Verdict::again;

    const std::unique_ptr<SumExchange> ended = std::move(exchange_);
    is_spent_ = ended->has_spent_digest();
    if (is_spent_) series_.digests().add(digest_);
    if (ended->stage() == SumExchange::Stage::given_up) return give_up(ended->failure(), view);
    const SummedAnswers summed(poll_.task, poll_.width);
    auto pooled = summed.decode_sum(ended->sum().totals);
    if (!pooled) return give_up(pooled.fault().reason, view);
    if (summed.omits_named_metrics(ended->sum().totals)) view.add_note(kLostNamedMetrics);
    const Verdict verdict = phase_->close_sum({ended->clients(), std::move(pooled).value()}, view);
    forward_brief();
    return verdict;
  }

  void open_round() override {
    phase_->open_round();
    forward_brief();
  }
  void observe_sum(const AnswerSum& sum) override { phase_->observe_sum(sum); }
  std::optional<Brief> brief() const override { return phase_->brief(); }
  std::optional<std::string> ends_run() const override { return phase_->ends_run(); }
  void save(CheckpointWriter& writer) const override { phase_->save(writer); }
  void restore(const CheckpointReader& reader) override { phase_->restore(reader); }

 private:
  // Starts a secure sum for the wrapped phase's next poll. Returns false if the phase is over.
  bool begin(RoundView& view) {
    poll_ = phase_->ask(view);
    if (poll_.questions.empty()) return false;
    Question& question = poll_.questions.front();
    const WorkTerms terms{poll_.task};
    if (question.point) {
      digest_ = series_.digests().add_unused_digest(question.point, series_.salt(), [&](const auto& point) {
        question.content = view.server.encode(point);
        return series_.digest_of(terms, question.content);
      });
    } else {
      digest_ = series_.digest_of(terms, question.content);
      if (series_.digests().has(digest_)) return false;  // the question was answered before
    }
    is_spent_ = false;
    std::vector<ClientId> cohort = question.clients ? *question.clients : view.present();
    cohort_size_ = cohort.size();
    auto context = series_.next_sum_terms(std::move(cohort), SummedAnswers(poll_.task, poll_.width).shape());
    if (context) {
      exchange_ = series_.begin_exchange(std::move(context).value());
    } else {
      refusal_ = context.fault().reason;
    }
    return true;
  }

  void forward_brief() {
    if (const auto brief = phase_->brief()) series_.use_scale(brief->content.payload);
  }

  Verdict give_up(const std::string& reason, RoundView& view) {
    record_abandoned_sum(view, task_in_words(poll_.task), reason);
    return phase_->handle_failed_sum(is_spent_, view);
  }

  const std::unique_ptr<RoundPhase> phase_;
  SumSeries& series_;

  // The state of the open sum.
  Poll poll_;
  std::size_t cohort_size_ = 0;
  secure_sum::Digest digest_{};
  bool is_spent_ = false;
  std::unique_ptr<SumExchange> exchange_;
  std::string refusal_;  // why the exchange could not begin
};

}  // namespace

std::unique_ptr<RoundPhase> make_summed_phase(std::unique_ptr<RoundPhase> phase, SumSeries& series) {
  return std::make_unique<SummedPhase>(std::move(phase), series);
}

}  // namespace gossamer
