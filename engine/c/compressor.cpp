// The functions of gossamer.h for a compressor outside a run.
#include "compression/compressor.h"
#include "core/settings/run_kind.h"

#include <cmath>

#include "core/error.h"
#include "engine/c/tensors.h"
#include "engine/defaults/defaults.h"

namespace gossamer {
namespace {

void check_compressor_keys(const Options& options) {
  for (const OptionSpec& spec : options.schema().specs()) {
    const bool is_of_updates = spec.key.starts_with("compression.") &&
                               !spec.key.starts_with("compression.down") &&
                               spec.key != "compression.all_reduce";
    if (options.changed(spec.key) && !is_of_updates && spec.key != "run.seed")
      throw ConfigError(spec.key + " = " + options.raw(spec.key) +
                        ": a compressor takes compression.up with its settings, and run.seed; leave it out");
  }
  if (compresses_with(options, UpdateMethod::automatic))
    throw ConfigError("compression.up = auto: chooses by the rounds of a run; name a method");
  options.check_methods();
}

}  // namespace

class StandaloneCompressor {
 public:
  StandaloneCompressor(const Options& options, LoopTensors tensors)
      : layout_(tensors_by_name(tensors)),
        seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
        needs_loss_(compresses_with(options, UpdateMethod::esgd)),
        method_(up_compressors().make(options, layout_)),
        state_(method_->state_floats(), 0.0F) {}

  std::span<const std::byte> encode(LoopTensors tensors, Round round, double loss) {
    if (round < 1) throw wrong_call_error("round = " + std::to_string(round) + "; expected 1 or more");
    if (needs_loss_ && !std::isfinite(loss))
      throw wrong_call_error("compression.up = esgd: needs the training loss, which is missing");
    Rng rng(seed_, Purpose::compression, 0, static_cast<std::uint64_t>(round));
    encoded_ = method_->compress(SharedFloats::of(flatten_loop_tensors(layout_, tensors)), state_,
                                 {round, loss}, rng);
    return encoded_.payload.bytes;
  }

  void decode(std::span<const std::byte> bytes, LoopTensors tensors) const {
    // Copy the bytes, since decompress() expects them aligned like a frame's payload.
    const Compressed content{layout_.size(), SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end()))};
    FloatBuffer values(layout_.size());
    if (const auto read = method_->decompress(content, values); !read)
      throw CallError(GOSSAMER_ERROR_VALUE, "the bytes are not this compressor's: " + read.fault().reason);
    load_model(layout_.tensors(), values, tensors);
  }

  std::span<float> state() { return state_; }

 private:
  ParameterLayout layout_;
  std::uint64_t seed_;
  bool needs_loss_;
  std::unique_ptr<Compressor> method_;
  FloatBuffer state_;
  Compressed encoded_;
};

}  // namespace gossamer

struct gossamer_compressor : gossamer::StandaloneCompressor {  // NOLINT(readability-identifier-naming)
  using StandaloneCompressor::StandaloneCompressor;
};

using gossamer::catch_as_status;
using gossamer::checked_span;
using gossamer::not_null;

gossamer_status gossamer_compressor_open(const char* const* settings, size_t count,
                                         const gossamer_tensor* tensors, size_t tensor_count,
                                         gossamer_compressor** compressor) {
  return catch_as_status([&] {
    *not_null(compressor, "compressor") = nullptr;
    gossamer::Options options = gossamer::parse_c_settings(settings, count);
    gossamer::check_compressor_keys(options);
    gossamer::choose_momentum_correction(options);
    *compressor =
        std::make_unique<gossamer_compressor>(options, checked_span(tensors, tensor_count, "tensors"))
            .release();
  });
}

gossamer_status gossamer_encode(gossamer_compressor* compressor, const gossamer_tensor* tensors, size_t count,
                                int64_t round, double loss, const void** bytes, size_t* size) {
  return catch_as_status([&] {
    *not_null(bytes, "bytes") = nullptr;
    *not_null(size, "size") = 0;
    const auto encoded =
        not_null(compressor, "compressor")->encode(checked_span(tensors, count, "tensors"), round, loss);
    *bytes = encoded.data();
    *size = encoded.size();
  });
}

gossamer_status gossamer_decode(gossamer_compressor* compressor, const void* bytes, size_t size,
                                const gossamer_tensor* tensors, size_t count) {
  return catch_as_status([&] {
    not_null(compressor, "compressor")
        ->decode(checked_span(static_cast<const std::byte*>(bytes), size, "bytes"),
                 checked_span(tensors, count, "tensors"));
  });
}

gossamer_status gossamer_compressor_state(gossamer_compressor* compressor, float** state, size_t* count) {
  return catch_as_status([&] {
    const std::span<float> floats = not_null(compressor, "compressor")->state();
    *not_null(state, "state") = floats.data();
    *not_null(count, "count") = floats.size();
  });
}

void gossamer_compressor_close(gossamer_compressor* compressor) {
  std::default_delete<gossamer_compressor>()(compressor);
}
