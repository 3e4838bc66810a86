// Anil, Pereyra, Passos, Ormandi, Dahl, Hinton: "Large scale distributed neural network training through
// online distillation", ICLR 2018. Each peer trains a model of its own. After a burn-in, its loss has a term
// towards the mean of its neighbours' predictions, by models that are as old as the last exchange.
#include <ATen/core/Tensor.h>
#include <ATen/core/grad_mode.h>

#include <utility>

#include "client/trainers/local_work.h"
#include "client/trainers/methods.h"
#include "compression/compressor.h"
#include "core/logging.h"
#include "gpu/libtorch/turn.h"

namespace gossamer {
namespace {

// Neighbours' models, which predict on the trainer's own replica.
class Teachers {
 public:
  Teachers(const Options& options, Workspace& workspace)
      : workspace_(workspace),
        model_(workspace.model()),
        down_(down_compressors().make(options, *model_.layout())) {}

  // Decodes the task's teacher models into the workspace. Returns whether there are any.
  bool decode_teachers(const TrainTask& task) {
    models_.clear();
    placed_.clear();
    for (const Compressed& content : task.teachers) {
      FloatBuffer values(model_.layout()->size());
      if (const auto read = down_->decompress(content, values); read) {
        placed_.push_back(workspace_.place_to_change(models_.emplace_back(std::move(values))));
      } else {
        log_warning("client " + std::to_string(task.client) + ", round " + std::to_string(task.round) +
                    ": left out a neighbour's model: " + read.fault().reason);
      }
    }
    return !models_.empty();
  }

  // Returns the mean of the teachers' probabilities, [labels, classes].
  at::Tensor predict(const at::Tensor& features) {
    const at::NoGradGuard no_grad;
    const BorrowedReplica borrowed(workspace_);
    const GpuTurn exact(workspace_.device());
    at::Tensor sum;
    for (const Floats values : placed_) {
      workspace_.view_into(values);
      const at::Tensor probabilities = model_.forward(features).softmax(1);
      sum = sum.defined() ? sum.add_(probabilities) : probabilities;
    }
    return sum.div_(static_cast<double>(models_.size())).contiguous();
  }

 private:
  // Lends the replica to the teachers, and restores it for the trainer even if a prediction throws.
  class BorrowedReplica {
   public:
    explicit BorrowedReplica(Workspace& workspace) : workspace_(workspace) {
      workspace_.model().set_training(false);
    }
    ~BorrowedReplica() {
      workspace_.view_into(workspace_.weights());
      workspace_.model().set_training(true);
    }
    BorrowedReplica(const BorrowedReplica&) = delete;
    BorrowedReplica& operator=(const BorrowedReplica&) = delete;

   private:
    Workspace& workspace_;
  };

  Workspace& workspace_;
  Model& model_;
  std::unique_ptr<Compressor> down_;
  std::vector<FloatBuffer> models_;
  std::vector<Floats> placed_;
};

class CodistillationTrainer final : public LocalTrainer {
 public:
  CodistillationTrainer(const Options& options, std::unique_ptr<Model> model)
      : work_(options, std::move(model)),
        teachers_(options, work_.workspace()),
        weight_(static_cast<float>(options.real("algorithm.codistillation.weight"))) {}

  Update train(std::span<const float> global, const TrainTask& task) override {
    const auto guard = work_.begin_at(global, task);
    work_.resume_optimizer();
    if (weight_ > 0 && teachers_.decode_teachers(task))
      work_.learn_from([this](const at::Tensor& features) { return teachers_.predict(features); }, weight_);
    for (std::int64_t done = 0; task.goes_on(done, work_.steps()); ++done) work_.step();
    work_.keep_optimizer();
    return work_.end_with_difference(global);
  }

 private:
  LocalWork work_;
  Teachers teachers_;
  float weight_;
};

}  // namespace

std::unique_ptr<Algorithm> make_codistillation(const Options&) {
  return make_algorithm<CodistillationTrainer>("codistillation");
}

}  // namespace gossamer
