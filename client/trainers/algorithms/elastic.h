#pragma once

#include <span>
#include <string>
#include <vector>

#include "client/trainers/local_work.h"
#include "client/trainers/rules/algorithm_parts.h"

namespace gossamer {

// What EASGD and EAMSGD share (Zhang, Choromanska, LeCun: "Deep learning with elastic averaging SGD", NeurIPS
// 2015). With p clients and the moving rate alpha, every client.local_steps steps:
//   x_i <- x_i + (the client's first step) - alpha (x_i - centre)
// Synchronous (sync.mode = bsp), once a round and from old values only:
//   centre <- centre + alpha sum_i (x_i - centre)
// A client keeps x_i and returns x_i - centre as its update; the server's plain sgd moves the centre by the
// mean of these times beta = p alpha.
// Asynchronous (sync.mode = async): each client asks for the centre when it has made its steps, returns
// alpha (x_i - centre) at once, and trains on; the server adds that as it comes in. `method` is easgd or
// eamsgd.

// The work of a client of either method, which says what a step is. A client keeps x_i, then its velocity if
// it has one, and where it exchanges on request alpha (x_i - centre) and what its last training came to.
class ElasticTrainer : public LocalTrainer {
 public:
  Update train(std::span<const float> centre, const TrainTask& task) final;
  void go_on(const TrainTask& task) final;

 protected:
  ElasticTrainer(const Options& options, std::unique_ptr<Model> model, const std::string& method,
                 bool has_velocity);
  // One step of work_, whose weights are x_i. The velocity lies beside them, and may be empty.
  virtual void step(Floats velocity) = 0;

  LocalWork work_;

 private:
  void open_state(const TrainTask& task, std::span<const float> centre) const;
  // The steps of a round, the first one together with x_i -= factor * offset.
  void work(const TrainTask& task, std::span<const float> offset, float factor);

  const float alpha_;
  const bool on_request_, has_velocity_;
};

}  // namespace gossamer
