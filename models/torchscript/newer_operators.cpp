#include "models/torchscript/newer_operators.h"

#include <ATen/ATen.h>
#include <ATen/ExpandUtils.h>
#include <ATen/WrapDimUtilsMulti.h>
#include <torch/csrc/jit/frontend/function_schema_parser.h>
#include <torch/csrc/jit/runtime/operator.h>
#include <torch/version.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <mutex>
#include <set>

#include "models/kernels/attention.h"
#include "models/torch_reason.h"

namespace gossamer {
namespace {

constexpr const char* kNeedsOperator = "needs the operator ";

// The values of a call, in the order and with the types of its schema.
using OperatorInputs = c10::ArrayRef<c10::IValue>;

c10::optional<at::Tensor> tensor_if_given(const c10::IValue& value) {
  return value.isNone() ? c10::nullopt : c10::make_optional(value.toTensor());
}

// Returns the axes in descending order, so that removing one does not move the next. None means all.
std::vector<std::int64_t> axes_from_last(const at::Tensor& x, const c10::IValue& axes) {
  const auto chosen =
      at::dim_list_to_bitset(axes.isNone() ? std::vector<std::int64_t>{} : axes.toIntVector(), x.dim());
  std::vector<std::int64_t> result;
  for (std::int64_t axis = x.dim() - 1; axis >= 0; --axis) {
    if (axes.isNone() || chosen[static_cast<std::size_t>(axis)]) result.push_back(axis);
  }
  return result;
}

c10::IValue supplied_attention(OperatorInputs in) {
  return plain_attention(in[0].toTensor(), in[1].toTensor(), in[2].toTensor(), tensor_if_given(in[3]),
                         in[4].toDouble(), in[5].toBool(), in[6].toOptional<double>(), in[7].toBool());
}

c10::IValue supplied_rms_norm(OperatorInputs in) {
  const at::Tensor& given = in[0].toTensor();
  const std::vector<std::int64_t> shape = in[1].toIntVector();
  const std::size_t axes = given.sizes().size();
  TORCH_CHECK(
      !shape.empty() && shape.size() <= axes && given.sizes().slice(axes - shape.size()).equals(shape),
      "RMSNorm over ", at::IntArrayRef(shape), " got an input of ", given.sizes());
  std::vector<std::int64_t> last;
  for (std::size_t axis = axes - shape.size(); axis < axes; ++axis)
    last.push_back(static_cast<std::int64_t>(axis));
  const bool is_double = given.scalar_type() == at::kDouble;
  const double epsilon = in[3].toOptional<double>().value_or(
      is_double ? std::numeric_limits<double>::epsilon() : double{std::numeric_limits<float>::epsilon()});
  const at::Tensor x = is_double ? given : given.to(at::kFloat);
  const at::Tensor y = x * at::rsqrt(x.square().mean(last, /*keepdim=*/true) + epsilon);
  return (in[2].isNone() ? y : y * in[2].toTensor()).to(given.scalar_type());
}

c10::IValue supplied_safe_softmax(OperatorInputs in) {
  const at::Tensor& x = in[0].toTensor();
  const at::Tensor is_hidden = x.eq(-HUGE_VAL).all(in[1].toInt(), /*keepdim=*/true);
  return x.masked_fill(is_hidden, 0)
      .softmax(in[1].toInt(), in[2].toOptional<at::ScalarType>())
      .masked_fill(is_hidden, 0);
}

// Returns the [outputs, inputs] matrix of the three-lobed Lanczos filter, widened if it shrinks an axis.
at::Tensor lanczos_matrix(std::int64_t inputs, std::int64_t outputs, c10::optional<double> factor) {
  const double step = factor ? 1 / *factor : static_cast<double>(inputs) / static_cast<double>(outputs);
  const auto centres = [](std::int64_t count) { return at::arange(count, at::kDouble) + 0.5; };
  const at::Tensor distance = (centres(inputs) - centres(outputs).unsqueeze(1) * step) / std::max(step, 1.0);
  const at::Tensor weights = distance.sinc() * (distance / 3).sinc() * distance.abs().lt(3);
  return weights / weights.sum(1, /*keepdim=*/true);
}

c10::IValue supplied_lanczos(OperatorInputs in) {
  at::Tensor x = in[0].toTensor();
  TORCH_CHECK(x.dim() == 4 && x.is_floating_point(), "Lanczos upsampling takes images of floats");
  for (const std::size_t axis : {0U, 1U}) {
    const std::int64_t inputs = x.size(2);
    c10::optional<double> factor;
    if (in[1].isNone()) factor = in[3].toDoubleVector().at(axis);
    const std::int64_t outputs = factor ? static_cast<std::int64_t>(static_cast<double>(inputs) * *factor)
                                        : in[1].toIntVector().at(axis);
    if (outputs != inputs) x = at::matmul(lanczos_matrix(inputs, outputs, factor).to(x.scalar_type()), x);
    x = x.transpose(2, 3);
  }
  return x.clone(at::MemoryFormat::Contiguous);
}

template <bool kAll>
c10::IValue supplied_any_all(OperatorInputs in) {
  const at::Tensor& x = in[0].toTensor();
  at::Tensor result = x.ne(0);
  for (const std::int64_t axis : axes_from_last(x, in[1]))
    result = kAll ? result.all(axis, in[2].toBool()) : result.any(axis, in[2].toBool());
  return x.scalar_type() == at::kByte ? result.to(at::kByte) : result;
}

template <bool kInPlace>
c10::IValue supplied_squeeze(OperatorInputs in) {
  at::Tensor x = kInPlace ? in[0].toTensor() : in[0].toTensor().alias();
  for (const std::int64_t axis : axes_from_last(x, in[1])) x = kInPlace ? x.squeeze_(axis) : x.squeeze(axis);
  return x;
}

// Implements the newer var() and std(); libtorch's correction is an integer, and its axes have no default.
template <bool kRoot, bool kWithMean>
c10::IValue supplied_variance(OperatorInputs in) {
  const at::Tensor& x = in[0].toTensor();
  const bool is_whole = in[1].isNone() || in[1].toIntVector().empty();
  const std::vector<std::int64_t> axes = axes_from_last(x, is_whole ? c10::IValue() : in[1]);
  double count = 1;
  for (const std::int64_t axis : axes) count *= static_cast<double>(x.size(axis));
  const double correction = in[2].isNone() ? 1 : in[2].toScalar().toDouble();
  const double factor = count / std::max(0.0, count - correction);
  // std() has the gradient 0 for equal values, unlike the root of var().
  at::Tensor spread = kRoot ? x.std(axes, /*unbiased=*/false, in[3].toBool()) * std::sqrt(factor)
                            : x.var(axes, /*unbiased=*/false, in[3].toBool()) * factor;
  if (!kWithMean) return spread;
  return c10::ivalue::Tuple::create(std::move(spread), x.mean(axes, in[3].toBool()));
}

// Implements linspace() with tensors as ends, which a trace has if they depend on a size.
c10::IValue supplied_linspace(OperatorInputs in) {
  const auto number = [](const c10::IValue& end) {
    return end.isTensor() ? end.toTensor().item() : end.toScalar();
  };
  return at::linspace(number(in[0]), number(in[1]), in[2].toInt(),
                      at::TensorOptions().dtype(in[3].toOptional<at::ScalarType>()));
}

// Implements the newer stft(). Both forms end with normalized, onesided, return_complex and align_to_window.
c10::IValue supplied_stft(OperatorInputs in) {
  const OperatorInputs last = in.slice(in.size() - 4);
  TORCH_CHECK(!last[3].toOptional<bool>().value_or(false),
              lacks_operator_clause("aten::stft with align_to_window"));
  const bool may_centre = in.size() > 9;
  return at::stft(in[0].toTensor(), in[1].toInt(), in[2].toOptional<std::int64_t>(),
                  in[3].toOptional<std::int64_t>(), tensor_if_given(in[4]), may_centre && in[5].toBool(),
                  may_centre ? in[6].toStringRef() : "reflect", last[0].toBool(), last[1].toOptional<bool>(),
                  last[2].toOptional<bool>());
}

c10::IValue supplied_pad_sequence(OperatorInputs in) {
  std::vector<at::Tensor> sequences = in[0].toTensorVector();
  const std::string& side = in[3].toStringRef();
  TORCH_CHECK(side == "left" || side == "right", "padding_side is ", side, "; left and right are accepted");
  if (side == "right") return at::pad_sequence(sequences, in[1].toBool(), in[2].toDouble());
  for (at::Tensor& sequence : sequences) sequence = sequence.flip(0);
  return at::pad_sequence(sequences, in[1].toBool(), in[2].toDouble()).flip(in[1].toBool() ? 1 : 0);
}

c10::IValue supplied_assertion(OperatorInputs in) {
  TORCH_CHECK(in[0].isTensor() ? in[0].toTensor().is_nonzero() : in[0].toScalar().toBool(),
              in[1].toStringRef());
  return {};
}

c10::IValue supplied_false(OperatorInputs /*in*/) { return false; }

struct SuppliedOperator {
  std::string schema;
  c10::IValue (*compute)(OperatorInputs);
};

std::vector<SuppliedOperator> supplied_operators() {
  const std::string spread =
      ".correction(Tensor self, int[1]? dim=None, *, Scalar? correction=None, bool keepdim=False)";
  const std::string steps =
      ", int steps, *, ScalarType? dtype=None, Layout? layout=None, Device? device=None, bool? "
      "pin_memory=None) "
      "-> Tensor";
  const std::string frames =
      "(Tensor self, int n_fft, int? hop_length=None, int? win_length=None, Tensor? window=None, ";
  const std::string spectrum =
      "bool normalized=False, bool? onesided=None, bool? return_complex=None, bool? align_to_window=None) -> "
      "Tensor";
  return {
      {"aten::scaled_dot_product_attention(Tensor query, Tensor key, Tensor value, Tensor? attn_mask=None, "
       "float dropout_p=0., bool is_causal=False, *, float? scale=None, bool enable_gqa=False) -> Tensor",
       supplied_attention},
      {"aten::rms_norm(Tensor input, int[] normalized_shape, Tensor? weight=None, float? eps=None) -> Tensor",
       supplied_rms_norm},
      {"aten::_safe_softmax(Tensor self, int dim, ScalarType? dtype=None) -> Tensor", supplied_safe_softmax},
      {"aten::_upsample_lanczos2d_aa.vec(Tensor input, int[]? output_size, bool align_corners, "
       "float[]? scale_factors) -> Tensor",
       supplied_lanczos},
      {"aten::all.dims(Tensor self, int[]? dim=None, bool keepdim=False) -> Tensor", supplied_any_all<true>},
      {"aten::any.dims(Tensor self, int[]? dim=None, bool keepdim=False) -> Tensor", supplied_any_all<false>},
      {"aten::squeeze.dims(Tensor(a) self, int[] dim) -> Tensor(a)", supplied_squeeze<false>},
      {"aten::squeeze_.dims(Tensor(a!) self, int[] dim) -> Tensor(a!)", supplied_squeeze<true>},
      {"aten::var" + spread + " -> Tensor", supplied_variance<false, false>},
      {"aten::std" + spread + " -> Tensor", supplied_variance<true, false>},
      {"aten::var_mean" + spread + " -> (Tensor, Tensor)", supplied_variance<false, true>},
      {"aten::std_mean" + spread + " -> (Tensor, Tensor)", supplied_variance<true, true>},
      {"aten::linspace.Tensor_Tensor(Tensor start, Tensor end" + steps, supplied_linspace},
      {"aten::linspace.Tensor_Scalar(Tensor start, Scalar end" + steps, supplied_linspace},
      {"aten::linspace.Scalar_Tensor(Scalar start, Tensor end" + steps, supplied_linspace},
      {"aten::stft" + frames + spectrum, supplied_stft},
      {"aten::stft.center" + frames + "bool center=True, str pad_mode=\"reflect\", " + spectrum,
       supplied_stft},
      {"aten::pad_sequence(Tensor[] sequences, bool batch_first=False, float padding_value=0., "
       "str padding_side=\"right\") -> Tensor",
       supplied_pad_sequence},
      {"aten::_assert_async.msg(Tensor self, str assert_msg) -> ()", supplied_assertion},
      {"aten::_assert_scalar(Scalar self, str assert_msg) -> ()", supplied_assertion},
      {"aten::_is_all_true(Tensor self) -> Tensor",
       [](OperatorInputs in) -> c10::IValue { return in[0].toTensor().all(); }},
      {"aten::_is_any_true(Tensor self) -> Tensor",
       [](OperatorInputs in) -> c10::IValue { return in[0].toTensor().any(); }},
      {"aten::broadcast_shapes(int[] a, int[] b) -> int[]",
       [](OperatorInputs in) -> c10::IValue {
         return at::infer_size(in[0].toIntVector(), in[1].toIntVector());
       }},
      {"prim::itemsize(Tensor a) -> int",
       [](OperatorInputs in) -> c10::IValue { return in[0].toTensor().element_size(); }},
      {"prim::nbytes(Tensor a) -> int",
       [](OperatorInputs in) -> c10::IValue { return static_cast<std::int64_t>(in[0].toTensor().nbytes()); }},
      {"aten::_is_tracing() -> bool", supplied_false},
      {"prim::is_xla(Tensor a) -> bool", supplied_false},
      {"prim::is_mtia(Tensor a) -> bool", supplied_false},
      {"prim::is_maia(Tensor a) -> bool", supplied_false},
  };
}

// Returns whether libtorch has the operator, perhaps with further arguments, or SymInt in place of int.
bool has_libtorch_operator(const c10::FunctionSchema& wanted) {
  const auto is_as_wide = [](const c10::Argument& ours, const c10::Argument& theirs) {
    return ours.name() == theirs.name() && ours.type()->isSubtypeOf(*theirs.type());
  };
  return std::ranges::any_of(
      torch::jit::getAllOperatorsFor(c10::Symbol::fromQualString(wanted.name())), [&](const auto& known) {
        const std::vector<c10::Argument>&ours = wanted.arguments(), &theirs = known->schema().arguments();
        return known->schema().overload_name() == wanted.overload_name() && theirs.size() >= ours.size() &&
               std::equal(ours.begin(), ours.end(), theirs.begin(), is_as_wide);
      });
}

// Registers an operator with the interpreter only, not the dispatcher: autograd sees the operators that it
// calls. An older form of the operator stays, and takes the calls that fit it.
void supply_operator(const SuppliedOperator& supplied) {
  const c10::FunctionSchema schema = torch::jit::parseSchema(supplied.schema);
  if (has_libtorch_operator(schema)) return;
  // Renames the overload, or the interpreter would confuse it with libtorch's of the same name.
  std::string renamed = supplied.schema;
  renamed.insert(renamed.find('('), schema.overload_name().empty() ? ".supplied" : "_supplied");
  const std::size_t inputs = schema.arguments().size(), outputs = schema.returns().size();
  const auto operation = [compute = supplied.compute, inputs, outputs](torch::jit::Stack& stack) {
    c10::IValue result = compute(torch::jit::last(stack, inputs));
    torch::jit::drop(stack, inputs);
    if (outputs == 1) {
      stack.push_back(std::move(result));
    } else if (outputs > 1) {
      for (const c10::IValue& element : result.toTupleRef().elements()) stack.push_back(element);
    }
  };
  // An operator without a result is declared to have side effects, or it would be dropped as dead code.
  const auto effects =
      outputs == 0 ? c10::AliasAnalysisKind::CONSERVATIVE : c10::AliasAnalysisKind::FROM_SCHEMA;
  torch::jit::registerOperator(torch::jit::Operator(renamed, torch::jit::Operation(operation), effects));
}

// The names of the registered stubs; process-wide, like libtorch's table of operators.
struct OperatorStubs {
  std::mutex mutex;
  std::set<std::string> names;
};

OperatorStubs& registered_stubs() {
  static OperatorStubs stubs;
  return stubs;
}

}  // namespace

void supply_newer_operators() {
  static std::once_flag once;
  std::call_once(once, [] { std::ranges::for_each(supplied_operators(), supply_operator); });
}

void add_operator_stub(const std::string& name) {
  OperatorStubs& stubs = registered_stubs();
  const std::lock_guard<std::mutex> lock(stubs.mutex);
  if (!stubs.names.insert(name).second) return;
  const auto refuse = [name](torch::jit::Stack&) { throw std::runtime_error(lacks_operator_clause(name)); };
  // The alias analysis is conservative, or an in-place call would be dropped as dead code. The schema names
  // one argument, or libtorch would save the call without any.
  torch::jit::registerOperator(torch::jit::Operator(name + "(Any first, ...) -> Tensor",
                                                    torch::jit::Operation(refuse),
                                                    c10::AliasAnalysisKind::CONSERVATIVE));
}

std::vector<std::string> operator_stubs() {
  OperatorStubs& stubs = registered_stubs();
  const std::lock_guard<std::mutex> lock(stubs.mutex);
  return {stubs.names.begin(), stubs.names.end()};
}

std::string lacks_operator_clause(const std::string& name) {
  return kNeedsOperator + name +
         ", which libtorch " TORCH_VERSION
         " lacks; write that step with other operators, or train the module in a Python loop";
}

std::optional<std::string> stub_error_clause(const std::exception& error) {
  std::string reason = torch_reason(error);
  if (!reason.starts_with(kNeedsOperator)) return std::nullopt;
  return reason;
}

}  // namespace gossamer
