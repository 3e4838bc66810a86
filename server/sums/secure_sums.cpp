#include "server/sums/secure_sums.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "compression/pruning/packing.h"
#include "core/cohort/cohort_size.h"
#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/settings/line_search.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "privacy/privacy_plan.h"
#include "privacy/secure_sum/messages.h"
#include "privacy/secure_sum/two_servers.h"
#include "privacy/sum_wire.h"
#include "privacy/summed_answers.h"

namespace gossamer {
namespace {

// The checkpoint section with each tensor's bound. Older checkpoints have one bound for all parameters in
// "sum bounds", which is ignored: their next sum measures the bounds anew.
constexpr const char* kBoundsSection = "tensor bounds";

std::string describe_tensor_error(const MeanUpdate::WorstTensorError& miss, std::uint32_t bits) {
  if (miss.is_left_out)
    return "the secure mean of " + miss.tensor +
           " is 100% off: its updates are beyond the range of this sum, so it stays as it is in this round";
  const double percent = std::round(1000 * miss.error) / 10;
  return "the secure mean of " + miss.tensor + " is about " + shortest(percent) + "% off the plain one" +
         (bits < 32 ? "; more privacy.sum_bits lower that" : "");
}

// Padding may double the values of a sum, and a gradient has three totals per value.
void check_sum_size(const Options& options, const ParameterLayout& layout) {
  check_model_size(layout.size(), kMostModelValues / (has_line_search(options) ? 4 : 2),
                   " with privacy.secure_aggregation");
}

Verdict give_up_updates(RoundView& view, const std::string& reason) {
  record_abandoned_sum(view, "the updates", reason);
  return Verdict::give_up;
}

}  // namespace

// The phase that runs the polls of the updates' secure sum at one Moment.
class SecureSums::Steps final : public RoundPhase {
 public:
  Steps(SecureSums& sums, Moment moment) : sums_(sums), moment_(moment) {}

  Moment moment() const override { return moment_; }
  Poll ask(RoundView& view) override { return sums_.next_poll(moment_, view); }
  Verdict close(const Answers& answers, RoundView& view) override { return sums_.close_poll(answers, view); }
  bool needs_current_members() const override { return true; }

 private:
  SecureSums& sums_;
  const Moment moment_;
};

SecureSums::SecureSums(const Options& options, const ParameterLayout& layout)
    : series_(options, layout),
      options_(options),
      form_(make_summed_form(options, layout)),
      encoding_(make_round_encoding(options, form_->layout())),
      notes_(options),
      with_names_(has_own_loop(options)),
      has_noise_(privacy_plan(options).placement == Placement::distributed &&
                 privacy_plan(options).noise_multiplier > 0),
      gradient_(has_line_search(options) ? layout.size() : 0),
      cohort_size_(cohort_size(options)) {}

RoundPhases SecureSums::around(RoundPhases phases) {
  for (auto& phase : phases) phase = make_summed_phase(std::move(phase), series_);
  // This must be the last prepare phase: a client takes part in one sum at a time.
  phases.push_back(std::make_unique<Steps>(*this, Moment::prepare));
  phases.push_back(std::make_unique<Steps>(*this, Moment::unmask));
  return phases;
}

void SecureSums::open(RoundView& view, std::int64_t fewest, Listener& listener) {
  if (view.server.packing() != packing_) {
    packing_ = view.server.packing();
    form_ = make_summed_form(options_, *packing_->layout());
    encoding_ = make_round_encoding(options_, form_->layout());
  }
  if (bounds_.size() != encoding_->usual_bounds().size()) bounds_.clear();
  series_.open_round(view.round);
  view.metrics.sums_given_up = 0;
  view_ = &view;
  listener_ = &listener;
  fewest_ = fewest;
  exchange_.reset();
  early_verdict_.reset();
}

Poll SecureSums::next_poll(Moment moment, RoundView& view) {
  if (!exchange_) begin_sum(view);
  if (moment == Moment::unmask && exchange_->stage() == SumExchange::Stage::vectors)
    exchange_->close_vectors(static_cast<std::size_t>(fewest_));
  if (!exchange_ || exchange_->stage() == SumExchange::Stage::given_up) return empty_poll();
  return exchange_->has_poll() ? series_.with_number_and_deadline(exchange_->next_poll()) : Poll{};
}

Verdict SecureSums::close_poll(const Answers& answers, RoundView& view) {
  if (early_verdict_) return *early_verdict_;
  if (exchange_->has_poll()) exchange_->close(answers, view.actions);
  view.cohort = exchange_->clients();
  if (exchange_->stage() < SumExchange::Stage::done) return Verdict::again;
  if (exchange_->stage() == SumExchange::Stage::done)
    return gradient_ > 0 ? read_gradient(view) : read_mean(view);
  if (view.round != 1 || !exchange_->was_refused_as_repeat())
    return give_up_updates(view, exchange_->failure());
  view.note = std::string("this run has been started before, and nobody unmasks a round twice; ") +
              (options_.flag("run.resume") ? "its folder has nothing to go on from, so "
                                           : "continue it with run.resume, or ") +
              "repeat it with another run.seed or with empty state folders (client.state_dir, second server)";
  return Verdict::fail;
}

void SecureSums::begin_sum(RoundView& view) {
  auto terms = context_for(view.cohort, view.round);
  if (terms) {
    exchange_ = series_.begin_exchange(std::move(terms).value());
    return;
  }
  // A cohort may be too small by chance. If no cohort could be large enough, fail instead of wasting rounds.
  std::vector<ClientId> present = view.present();
  const std::size_t here = present.size();
  present.resize(std::min(here, static_cast<std::size_t>(cohort_size_)));
  if (const auto usual = context_for(std::move(present), view.round); !usual) {
    view.note = "no secure aggregation is possible with the " + std::to_string(here) +
                " connected clients: " + usual.fault().reason;
    early_verdict_ = Verdict::fail;
    return;
  }
  early_verdict_ = give_up_updates(view, terms.fault().reason);
}

Result<secure_sum::Context> SecureSums::context_for(std::vector<ClientId> cohort, Round round) {
  if (gradient_ > 0)
    return series_.next_sum_terms(std::move(cohort), SummedAnswers(WorkTerms::kTrial, gradient_).shape());
  const secure_sum::Settings& settings = series_.settings();
  const auto size = static_cast<std::uint32_t>(cohort.size());
  sum_ = {round, size, settings.most_colluding_among(size), settings.most_lost_among(size), bounds_};
  sum_.lost = encoding_->tolerated_losses(sum_);
  secure_sum::Shape shape = encoding_->shape(bounds_);
  shape.totals += static_cast<std::uint32_t>(notes_.size(with_names_));
  auto terms = series_.next_sum_terms(std::move(cohort), shape, sum_.lost);
  if (!terms) return terms;
  sum_.colluding = terms.value().terms().colluding;
  sum_.lost = terms.value().terms().lost;
  if (auto fault = encoding_->refuse(sum_)) return *fault;
  return terms;
}

ModelStream::Broadcast SecureSums::requests(const WorkTerms& terms, std::set<ClientId>& holders) {
  Server& server = view_->server;
  std::vector<std::byte> encoding = gradient_ > 0 ? std::vector<std::byte>() : encoding_->settings(bounds_);
  if (packing_) encoding.insert(encoding.end(), packing_->id().begin(), packing_->id().end());
  ModelStream::Broadcast broadcast;
  int broadcasts = 0;
  const auto encode = [&](const std::shared_ptr<const Parameters>& model) {
    if (++broadcasts > 1) holders.clear();  // after a second broadcast, no client can use a difference
    broadcast = server.broadcast(model, view_->round);
    return series_.digest_of(terms, broadcast.whole, encoding);
  };
  const auto packed = server.packed(server.model());
  const SharedBytes invitation = exchange_->expect_masked_vectors(
      has_noise_ ? encode(packed) : series_.digests().add_unused_digest(packed, series_.salt(), encode));
  const auto wrap = [&](Compressed& model) {
    model.payload = SumRequest{model.payload, invitation, bounds_}.encode();
  };
  wrap(broadcast.whole);
  if (broadcast.difference) wrap(*broadcast.difference);
  return broadcast;
}

// Adds the update at once, since a sum of integers does not depend on the order of arrival.
bool SecureSums::add(CompressedUpdate update) {
  const auto reason = exchange_->add_masked_vector(update);
  if (reason) listener_->note_refused(update.info, *reason);
  return !reason;
}

Verdict SecureSums::read_mean(RoundView& view) {
  const secure_sum::Residues& sum = exchange_->sum();
  const std::span<const std::uint64_t> totals = sum.totals;
  const std::size_t own = encoding_->shape(bounds_).totals;
  const auto survivors = static_cast<std::uint32_t>(exchange_->clients().size());
  auto decoded = encoding_->decode(sum.values, totals.first(own), survivors, sum_, key_);
  if (!decoded) return give_up_updates(view, decoded.fault().reason);
  MeanUpdate& mean = decoded.value();
  if (mean.worst.error >= kNotedError)
    view.add_note(describe_tensor_error(mean.worst, series_.settings().bits));
  bounds_ = std::move(mean.next);
  const SummedNotes::Sums notes = notes_.read(totals.subspan(own));
  if (notes.loses_names) view.add_note(kLostNamedMetrics);
  set_named_metrics(mean.info.notes, notes.named);
  listener_->note_sum({exchange_->clients(), {std::move(mean.info), {}}}, mean.mean_weight,
                      notes.denominator);
  if (FloatBuffer values = form_->unpack(std::move(mean.values), view.round); !values.empty())
    view.server.receive_mean(std::move(values), survivors, mean.mean_weight);
  exchange_.reset();
  return Verdict::next;
}

// Reads the sum as a line search's gradient, which goes to the phases and not to the Server.
Verdict SecureSums::read_gradient(RoundView& view) {
  auto pooled = SummedAnswers(WorkTerms::kTrial, gradient_).decode_sum(exchange_->sum().totals);
  if (!pooled) return give_up_updates(view, pooled.fault().reason);
  if (pooled.value().content.payload.size() == 0) {
    view.note = "a client's gradient is beyond the range of the secure aggregation; standardise the data";
    return Verdict::fail;
  }
  const double weight = pooled.value().info.weight;
  listener_->note_sum({exchange_->clients(), std::move(pooled).value()}, weight, std::nullopt);
  return Verdict::next;
}

void SecureSums::save(CheckpointWriter& writer, Round version) const {
  const std::vector<std::byte> bytes = bytes_of_bounds(bounds_);
  writer.add_text(kBoundsSection, std::string(reinterpret_cast<const char*>(bytes.data()), bytes.size()));
  series_.digests().save(writer, version);
}

void SecureSums::restore(const CheckpointReader& reader) {
  auto bounds = reader.has(kBoundsSection) ? parse_bounds(reader.section(kBoundsSection)) : SumBounds();
  if (!bounds) throw FileError("checkpoint: the bounds of its secure aggregation are invalid");
  bounds_ = std::move(*bounds);
  series_.digests().restore(reader);
}

std::unique_ptr<SecureSums> make_secure_sums(const Options& options, const ParameterLayout& layout) {
  if (!has_secure_aggregation(options)) return nullptr;
  check_sum_size(options, layout);
  return std::make_unique<SecureSums>(options, layout);
}

std::uint64_t most_sum_bytes(const Options& options, const ParameterLayout& layout, std::uint64_t model_bytes,
                             std::size_t features, std::int64_t classes) {
  if (!has_secure_aggregation(options)) return 0;
  check_sum_size(options, layout);
  secure_sum::Shape update =
      make_round_encoding(options, make_summed_form(options, layout)->layout())->largest_shape();
  update.totals += static_cast<std::uint32_t>(SummedNotes(options).size(true));
  const std::size_t clients = std::min<std::size_t>(static_cast<std::size_t>(options.integer("data.clients")),
                                                    secure_sum::kMostClients);
  std::uint64_t most = 0;
  for (const secure_sum::Shape& shape :
       {update, SummedAnswers(WorkTerms::kMeasure, features).shape(),
        SummedAnswers(WorkTerms::kEvaluate, static_cast<std::size_t>(classes)).shape(),
        SummedAnswers(WorkTerms::kTrial, has_line_search(options) ? layout.size() : 0).shape()}) {
    const secure_sum::TwoServerLimits two = secure_sum::two_server_limits(clients, shape);
    most = std::max({most, model_bytes + two.invitation + SumRequest::overhead_bytes(layout.tensors().size()),
                     std::uint64_t{two.client_answer}});
    for (std::size_t index = 0; index < secure_sum::kSteps; ++index) {
      const auto step = static_cast<secure_sum::Step>(index);
      most = std::max<std::uint64_t>(
          {most, most_question_bytes(step, clients), secure_sum::most_answer_bytes(step, clients, shape)});
    }
  }
  return most;
}

}  // namespace gossamer
