// <gossamer/torch.h>: your own libtorch module, data set, loop, strategy, topology or sync mode in the
// program (docs/library.md). Add them in main(), and then call run_program(). Adding one later, or a name
// twice, throws std::logic_error.
#pragma once

#include <torch/torch.h>

#include <sstream>

#include "cli/added/adapters.h"
#include "cli/added/strategy_rules.h"
#include "cli/program.h"

namespace gossamer {

// Returns the setting app.NAME, or `otherwise` if it is not given. Throws ConfigError if it is no valid T.
template <class T>
T app_setting(const Options& options, const std::string& name, T otherwise) {
  const std::string* const given = detail::find_app_setting(options, "app." + name);
  if (given == nullptr) return otherwise;
  if constexpr (std::is_arithmetic_v<T>) {
    std::istringstream text(*given);
    if (text >> std::boolalpha >> otherwise && text.peek() == EOF &&
        (std::is_signed_v<T> || !given->starts_with('-')))
      return otherwise;
    const char* const number = std::is_integral_v<T> ? "a whole number" : "a number";
    throw ConfigError("app." + name + " = " + *given + ": expected " +
                      (std::is_same_v<T, bool> ? "true or false" : number));
  } else {
    return given->c_str();
  }
}

// Adds a choice of model.name; the first becomes the default.
//
// make(const ExampleShape&, const Options&) returns a new module in a shared_ptr or a holder such as
// Sequential. Its forward() takes a tensor per input of the data. For a built-in loss it returns the
// prediction, or a tuple that begins with it.
//
// `loss` returns the mean over a batch, in place of model.loss. `metrics` returns MetricValues, in place of
// accuracy and the like. Each is nullptr, or takes
// - (output, target) or (net, output, target), with any result of forward(); `target` is a tensor, or a
//   const ExampleBatch& with all inputs and targets;
// - (Net&, const ExampleBatch&), and calls the module itself, which then needs no forward().
template <class Make, class Loss = std::nullptr_t, class Metrics = std::nullptr_t>
void add_model(const std::string& name, Make make, Loss loss = nullptr, Metrics metrics = nullptr) {
  detail::add_module(name, !std::is_null_pointer_v<Loss>,
                     [=](const ExampleShape& shape, const Options& options) {
                       return detail::adapt_module(detail::pointer_to(make(shape, options)), loss, metrics);
                     });
}

// Adds a choice of model.name for a module or holder whose constructor needs no arguments.
template <class Net>
void add_model(const std::string& name) {
  add_model(name, [](const ExampleShape&, const Options&) {
    if constexpr (std::is_base_of_v<torch::nn::Module, Net>) {
      return std::make_shared<Net>();
    } else {
      return Net();
    }
  });
}

// Adds a choice of data.dataset; the first becomes the default. `classes` is 0 if the target is numbers,
// several tensors, or absent.
//
// make(const Options&, bool test) returns a torch::data::Dataset, with any transforms. Its examples are
// Example<Inputs, Targets>, each a tensor or a tuple of tensors, or TensorExample without a target. With
// make(const Options&), data.test_fraction is held out. Examples are read on demand, by one thread at a time;
// they must have one shape, and be the same each time.
template <class Make>
void add_dataset(const std::string& name, std::int64_t classes, Make make) {
  constexpr bool kHasTest = std::is_invocable_v<Make, const Options&, bool>;
  const auto open = [=](const Options& options, [[maybe_unused]] bool test) {
    if constexpr (kHasTest) {
      return make(options, test);
    } else {
      return make(options);
    }
  };
  using Form =
      detail::BatchForm<typename std::invoke_result_t<decltype(open), const Options&, bool>::BatchType>;
  detail::register_dataset(
      name, {classes, kHasTest, Form::kInputs, Form::kTargets},
      [=](const Options& options, bool test) { return detail::adapt_dataset(open(options, test)); });
}

// A client's data with any number of inputs and targets, for torch::data::make_data_loader().
class WorkBatches : public torch::data::datasets::BatchDataset<WorkBatches, ExampleBatch> {
 public:
  using Reader = std::function<ExampleBatch(at::ArrayRef<std::size_t>)>;
  WorkBatches(std::size_t examples, Reader read) : examples_(examples), read_(std::move(read)) {}

  torch::optional<std::size_t> size() const override { return examples_; }
  ExampleBatch get_batch(at::ArrayRef<std::size_t> indices) override { return read_(indices); }

 private:
  std::size_t examples_;
  Reader read_;
};

// One client's work in a round. It is also that client's data set, in stacked batches, for
// torch::data::make_data_loader(). Neither this object nor a copy may outlive the call of the loop.
class Work : public torch::data::datasets::BatchDataset<Work, torch::data::Example<>> {
 public:
  using Reader = std::function<torch::data::Example<>(at::ArrayRef<std::size_t>)>;
  Work(const Options& run_options, std::size_t examples, Reader read, WorkBatches::Reader read_all = {})
      : options(run_options), examples_(examples), read_(std::move(read)), read_all_(std::move(read_all)) {}

  torch::optional<std::size_t> size() const override { return examples_; }
  // Throws if the server has cancelled the round. With a data loader's workers, backward() throws instead. Do
  // not catch the exception.
  torch::data::Example<> get_batch(at::ArrayRef<std::size_t> indices) override { return read_(indices); }
  // Returns the data set to use in place of this object if an example has several inputs or targets.
  WorkBatches batches() const { return {examples_, read_all_}; }
  // Returns the classes of all examples, in the order of the data set. That does not count as training.
  at::Tensor labels() const { return read_labels_(); }
  // Returns the tensors that stay with this client from round to round; empty at first. They are never sent.
  // Throws ConfigError unless the loop was added with keeps_state.
  TensorMap& state() const;

  const Options& options;
  std::int64_t client = 0, round = 0;  // clients count from 0, rounds from 1
  double lr = 0;                       // client.lr, after its schedule
  std::size_t batch_size = 0;          // client.batch_size; all examples if that is 0
  std::int64_t steps = 0;              // client.local_steps, or else the batches in client.local_epochs
  std::int64_t epochs = 0;             // client.local_epochs
  TensorMap settings{};                // from the plan of the server's strategy
  std::int64_t samples = 0;            // set by a loop that trains on more or fewer examples than it reads
  MetricValues metrics{};              // set by the loop; run.metric names them as train_NAME

 private:
  std::size_t examples_;
  Reader read_;
  WorkBatches::Reader read_all_;
  std::function<at::Tensor()> read_labels_;
  TensorMap* state_ = nullptr;

  friend class LoopTrainer;
};

struct LoopTraits {
  bool keeps_state = false;  // the loop uses Work::state(), which needs a server and synchronous rounds
};

// Adds a choice of algorithm.name: FedAvg with your own local steps. loop(Net&, Work&) trains the module of
// add_model(), which has the global weights, and returns the mean loss. Several threads call it at once, each
// with its own module. DP-SGD is refused with it.
template <class Loop>
void add_loop(const std::string& name, Loop loop, LoopTraits traits = {}) {
  detail::register_loop(name, detail::adapt_loop(name, std::function(std::move(loop))), traits.keeps_state);
}

// Adds a choice of server.strategy: the server's side of a method. It needs synchronous rounds. Private runs,
// secure sums and trees take only the rules `update` and `after_round`.
void add_strategy(const std::string& name, const StrategyRules& rules);

// Adds a choice of topology.name: an all-reduce. The constructor takes nothing, or const Options&.
template <std::derived_from<Topology> Method>
void add_topology(const std::string& name) {
  detail::add_all_reduce(name, detail::construct<Method>);
}

// Adds a choice of sync.mode, constructed as in add_topology(). Private runs and secure sums refuse it.
template <std::derived_from<SyncPolicy> Method>
void add_sync_mode(const std::string& name) {
  detail::register_sync_policy(name, detail::construct<Method>);
}

// Copies the weights of a run's model.pt or model.safetensors, of a state_dict, or of torch::save() into the
// module. Throws FileError if they do not fit; the module is then unchanged.
void load(torch::nn::Module& net, const std::string& file);
// Returns copies of a module's parameters and buffers, and copies such tensors back.
TensorMap tensors_of(const torch::nn::Module& net);
void load(torch::nn::Module& net, const TensorMap& tensors);
template <class Pointer>
requires(!std::is_base_of_v<torch::nn::Module, Pointer>) void load(const Pointer& net,
                                                                   const std::string& file) {
  load(*detail::pointer_to(net), file);
}

}  // namespace gossamer
