#include "cli/stages/program_stages.h"

#include <ATen/ops/cat.h>
#include <ATen/ops/from_blob.h>

#include <stdexcept>
#include <utility>

#include "cli/drawing/timeline_picture.h"
#include "cli/run/model_files.h"
#include "client/evaluator.h"
#include "client/trainers/batches/augmentation.h"
#include "client/trainers/batches/client_batches.h"
#include "client/trainers/objective/class_weights.h"
#include "models/losses.h"
#include "models/machine_fault.h"
#include "models/stages/stage_models.h"
#include "models/torch_reason.h"

namespace gossamer {
namespace {

template <class T>
std::span<const T> elements_of(const at::Tensor& tensor) {
  return {tensor.data_ptr<T>(), static_cast<std::size_t>(tensor.numel())};
}

class ClientBatchSource final : public BatchSource {
 public:
  ClientBatchSource(const Options& options, const FederatedData& data, ClientId client, std::int64_t smallest)
      : options_(options), examples_(data.client(client)), client_(client), smallest_(smallest) {}

  std::int64_t examples() const override { return examples_->size(); }

  std::vector<std::int64_t> begin(Round round, std::int64_t steps) override {
    const BatchSettings settings(options_);
    const Augmentation augmentation(options_);
    batches_.start(augmentation.is_none() ? examples_ : augmentation.of({client_, round, examples_}),
                   settings.size,
                   Rng(settings.seed, Purpose::shuffle, static_cast<std::uint64_t>(client_),
                       static_cast<std::uint64_t>(round)),
                   smallest_);
    features_.reset();
    const std::int64_t per_epoch = batches_.batches_per_epoch();
    if (steps == 0) steps = options_.integer("client.local_steps");
    if (steps == 0) steps = options_.integer("client.local_epochs") * per_epoch;
    if (settings.prefetches) batches_.prefetch(steps);
    std::vector<std::int64_t> sizes;
    sizes.reserve(static_cast<std::size_t>(steps));
    for (std::int64_t step = 0; step < steps; ++step) sizes.push_back(batches_.size_of(step % per_epoch));
    return sizes;
  }

  LabelledInput next(std::int64_t examples) override {
    while (!features_.defined() || features_.size(0) < examples) append_next_batch_part();
    const std::int64_t labels = examples * examples_->shape().labels;
    const LabelledInput batch{stage_input_of(features_.narrow(0, 0, examples)),
                              elements_of<std::int64_t>(labels_.narrow(0, 0, labels))};
    features_ = features_.slice(0, examples);
    labels_ = labels_.slice(0, labels);
    return batch;
  }

 private:
  // Appends the batch's next part to the unused rows, since a micro-batch may span two parts. Copies those
  // rows first, since each part overwrites the one before.
  void append_next_batch_part() {
    const bool has_rest = features_.defined() && features_.size(0) > 0;
    const at::Tensor features = has_rest ? features_.clone() : at::Tensor();
    const at::Tensor labels = has_rest ? labels_.clone() : at::Tensor();
    const Minibatches::Part& part = batches_.next();
    features_ = has_rest ? at::cat({features, part.features}) : part.features;
    labels_ = has_rest ? at::cat({labels, part.labels}) : part.labels;
  }

  const Options& options_;
  std::shared_ptr<const ExampleSet> examples_;
  ClientId client_;
  std::int64_t smallest_;
  Minibatches batches_;
  at::Tensor features_, labels_;  // rows that are drawn, but not returned yet
};

// A model for an Evaluator, whose weights are in the pipeline's stages.
class ModelInStages final : public Model {
 public:
  ModelInStages(const Options& options, const ModelOutline& outline, const PipelineHost::Predict& predict)
      : loss_(options), outputs_(outline.blocks.back().output.back()), predict_(predict) {}

  at::Tensor forward(const at::Tensor& features) override {
    FloatBuffer logits = predict_(stage_input_of(features));
    return at::from_blob(logits.data(), {std::ssize(logits) / outputs_, outputs_}, at::kFloat).clone();
  }
  at::Tensor loss(const at::Tensor& logits, const at::Tensor& labels) override {
    return loss_(logits, labels, false);
  }
  void set_training(bool) override {}
  void save(const std::string&) const override { throw std::logic_error("a remote model has no weights"); }
  std::vector<std::string> load_tensors(const std::string&, NewHead) override {
    throw std::logic_error("a remote model has no weights");
  }

 private:
  ModelLoss loss_;
  std::int64_t outputs_;
  const PipelineHost::Predict& predict_;
};

class FederationPipelineHost final : public PipelineHost {
 public:
  explicit FederationPipelineHost(Federation& federation)
      : federation_(federation),
        options_(federation.options),
        data_(*federation.data),
        outline_(outline_model(options_, data_.shape())),
        class_weights_(options_, data_.shape()) {}

  const ModelOutline& outline() const override { return outline_; }

  std::unique_ptr<ModelStage> make_stage(ClientId pipeline, BlockRange blocks) override {
    auto stage = gossamer::make_stage(options_, data_.shape(), blocks);
    if (stage->shape().is_last && !options_.text("client.class_weights").empty() && federation_.has_data)
      stage->set_class_weights(class_weights_.of(pipeline, *data_.client(pipeline)));
    return stage;
  }
  std::unique_ptr<BatchSource> make_source(ClientId pipeline) override {
    return make_batch_source(options_, data_, pipeline, smallest_micro_batch(outline_));
  }
  std::string reason_of(const std::exception& error) const override {
    return out_of_memory_line(error).value_or(torch_reason(error));
  }

  std::vector<double> measure(std::int64_t examples) override {
    return measure_blocks(options_, data_.shape(), examples);
  }
  Evaluation evaluate(const Predict& predict) override {
    ModelInStages model(options_, outline_, predict);
    return in_units(Evaluator(model, data_.test()).evaluate(), data_, std::nullopt);
  }
  std::string save(const GatherWeights& gather, const std::filesystem::path& path) override {
    GatheredWeights weights(outline_, path);
    gather(std::bind_front(&GatheredWeights::write, &weights));
    return save_gathered_model(options_, data_.shape(), weights, path, describe_model(federation_));
  }
  void draw(const Timeline& timeline, const RunFolder& folder) override {
    write_atomically(folder.path() / "pipeline.svg", timeline_svg(timeline));
  }

 private:
  Federation& federation_;
  const Options& options_;
  const FederatedData& data_;
  ModelOutline outline_;
  ClassWeights class_weights_;
};

}  // namespace

StageInput stage_input_of(const at::Tensor& features) {
  if (features.scalar_type() == at::kLong) return {features.size(0), {}, elements_of<std::int64_t>(features)};
  return {features.size(0), elements_of<float>(features)};
}

std::unique_ptr<BatchSource> make_batch_source(const Options& options, const FederatedData& data,
                                               ClientId client, std::int64_t smallest_batch) {
  return std::make_unique<ClientBatchSource>(options, data, client, smallest_batch);
}

std::unique_ptr<PipelineHost> make_pipeline_host(Federation& federation) {
  return std::make_unique<FederationPipelineHost>(federation);
}

}  // namespace gossamer
