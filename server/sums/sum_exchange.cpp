#include "server/sums/sum_exchange.h"

#include <algorithm>
#include <utility>

#include "core/byte_source.h"
#include "privacy/secure_sum/sum_server.h"
#include "privacy/secure_sum/two_servers.h"
#include "privacy/sum_wire.h"
#include "server/sums/second_server_turn.h"

namespace gossamer {
namespace {

using secure_sum::Step;

SharedBytes to_shared_bytes(secure_sum::Bytes message) {
  const auto held = std::make_shared<const secure_sum::Bytes>(std::move(message));
  return {held, *held};
}

class PairwiseExchange final : public SumExchange {
 public:
  PairwiseExchange(const secure_sum::Context& context, std::shared_ptr<const secure_sum::Roster> roster)
      : SumExchange(Stage::keys, context), server_(context, std::move(roster)) {}

  const secure_sum::Residues& sum() const override { return server_.sum(); }

  void close(const Answers& answers, Actions& actions) override {
    const Step step = server_.step();
    std::vector<ClientId> answered;
    for (const auto& [client, answer] : answers) {
      if (auto reason = step == Step::mask ? read_acknowledgement(answer) : read_answer(answer)) {
        note_refusal(code_of_decline(answer.content.payload.bytes));
        actions.emplace_back(Refuse{client, answer.info.round, std::move(*reason)});
      } else {
        answered.push_back(client);
      }
    }
    if (stage_ == Stage::keys) {
      clients_ = std::move(answered);
      if (!require_enough_clients(name_of(step))) return;
    }
    if (step == Step::mask) {
      stage_ = Stage::vectors;
    } else {
      close_step();
    }
  }

  SharedBytes expect_masked_vectors(const secure_sum::Digest& digest) override {
    server_.expect_model(digest);
    return {};
  }

 private:
  Poll poll() const override {
    Poll poll{WorkTerms::kSum};
    const std::vector<ClientId> asked = server_.asked();
    if (server_.step() == Step::advertise || server_.step() == Step::consistency) {
      poll.questions.push_back({{0, to_shared_bytes(server_.question(asked.front()))}, asked});
      return poll;
    }
    for (const ClientId client : asked)
      poll.questions.push_back({{0, to_shared_bytes(server_.question(client))}, std::vector{client}});
    return poll;
  }

  std::optional<Fault> add(ClientId client, secure_sum::ByteSpan answer) override {
    return server_.take(client, answer);
  }
  void on_vectors_closed() override { close_step(); }

  void close_step() {
    if (auto fault = server_.close_step()) return give_up(std::move(fault->reason));
    if (server_.step() == Step::done) stage_ = Stage::done;
  }

  // Returns why an answer is not a bare acknowledgement, which is all that the `mask` question expects.
  static std::optional<std::string> read_acknowledgement(const CompressedUpdate& answer) {
    if (answer.content.payload.size() == 0) return std::nullopt;
    return decline_reason(answer).value_or("an answer in place of an acknowledgement");
  }

  secure_sum::SumServer server_;
};

class TwoServerExchange final : public SumExchange {
 public:
  TwoServerExchange(secure_sum::Context context, std::shared_ptr<const secure_sum::Roster> roster)
      : SumExchange(Stage::vectors, context), context_(std::move(context)), roster_(std::move(roster)) {}

  const secure_sum::Residues& sum() const override { return sum_; }

  void close(const Answers& answers, Actions&) override {
    const Result<secure_sum::ByteSpan> answer = answer_of_second_server(answers);
    Result<secure_sum::Residues> sum = answer ? server_->finish(answer.value()) : answer.fault();
    if (!sum) {
      note_refusal(sum.fault().code);
      return give_up("the second server: " + sum.fault().reason);
    }
    sum_ = std::move(sum).value();
    stage_ = Stage::done;
  }

  SharedBytes expect_masked_vectors(const secure_sum::Digest& digest) override {
    return to_shared_bytes(server_.emplace(context_, digest, roster_).invitation());
  }

 private:
  Poll poll() const override { return {WorkTerms::kUnmask, {{{0, question_}, std::vector{kSecondServer}}}}; }

  std::optional<Fault> add(ClientId client, secure_sum::ByteSpan answer) override {
    return server_->take(client, answer);
  }
  void on_vectors_closed() override { question_ = to_shared_bytes(server_->close().value()); }

  secure_sum::Context context_;
  std::shared_ptr<const secure_sum::Roster> roster_;
  std::optional<secure_sum::FirstServer> server_;
  SharedBytes question_;
  secure_sum::Residues sum_;
};

}  // namespace

SumExchange::SumExchange(Stage first, const secure_sum::Context& context)
    : stage_(first),
      clients_(context.terms().cohort),
      cohort_size_(context.size()),
      least_survivors_(context.plan().least_survivors) {}

Poll SumExchange::next_poll() {
  has_spent_digest_ = stage_ == Stage::unmasking;
  return poll();
}

std::optional<std::string> SumExchange::decline_reason(const CompressedUpdate& answer) {
  const auto reason = reason_of_decline(answer.content.payload.bytes);
  return reason ? std::optional("it declines the secure aggregation: " + *reason) : std::nullopt;
}

std::optional<std::string> SumExchange::read_answer(const CompressedUpdate& answer) {
  if (auto reason = decline_reason(answer)) return reason;
  auto fault = add(answer.info.client, answer.content.payload.bytes);
  return fault ? std::optional(std::move(fault->reason)) : std::nullopt;
}

std::optional<std::string> SumExchange::add_masked_vector(const CompressedUpdate& answer) {
  auto reason = read_answer({answer.info, {answer.content.elements, in_memory(answer.content.payload)}});
  if (!reason) survivors_.push_back(answer.info.client);
  return reason;
}

void SumExchange::close_vectors(std::size_t least) {
  clients_ = std::move(survivors_);
  std::sort(clients_.begin(), clients_.end());
  if (!require_enough_clients("mask", least)) return;
  stage_ = Stage::unmasking;
  on_vectors_closed();
}

void SumExchange::give_up(std::string reason) {
  stage_ = Stage::given_up;
  failure_ = std::move(reason);
}

bool SumExchange::require_enough_clients(const char* step, std::size_t least) {
  least = std::max(least, least_survivors_);
  if (clients_.size() >= least) return true;
  give_up(std::string("step ") + step + ": " + std::to_string(clients_.size()) + " of " +
          std::to_string(cohort_size_) + " clients are left: expected at least " + std::to_string(least) +
          (least == least_survivors_ ? " (privacy.lost)" : ""));
  return false;
}

std::unique_ptr<SumExchange> make_sum_exchange(secure_sum::Context context,
                                               std::shared_ptr<const secure_sum::Roster> roster) {
  if (context.terms().scheme == secure_sum::Scheme::bonawitz)
    return std::make_unique<PairwiseExchange>(context, std::move(roster));
  return std::make_unique<TwoServerExchange>(std::move(context), std::move(roster));
}

}  // namespace gossamer
