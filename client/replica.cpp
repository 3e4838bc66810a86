#include "client/replica.h"

#include <algorithm>
#include <utility>

#include "client/attacks/attack.h"
#include "client/calibration.h"
#include "client/evaluator.h"
#include "client/trainers/objective/objective.h"
#include "client/trainers/trials/trial_step.h"
#include "gpu/libtorch/device.h"

namespace gossamer {
namespace {

// Converts an assignment into a TrainTask, still without examples.
TrainTask to_train_task(const Assignment& work, std::function<bool()> called_off) {
  TrainTask task;
  task.client = work.client;
  task.round = work.round;
  task.state = work.state == nullptr ? nullptr : &work.state->training;
  task.called_off = std::move(called_off);
  task.steps = work.terms.steps;
  task.model_round = work.terms.model_round;
  task.mask = work.mask;
  task.settings = work.settings;
  return task;
}

}  // namespace

Replica::Replica(const Options& options, const FederatedData& data, std::unique_ptr<Model> model)
    : data_(data),
      model_(*model),
      device_(device_of(options)),
      personal_(model_),
      training_(options,
                with_personal_layers(personal_, with_attack(options, data,
                                                            algorithms().make(options)->make_trainer(
                                                                options, std::move(model)))),
                std::bind_front(&TrialStep::try_full_batch, TrialStep(options, model_, data.shape()))),
      class_weights_(options, data.shape()) {
  TrialStep(options, model_, data.shape()).try_gpu();
}

Result<Update> Replica::train(const Assignment& work, std::function<bool()> called_off) {
  return train(work.model.values, to_train_task(work, std::move(called_off)));
}

Result<Update> Replica::train(std::span<const float> model, TrainTask task) {
  load_examples(task);
  return training_.attempt(model, task);
}

void Replica::go_on(const Assignment& work, std::function<bool()> called_off) {
  TrainTask task = to_train_task(work, std::move(called_off));
  load_examples(task);
  const auto failure = training_.go_on(task);
  if (!failure || work.state == nullptr) return;
  work.state->failure = failure->reason;
  work.state->failure_code = failure->code;
}

SiteReport Replica::evaluate(const Assignment& work) {
  const auto examples = data_.test_of(work.client);
  Evaluator evaluator(model_, examples, device_);
  evaluator.load(work.model.values);
  personal_.put(work.state == nullptr ? nullptr : &work.state->training, work.client, model_.values());
  return {data_.name_of(work.client), in_units(evaluator.evaluate(), data_, work.client), examples->size()};
}

std::vector<ValueRange> Replica::calibrate(const Assignment& work, std::int64_t most_examples) {
  std::ranges::copy(work.model.values, model_.values().begin());
  personal_.put(work.state == nullptr ? nullptr : &work.state->training, work.client, model_.values());
  auto measured = measure_ranges(model_, *data_.client(work.client), most_examples);
  std::vector<ValueRange> ranges;
  for (const TensorSpec& tensor : range_tensors(*model_.layout()))
    ranges.push_back(measured[tensor.name.substr(kRangePrefix.size())]);
  return ranges;
}

void Replica::load_examples(TrainTask& task) {
  if (Objective* const objective = model_.objective()) objective->begin(data_, task.client);
  task.examples = data_.client(task.client);
  task.ignores_labels = model_.traits().ignores_labels;
  model_.set_class_weights(class_weights_.of(task.client, *task.examples));
}

}  // namespace gossamer
