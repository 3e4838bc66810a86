#include "models/torchscript/script_input_choice.h"

#include <ATen/CPUGeneratorImpl.h>
#include <ATen/record_function.h>
#include <c10/util/ScopeExit.h>
#include <torch/torch.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "models/torch_reason.h"
#include "models/torchscript/newer_operators.h"

namespace gossamer {
namespace {

struct InputMismatch {
  std::string reason;
  bool has_run = false;  // forward() has run on some batch
  bool is_of_output = false;
};

// Calls `predict`, and checks the input shapes of its LSTMs. From libtorch 2 on they run in oneDNN, which
// takes any shape and reads a part of it; PyTorch's check is in Python, and a trace leaves it out.
at::Tensor predict_with_lstm_checks(const InputTrial& predict, const ScriptInputs& inputs,
                                    const at::Tensor& features) {
  thread_local bool fits = true;
  const auto watch = [](const at::RecordFunction& call) -> std::unique_ptr<at::ObserverContext> {
    if (std::string_view(call.name()) != "aten::mkldnn_rnn_layer") return nullptr;
    const at::Tensor &input = call.inputs()[0].toTensor(), &weights = call.inputs()[1].toTensor();
    fits = fits && input.dim() == 3 && input.size(2) == weights.size(1);
    return nullptr;
  };
  fits = true;
  const at::CallbackHandle handle =
      at::addThreadLocalCallback(at::RecordFunctionCallback(watch).needsInputs(true));
  const auto removal = c10::make_scope_exit([&] { at::removeCallback(handle); });
  at::Tensor prediction = predict(inputs, features);
  if (!fits) throw std::runtime_error("an LSTM expects three axes, of which the last has its input_size");
  return prediction;
}

// Returns why the inputs do not fit. Tries two batch sizes, since torch.jit.trace() can hard-code one.
std::optional<InputMismatch> find_input_mismatch(const ScriptInputs& inputs, ScriptOutputs& outputs,
                                                 const InputTrial& predict) {
  for (const std::int64_t examples : {2, 3}) {
    at::Tensor prediction;
    try {
      prediction = predict_with_lstm_checks(predict, inputs, inputs.zeros(examples));
    } catch (const std::exception& error) {
      if (const auto clause = stub_error_clause(error)) return InputMismatch{*clause, true};
      const std::string reason =
          "forward() fails on a batch of " + inputs.text(examples) + ": " + torch_reason(error);
      if (examples == 2) return InputMismatch{reason};
      return InputMismatch{
          reason +
              "; it takes 2 examples, and batches have other sizes too: a scripted module takes all of them, "
              "unlike a trace",
          true};
    }
    if (const auto objection = outputs.infer_layout(prediction, examples))
      return InputMismatch{*objection, true, true};
  }
  return std::nullopt;
}

// Returns whether two input forms give different predictions; only the user can tell which is meant.
bool predictions_differ(const ScriptInputs& chosen, const ScriptInputs& other, const InputTrial& predict) {
  constexpr double kRounding = 1e-4;
  const at::Tensor features = other.random(2, at::detail::createCPUGenerator(1));
  try {
    const at::Tensor first = predict(chosen, features),
                     second = predict_with_lstm_checks(predict, other, features);
    return first.squeeze().sizes() == second.squeeze().sizes() &&
           !at::allclose(first.squeeze(), second.squeeze(), kRounding, kRounding, /*equal_nan=*/true);
  } catch (const std::exception&) {
    return false;
  }
}

}  // namespace

InputChoice choose_input_form(std::span<const ScriptInputs> candidates, ScriptOutputs& outputs,
                              const InputTrial& predict) {
  std::vector<InputMismatch> misfits;
  for (const ScriptInputs& inputs : candidates) {
    if (const auto misfit = find_input_mismatch(inputs, outputs, predict)) {
      misfits.push_back(*misfit);
      continue;
    }
    if (!misfits.empty() || inputs.is_unchanged() || candidates.size() < 2 ||
        !predictions_differ(inputs, candidates[1], predict))
      return {&inputs, ""};
    return {&inputs,
            "gets batches of " + inputs.text(2) + " floats, but also takes " + candidates[1].text(2) +
                " and then predicts otherwise; say which with model.arrays = converted or unchanged"};
  }
  if (const auto ran = std::ranges::find_if(misfits, &InputMismatch::is_of_output); ran != misfits.end())
    return {nullptr, ran->reason, &candidates[ran - misfits.begin()]};
  if (const auto ran = std::ranges::find_if(misfits, &InputMismatch::has_run); ran != misfits.end())
    return {nullptr, ran->reason};
  const bool has_second = misfits.size() > 1 && !candidates.front().is_unchanged();
  return {nullptr, misfits.front().reason + (has_second ? "; and " + misfits[1].reason : "")};
}

}  // namespace gossamer
