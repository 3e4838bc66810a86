#pragma once

#include <map>
#include <memory>
#include <optional>

#include "client/evaluator.h"
#include "comms/transport.h"

namespace gossamer {

// Spreads the batches of an evaluation over MPI ranks. Rank 0 adds their sums in the order of a single pass,
// and evaluates unanswered batches itself, so a slow or failing rank only costs its share.
class SharedEvaluation {
 public:
  // `transport` must not be used for anything else. Only ranks with rank 0's `data_checksum` take part.
  SharedEvaluation(Evaluator evaluator, std::unique_ptr<Transport> transport, int ranks,
                   std::uint64_t data_checksum);

  // Evaluates a model with the help of other ranks. Call it on rank 0.
  Evaluation evaluate(std::span<const float> values);
  // Answers rank 0's request, if any. Other ranks call it often; their evaluator must not use a replica that
  // is training.
  void help();

 private:
  using Clock = Transport::Clock;
  using EvaluationsByBatch = std::map<std::int64_t, Evaluation>;

  int send_requests(std::span<const float> values, Clock::duration alone);
  void collect_answers(EvaluationsByBatch& parts, Clock::duration patience);
  void answer_request(const Frame& request);
  bool has_request();

  Evaluator evaluator_;
  std::unique_ptr<Transport> transport_;
  int ranks_;
  std::uint64_t data_checksum_;
  Round number_ = 0;  // the number of the current evaluation
  std::optional<Frame> request_;
  Clock::time_point last_poll_;
};

}  // namespace gossamer
