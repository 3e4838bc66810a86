#pragma once

#include <map>
#include <memory>
#include <optional>

#include "client/evaluator.h"
#include "comms/transport.h"

namespace gossamer {

// Rank 0 deals the batches of an evaluation out to other ranks, and adds their sums in the order of one pass.
// It also takes the batches that nobody has answered, so a slow or failing rank only costs its share.
class SharedEvaluation {
 public:
  // `transport` serves nothing else. Only ranks with rank 0's `data_checksum` take part.
  SharedEvaluation(Evaluator evaluator, std::unique_ptr<Transport> transport, int ranks,
                   std::uint64_t data_checksum);

  // On rank 0.
  Evaluation evaluate(std::span<const float> values);
  // On the others, as often as they can; their evaluator needs a replica that does not train.
  void help();

 private:
  using Clock = Transport::Clock;
  using Parts = std::map<std::int64_t, Evaluation>;

  int deal(std::span<const float> values, Clock::duration alone);
  void collect(Parts& parts, Clock::duration patience);
  void answer(const Frame& request);
  bool has_request();

  Evaluator evaluator_;
  std::unique_ptr<Transport> transport_;
  int ranks_;
  std::uint64_t data_checksum_;
  Round number_ = 0;  // of the evaluation
  std::optional<Frame> request_;
  Clock::time_point last_look_;
};

}  // namespace gossamer
