#include "models/networks/network_model.h"

#include <torch/torch.h>

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "models/kernels/channels_last.h"
#include "models/layers.h"

namespace gossamer {

// An operation, together with the later ones that are fused into the same kernel.
struct NetworkModel::Step {
  const Operation* operation;
  std::vector<at::Tensor> tensors{};
  // Indices into the block's values: 0 is its input, and i + 1 the output of step i.
  std::size_t input = 0;
  std::optional<std::size_t> addend{};
  bool relu = false, pool = false;  // a ReLU and a 2x2 max-pool are fused in
  Rng draws{0, Purpose::augmentation};
};

namespace {

bool draws_random_numbers(const Operation& operation) {
  return operation.kind == Operation::Kind::crop || operation.kind == Operation::Kind::dropout;
}

bool is_norm(const Operation& operation) { return operation.kind == Operation::Kind::batch_norm; }

// Advances `rng` past the numbers that random_crop() or dropout() would draw for `examples` examples.
void skip_random_draws(const Network& network, const Operation& operation, std::int64_t examples, Rng& rng) {
  if (operation.kind == Operation::Kind::dropout) {
    for (std::int64_t i = examples * element_count(operation.shape); i > 0; --i) rng.uniform_float();
    return;
  }
  const std::vector<std::int64_t>& image = network.shape_of(operation.inputs.front());
  for (std::int64_t i = 0; i < 2 * examples; ++i)
    rng.below(static_cast<std::uint64_t>(image[i % 2 == 0 ? 1 : 2] - operation.kernel + 1));
}

// A dense layer of a stage: it adds to its weight's gradient in place, if there is one. Autograd would first
// make a second tensor of that size, for every micro-batch.
struct DenseWithInPlaceGradient : torch::autograd::Function<DenseWithInPlaceGradient> {
  static at::Tensor forward(torch::autograd::AutogradContext* context, const at::Tensor& x,
                            const at::Tensor& weight, const at::Tensor& bias, bool relu) {
    at::Tensor y = relu ? dense_relu(x, weight, bias) : dense(x, weight, bias);
    context->save_for_backward({x, weight, relu ? y : at::Tensor()});
    return y;
  }

  static torch::autograd::variable_list backward(torch::autograd::AutogradContext* context,
                                                 const torch::autograd::variable_list& gradients) {
    const torch::autograd::variable_list saved = context->get_saved_variables();
    const at::Tensor &x = saved[0], &weight = saved[1];
    const at::Tensor g =
        saved[2].defined() ? at::threshold_backward(gradients[0], saved[2], 0) : gradients[0];
    const bool adds = weight.grad().defined();
    if (adds) weight.grad().addmm_(g.t(), x);
    return {x.requires_grad() ? at::mm(g, weight) : at::Tensor(), adds ? at::Tensor() : at::mm(g.t(), x),
            g.sum(0), at::Tensor()};
  }
};

at::Tensor reshape_batch(const at::Tensor& x, const std::vector<std::int64_t>& shape) {
  if (x.dim() > 0 && x.sizes().slice(1) == at::IntArrayRef(shape)) return x;
  at::DimVector sizes{-1};
  sizes.append(shape.begin(), shape.end());
  return x.reshape(sizes);
}

}  // namespace

NetworkModel::NetworkModel(const Options& options, Network network, BlockRange blocks)
    : NativeModel(options), network_(std::move(network)), blocks_(blocks) {
  if (blocks.first >= blocks.end || blocks.end > network_.blocks.size())
    throw std::invalid_argument("the network has no such blocks");
  for (const Block& block : network_.blocks)
    has_draws_ |= std::ranges::any_of(block.operations, draws_random_numbers);
  declare_tensors();
  seal();
  set_hooks({});
}

NetworkModel::~NetworkModel() = default;

void NetworkModel::declare_tensors() {
  for (std::size_t i = blocks_.first; i < blocks_.end; ++i) {
    const Block& block = network_.blocks[i];
    has_norms_ |= std::ranges::any_of(block.operations, is_norm);
    for (const Operation& operation : block.operations) {
      if (operation.kind == Operation::Kind::dense)
        require_room(operation.name, network_.tensor(operation.tensors[0]).shape[1], operation.shape.back());
    }
    for (const NetworkTensor& spec : block.tensors) {
      const auto value = static_cast<float>(spec.value);
      set_next_stream(spec.stream);
      at::Tensor tensor;
      if (spec.role == NetworkTensor::Role::counter) {
        tensor = counter(spec.name);
      } else if (spec.role == NetworkTensor::Role::buffer) {
        tensor = buffer(spec.name, spec.shape, value);
      } else if (spec.start == NetworkTensor::Start::uniform) {
        tensor = uniform(spec.name, spec.shape, spec.value);
      } else if (spec.start == NetworkTensor::Start::normal) {
        tensor = normal(spec.name, spec.shape);
      } else {
        tensor = constant(spec.name, spec.shape, value);
      }
      named_.emplace_back(spec.name, tensor);
    }
  }
}

const at::Tensor& NetworkModel::tensor(const std::string& name) const {
  const auto found = std::ranges::find(named_, name, &NamedTensors::value_type::first);
  if (found == named_.end()) throw std::out_of_range("these blocks have no tensor " + name);
  return found->second;
}

void NetworkModel::set_hooks(NetworkHooks hooks) {
  hooks_ = std::move(hooks);
  examples_left_ = 0;
  steps_.clear();
  for (std::size_t i = blocks_.first; i < blocks_.end; ++i) steps_.push_back(plan(network_.blocks[i]));
}

std::vector<NetworkModel::Step> NetworkModel::plan(const Block& block) const {
  using Kind = Operation::Kind;
  const std::vector<Operation>& operations = block.operations;
  std::vector<Step> steps;
  std::vector<std::string> outputs;  // the output's name of each step
  const auto place_of = [&](const std::string& name) -> std::size_t {
    const auto found = std::ranges::find(outputs, name);
    return found == outputs.end() ? 0 : static_cast<std::size_t>(found - outputs.begin()) + 1;
  };
  for (std::size_t i = 0; i < operations.size(); ++i) {
    const Operation& operation = operations[i];
    Step step{.operation = &operation, .input = place_of(operation.inputs.front())};
    for (const std::string& name : operation.tensors) step.tensors.push_back(tensor(name));
    const auto next_is = [&](Kind kind) {
      return !hooks_.output && i + 1 < operations.size() && operations[i + 1].kind == kind &&
             operations[i + 1].inputs.front() == operations[i].name;
    };
    if (operation.kind == Kind::add) step.addend = place_of(operation.inputs[1]);
    if (is_norm(operation) && next_is(Kind::add)) step.addend = place_of(operations[++i].inputs[1]);
    const bool is_convolution = operation.kind == Kind::convolution;
    step.relu =
        (is_convolution || is_norm(operation) || operation.kind == Kind::dense) && next_is(Kind::relu);
    if (step.relu) ++i;
    step.pool = is_convolution && step.relu && operation.stride == 1 && step.tensors.size() == 2 &&
                next_is(Kind::max_pool) && operations[i + 1].kernel == 2 && operations[i + 1].stride == 2;
    if (step.pool) ++i;
    steps.push_back(std::move(step));
    outputs.push_back(operations[i].name);
  }
  return steps;
}

std::vector<StackLayer> NetworkModel::layers() const {
  if (has_hooks() || blocks_ != network_.whole()) return {};
  std::vector<StackLayer> stack;
  for (const std::vector<Step>& block : steps_) {
    for (const Step& step : block) {
      const Operation& operation = *step.operation;
      if (operation.kind == Operation::Kind::reshape) continue;
      if (!step.pool && (operation.kind != Operation::Kind::dense || operation.shape.size() != 1)) return {};
      stack.push_back({step.tensors[0], step.tensors[1], operation.padding, step.relu, step.pool});
    }
  }
  return stack;
}

// Batch norm mixes the examples of a batch: no example has a gradient of its own.
bool NetworkModel::traces_layers() const { return !has_norms_ && !has_hooks(); }

at::Tensor NetworkModel::forward_traced(const at::Tensor& features, std::vector<LayerTrace>& traces) {
  // NOLINTNEXTLINE(bugprone-parent-virtual-call): it has the refusal
  if (!traces_layers()) return Model::forward_traced(features, traces);
  return NativeModel::forward_traced(features, traces);
}

std::int64_t NetworkModel::smallest_batch() {
  for (const Block& block : network_.blocks) {
    for (const Operation& operation : block.operations) {
      if (is_norm(operation) && element_count(operation.shape) == operation.shape.front()) return 2;
    }
  }
  return 1;
}

void NetworkModel::begin_batch(std::int64_t examples) {
  if (!has_draws_) return;
  examples_left_ = examples;
  for (std::size_t i = 0; i < network_.blocks.size(); ++i) {
    for (const Operation& operation : network_.blocks[i].operations) {
      if (!draws_random_numbers(operation)) continue;
      if (i >= blocks_.first && i < blocks_.end)
        std::ranges::find(steps_[i - blocks_.first], &operation, &Step::operation)->draws = randomness();
      skip_random_draws(network_, operation, examples, randomness());
    }
  }
}

at::Tensor NetworkModel::forward(const at::Tensor& features) { return forward_blocks(features, blocks_); }

at::Tensor NetworkModel::forward_blocks(const at::Tensor& input, BlockRange blocks) {
  if (blocks.first < blocks_.first || blocks.end > blocks_.end || blocks.first > blocks.end)
    throw std::invalid_argument("the model does not hold these blocks");
  const bool is_first = blocks.first == 0;
  at::Tensor x =
      reshape_batch(input, is_first ? network_.input : network_.blocks[blocks.first - 1].output_shape());
  if (has_draws_ && training()) {
    if (examples_left_ < x.size(0)) begin_batch(x.size(0));
    examples_left_ -= x.size(0);
  }
  if (is_first && hooks_.output && !network_.reads_tokens) x = hooks_.output(kNetworkInput, x);
  for (std::size_t block = blocks.first; block < blocks.end; ++block) x = run_block(block, std::move(x));
  // After the last block, flattens the logits to one row per label.
  return blocks.end == network_.blocks.size() && x.dim() > 2 ? x.reshape({-1, x.size(-1)}) : x;
}

at::Tensor NetworkModel::run_block(std::size_t block, at::Tensor x) {
  c10::SmallVector<at::Tensor, 8> values;
  values.push_back(std::move(x));
  for (Step& step : steps_[block - blocks_.first]) {
    at::Tensor y = run(step, values[step.input], step.addend ? values[*step.addend] : at::Tensor());
    values.push_back(hooks_.output ? hooks_.output(step.operation->name, y) : std::move(y));
  }
  return values.back();
}

at::Tensor NetworkModel::weight(const Step& step, std::size_t index) const {
  return hooks_.weight ? hooks_.weight(*step.operation, index, step.tensors[index]) : step.tensors[index];
}

NativeModel::Layer NetworkModel::layer_of(const Step& step) const {
  return {weight(step, 0), weight(step, 1)};
}

at::Tensor NetworkModel::run(Step& step, const at::Tensor& x, const at::Tensor& other) {
  const Operation& operation = *step.operation;
  switch (operation.kind) {
    case Operation::Kind::reshape:
      return reshape_batch(x, operation.shape);
    case Operation::Kind::crop:
      return training() ? random_crop(x, operation.kernel, step.draws) : centre_crop(x, operation.kernel);
    case Operation::Kind::convolution:
      return run_convolution(step, x);
    case Operation::Kind::dense: {
      const at::Tensor rows = x.dim() > 2 ? x.reshape({-1, x.size(-1)}) : x;
      const Layer layer = layer_of(step);
      if (blocks_ != network_.whole() && !has_hooks() && !tracing() && at::GradMode::is_enabled())
        return reshape_batch(DenseWithInPlaceGradient::apply(rows, layer.weight, layer.bias, step.relu),
                             operation.shape);
      return reshape_batch(step.relu ? apply_dense_relu(rows, layer) : apply_dense(rows, layer),
                           operation.shape);
    }
    case Operation::Kind::batch_norm:
      return normalise(
          x, {weight(step, 0), weight(step, 1), step.tensors[2], step.tensors[3], 0.1, kNormEpsilon},
          training(), {other, step.relu});
    case Operation::Kind::relu:
      return x.relu();
    case Operation::Kind::tanh:
      return x.tanh();
    case Operation::Kind::max_pool:
      return at::max_pool2d(x, operation.kernel, operation.stride);
    case Operation::Kind::add:
      return x + other;
    case Operation::Kind::mean:
      // Restores channels last after a cut, since the order of the sum must not depend on the cuts.
      return (blocks_.first > 0 ? x.contiguous(at::MemoryFormat::ChannelsLast) : x).mean({2, 3});
    case Operation::Kind::dropout:
      return training() ? dropout(x, operation.rate, step.draws) : x;
    case Operation::Kind::embedding:
      return apply_embedding(x, weight(step, 0));
    case Operation::Kind::lstm:
      return tracing() ? traced_lstm(step, x) : run_lstm(step, x);
  }
  throw std::logic_error("an operation of an unknown kind");
}

at::Tensor NetworkModel::run_convolution(const Step& step, const at::Tensor& x) const {
  const Operation& operation = *step.operation;
  if (step.pool) return apply_pooled_convolution(x, layer_of(step), operation.padding);
  at::Tensor y;
  if (step.tensors.size() == 2) {
    y = apply_convolution(x, layer_of(step), operation.padding, operation.stride);
  } else if (x.is_cpu() && needs_channels_first(weight(step, 0), operation.stride)) {
    y = at::conv2d(channels_first(x), weight(step, 0), /*bias=*/{}, operation.stride, operation.padding);
  } else {
    // A batch norm follows, which works with the channels last.
    const at::Tensor image = x.is_cpu() ? x.contiguous(at::MemoryFormat::ChannelsLast) : x;
    y = operation.kernel == 3 && operation.stride == 1 && operation.padding == 1
            ? same_convolution(image, weight(step, 0))
            : at::conv2d(image, weight(step, 0), /*bias=*/{}, operation.stride, operation.padding);
  }
  if (!step.relu) return y;
  return tracing() ? y.relu() : y.relu_();  // a traced output must not be changed in place
}

at::Tensor NetworkModel::run_lstm(const Step& step, const at::Tensor& x) const {
  const std::vector<at::Tensor> weights{weight(step, 0), weight(step, 1), weight(step, 2), weight(step, 3)};
  if (x.is_cpu())
    return lstm_layer(x.transpose(0, 1), {weights[0], weights[1], weights[2], weights[3]}).transpose(0, 1);
  const at::Tensor start = at::zeros({1, x.size(0), step.operation->shape.back()}, x.options());
  return std::get<0>(at::lstm(x, {start, start}, weights, /*has_biases=*/true, /*num_layers=*/1,
                              /*dropout=*/0.0, training(), /*bidirectional=*/false, /*batch_first=*/true));
}

// Runs and traces one layer of at::lstm() step by step: x [n, window, in] -> [n, window, width]. The gates'
// pre-activations are the sum of two dense layers, one on x and one on the hidden states before each step,
// which therefore share their output gradient.
at::Tensor NetworkModel::traced_lstm(const Step& step, const at::Tensor& x) const {
  const std::int64_t width = step.operation->shape.back();
  const Layer of_input{step.tensors[0], step.tensors[2]}, of_hidden{step.tensors[1], step.tensors[3]};
  const at::Tensor rows = x.reshape({-1, x.size(2)});
  const at::Tensor sums = note({.kind = LayerTrace::Kind::dense,
                                .weight = of_input.weight,
                                .bias = of_input.bias,
                                .input = rows,
                                .output = at::addmm(of_input.bias.detach() + of_hidden.bias.detach(), rows,
                                                    of_input.weight.detach().t())});
  const at::Tensor recurrent = of_hidden.weight.detach().t();
  at::Tensor hidden = at::zeros({x.size(0), width}, x.options()), cell = hidden;
  std::vector<at::Tensor> before, after;
  for (const at::Tensor& sum : sums.view({-1, x.size(1), 4 * width}).unbind(1)) {
    before.push_back(hidden.detach());
    const auto gates = at::addmm(sum, hidden, recurrent).chunk(4, 1);  // input, forget, cell, output
    cell = gates[1].sigmoid() * cell + gates[0].sigmoid() * gates[2].tanh();
    hidden = gates[3].sigmoid() * cell.tanh();
    after.push_back(hidden);
  }
  note({.kind = LayerTrace::Kind::dense,
        .weight = of_hidden.weight,
        .bias = of_hidden.bias,
        .input = at::stack(before, 1).view({-1, width}),
        .output = sums});
  return at::stack(after, 1);
}

}  // namespace gossamer
