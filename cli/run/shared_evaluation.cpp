// Frames: `model` asks `sequence` ranks for evaluation number `round`, `report` answers with one batch, and
// `cancel` ends it.
#include "cli/run/shared_evaluation.h"

#include <algorithm>
#include <cereal/types/map.hpp>
#include <utility>

#include "comms/messages/control_message.h"
#include "core/logging.h"
#include "models/torch_reason.h"

namespace gossamer {

template <class Archive>
void serialize(Archive& archive, MetricSum& metric) {
  archive(metric.sum, metric.weight);
}

namespace {

struct BatchEvaluation {
  Round number = 0;
  std::int64_t batch = 0;
  Evaluation sums;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(number, batch, sums.loss_sum, sums.correct, sums.count, sums.ranked, sums.in_top,
            sums.unscored.logits, sums.unscored.labels,
            cereal::binary_data(&sums.numbers, sizeof sums.numbers), sums.has_loss, sums.has_accuracy,
            sums.metrics);
    auto classes = static_cast<std::uint16_t>(sums.classes.size());
    archive(classes);
    sums.classes.resize(classes);
    for (ClassCounts& counts : sums.classes) archive(counts.examples, counts.predicted, counts.correct);
  }
};

}  // namespace

SharedEvaluation::SharedEvaluation(Evaluator evaluator, std::unique_ptr<Transport> transport, int ranks,
                                   std::uint64_t data_checksum)
    : evaluator_(std::move(evaluator)),
      transport_(std::move(transport)),
      ranks_(ranks),
      data_checksum_(data_checksum) {}

Evaluation SharedEvaluation::evaluate(std::span<const float> values) {
  const std::int64_t batches = evaluator_.batches();
  if (batches == 0) return {};
  ++number_;
  EvaluationsByBatch parts;
  evaluator_.with_values(values, [&](const Evaluator::Measure& measure) {
    const Clock::time_point start = Clock::now();
    parts[0] = measure(0);
    const Clock::duration each = Clock::now() - start;
    const int ranks = send_requests(values, each * (batches - 1));
    std::int64_t own = 1;
    for (std::int64_t batch = ranks; batch < batches; batch += ranks, ++own) {
      collect_answers(parts, {});
      parts[batch] = measure(batch);
    }
    for (std::int64_t batch = batches; --batch > 0;) {
      if (!parts.contains(batch)) collect_answers(parts, each / 8);
      if (parts.contains(batch)) continue;
      parts[batch] = measure(batch);
      ++own;
    }
    for (Rank rank = 1; rank < ranks; ++rank)
      static_cast<void>(transport_->send(rank, encode_signal(FrameType::cancel, data_checksum_, 0, number_)));
    log_debug("other ranks have evaluated " + std::to_string(batches - own) + " of " +
              std::to_string(batches) + " batches");
  });
  Evaluation sum;
  for (const auto& part : parts) sum += part.second;
  return sum;
}

// Sends the model to the ranks that save more time than their copy costs. Returns how many ranks take part.
int SharedEvaluation::send_requests(std::span<const float> values, Clock::duration alone) {
  constexpr double kLatency = 0.05, kBytesPerSecond = 1e8;
  const std::chrono::duration<double> cost(kLatency +
                                           static_cast<double>(values.size_bytes()) / kBytesPerSecond);
  const auto ranks = static_cast<int>(
      std::min<std::int64_t>({ranks_, evaluator_.batches(), static_cast<std::int64_t>(alone / cost)}));
  if (ranks < 2) return 1;
  const auto bytes = std::as_bytes(values);
  const Frame request = make_frame({.type = FrameType::model,
                                    .run_id = data_checksum_,
                                    .round = number_,
                                    .sequence = static_cast<std::uint64_t>(ranks)},
                                   SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end())));
  for (Rank rank = 1; rank < ranks; ++rank) static_cast<void>(transport_->send(rank, request));
  // Flush before this rank evaluates its own batches, since MPI makes progress only inside its calls.
  static_cast<void>(transport_->flush(Clock::now() + alone / 4));
  return ranks;
}

void SharedEvaluation::collect_answers(EvaluationsByBatch& parts, Clock::duration patience) {
  const Clock::time_point deadline = Clock::now() + patience;
  while (const auto message = transport_->receive(deadline)) {
    const Frame& frame = message.value().frame;
    auto answer = decode_control<BatchEvaluation>(frame, FrameType::report, frame.payload.size());
    if (answer && answer.value().number == number_)
      parts.try_emplace(answer.value().batch, std::move(answer.value().sums));
  }
}

// Polls for a request from rank 0, and keeps only the newest frame.
bool SharedEvaluation::has_request() {
  last_poll_ = Clock::now();
  while (auto message = transport_->receive(last_poll_)) request_ = std::move(message.value().frame);
  return request_.has_value();
}

void SharedEvaluation::help() {
  if (Clock::now() - last_poll_ < std::chrono::milliseconds(2) || !has_request()) return;
  const Frame request = std::exchange(request_, std::nullopt).value_or(Frame{});
  if (request.header.type != FrameType::model || request.header.run_id != data_checksum_) return;
  try {
    answer_request(request);
  } catch (const std::exception& error) {  // rank 0 will hit the same error, and end the run cleanly
    log_debug("the evaluation is left to rank 0: " + torch_reason(error));
  }
}

void SharedEvaluation::answer_request(const Frame& request) {
  // The cast is safe, since the MPI transport aligns its payloads.
  const std::span values(reinterpret_cast<const float*>(request.payload.bytes.data()),
                         request.payload.size() / sizeof(float));
  evaluator_.with_values(values, [&](const Evaluator::Measure& measure) {
    const auto ranks = static_cast<std::int64_t>(request.header.sequence);
    for (std::int64_t batch = transport_->self(); batch < evaluator_.batches() && !has_request();
         batch += ranks) {
      const BatchEvaluation answer{request.header.round, batch, measure(batch)};
      static_cast<void>(transport_->send(0, encode_control(FrameType::report, data_checksum_, 0, answer)));
    }
  });
}

}  // namespace gossamer
