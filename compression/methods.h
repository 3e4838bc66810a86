#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "compression/compressor.h"
#include "compression/method.h"

namespace gossamer {

// Values that share a statistic in int8 and QSGD, and a chunk of random bits.
inline constexpr std::size_t kBlockFloats = 512;

// A method without state that takes a residual into account in the same passes: all it writes is write().
class FusedMethod : public Method {
 public:
  std::optional<std::size_t> encode(std::span<const float> values, std::span<float>, EncodeContext context,
                                    std::span<std::byte> payload) const final {
    return write(values, nullptr, context, payload);
  }
  std::optional<std::size_t> encode_with_residual(std::span<const float> values, std::span<float> residual,
                                                  EncodeContext context,
                                                  std::span<std::byte> payload) const final {
    return write(values, residual.data(), context, payload);
  }

 private:
  // As encode(), or, where `residual` is not null, as encode_with_residual().
  virtual std::optional<std::size_t> write(std::span<const float> values, float* residual,
                                           EncodeContext context, std::span<std::byte> payload) const = 0;
};

// What goes wrong in compression is made up for in the next message: values + residual is sent, and what was
// not sent of it is the next residual (Seide et al. 2014; Stich, Cordonnier, Jaggi: "Sparsified SGD with
// memory", NeurIPS 2018). Its state is the residual, then that of `inner`.
std::unique_ptr<Method> make_error_feedback(std::unique_ptr<Method> inner);

// What momentum_correction.cpp does with the momentum of what has been sent.
enum class Masking { unless_all_is_sent, always, never };
struct MomentumSettings {
  float factor = 0.9F;
  bool nesterov = false;
  Masking masking = Masking::unless_all_is_sent;
  float clip = 0;  // the Euclidean norm that a piece has at most before it is accumulated; 0: any
};
// Momentum before the method instead of behind it (Lin, Han, Mao, Wang, Dally: "Deep gradient compression",
// ICLR 2018): what a value adds up to while it waits to be sent has the momentum that it would have had.
// Over any method; the state is the momentum and then the method's.
std::unique_ptr<Method> make_momentum_correction(std::unique_ptr<Method> inner, MomentumSettings settings);

// A method for pieces of a shape, in elements by dimension; of none that is known, where it is empty.
using MakeMethod = std::function<std::unique_ptr<Method>(std::span<const std::int64_t> shape)>;

// A compressor that gives each piece of the layout to a method of its shape. What compression.skip names or
// is shorter than compression.min_size is given to one that leaves nothing out, and what is no parameter
// travels as it is.
std::unique_ptr<Compressor> make_pieces(const Options& options, const ParameterLayout& layout,
                                        const MakeMethod& make, const MakeMethod& make_short);

// One line a method; what each does is at the top of its file.
std::unique_ptr<Method> make_dense();
std::unique_ptr<Method> make_fp16(const Options&);
std::unique_ptr<Method> make_scaled_fp16(const Options&);
std::unique_ptr<Method> make_bf16(const Options&);
std::unique_ptr<Method> make_int8(const Options&);
std::unique_ptr<Method> make_one_bit(const Options&);
std::unique_ptr<Method> make_terngrad(const Options&);
std::unique_ptr<Method> make_qsgd(const Options&);
std::unique_ptr<Method> make_top_k(const Options&);
std::unique_ptr<Method> make_adacomp(const Options&);
std::unique_ptr<Method> make_dgc(const Options&);
std::unique_ptr<Method> make_esgd(const Options&);
std::unique_ptr<Method> make_random_k(const Options&);
std::unique_ptr<Method> make_random_mask(const Options&);
std::unique_ptr<Method> make_threshold(const Options&);
std::unique_ptr<Method> make_wangni(const Options&);
std::unique_ptr<Method> make_bounded_error(const Options&);
std::unique_ptr<Method> make_sketched(const Options&);
std::unique_ptr<Method> make_eden(const Options&);
std::unique_ptr<Method> make_powersgd(const Options&, std::span<const std::int64_t> shape);
std::unique_ptr<Method> make_low_rank(const Options&, std::span<const std::int64_t> shape);

// What the configuration puts around a method for updates: a residual, and momentum correction.
struct Memories {
  bool residual = false;
  std::optional<MomentumSettings> momentum;
};
// Of the method of that name, which has to be one of the above. Throws ConfigError where it refuses them.
Memories memories_of(const std::string& method, const Options& options);
std::unique_ptr<Method> with_memories(std::unique_ptr<Method> method, const Memories& memories);

// compression.up = auto: what one of a few methods makes of each message (choice.h).
std::unique_ptr<Compressor> make_choice(const Options&, const ParameterLayout& layout);

// That of compression.up, which is neither `none` nor `auto`, without error feedback.
std::unique_ptr<Method> make_up_method(const Options&, std::span<const std::int64_t> shape);

// Whole models in the form of core/tensors/narrow_form.h.
std::unique_ptr<Compressor> make_narrow_models(const ParameterLayout& layout);

}  // namespace gossamer
