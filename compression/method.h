#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

namespace gossamer {

// What a method promises of decoded(x), for those that combine it with others.
struct CompressorTraits {
  bool linear = false;              // decoded(a x + b y) = a decoded(x) + b decoded(y), with the same draws
  bool unbiased = false;            // E decoded(x) = x
  bool norm_nonincreasing = false;  // |decoded(x)| <= |x|, in the Euclidean norm
  bool telescopes = false;  // the sum of all x is that of all decoded(x), and what the state begins with
  bool fades = false;       // it would telescope, but each message drops a part of the residual
};

// What a message may depend on besides its values.
struct EncodeContext {
  std::uint64_t key = 0;   // names its stream of random bits (lanes-inl.h)
  std::int64_t round = 0;  // that it belongs to
  double loss = 0;         // of the training that it comes from (MessageContext)
  float clip_share = 1;    // of MomentumSettings::clip: the pieces of a tensor keep its bound together
};

// Momentum that values go through before they are encoded: velocity <- factor * velocity + scale * values,
// one after the other. The velocity is as long as the values.
struct Momentum {
  float* velocity;
  float factor, scale;
};

// What encode_velocity() says besides the length.
struct EncodedVelocity {
  std::size_t bytes;
  // All the places where the residual is zero and the velocity may not be, in what is behind the payload;
  // none where they are not known.
  std::optional<std::span<const std::uint32_t>> settled;
};

// One method of compression, as arithmetic on spans: of a piece of the vector, which is a tensor or, where
// tensors do not matter to the method, a run of them. Immutable; allocates nothing a call.
class Method {
 public:
  virtual ~Method() = default;

  virtual CompressorTraits traits() const noexcept = 0;
  // Whether each tensor is a piece of its own.
  virtual bool by_tensor() const noexcept { return false; }
  // What the sender of a piece of so many floats keeps from one message to the next.
  virtual std::size_t state_floats(std::size_t) const noexcept { return 0; }
  // Whether that begins with a float for each value: what has not been sent of it, which is zero where all of
  // it has.
  virtual bool has_residual() const noexcept { return false; }
  // The longest payload of so many floats; the length of any, where it is fixed.
  virtual std::size_t most_bytes(std::size_t floats) const noexcept = 0;
  virtual bool has_fixed_length() const noexcept { return true; }
  // What encode() works in besides, of any content before and after.
  virtual std::size_t scratch_bytes(std::size_t) const noexcept { return 0; }
  // The memory that encode() is given for so many floats.
  std::size_t room_bytes(std::size_t floats) const noexcept {
    return most_bytes(floats) + scratch_bytes(floats);
  }

  // Writes the payload to the beginning of `payload`, which is room_bytes() long, and returns its length;
  // none where a value, or one of the state, is NaN or infinite. `state` is state_floats() floats, zeros
  // before the first message. `values` is not empty.
  virtual std::optional<std::size_t> encode(std::span<const float> values, std::span<float> state,
                                            EncodeContext context, std::span<std::byte> payload) const = 0;
  // Encodes values + residual, and leaves in the residual what the payload leaves out. `state` is the
  // residual, as long as the values, and behind it what encode() takes. The same payload and state, bit for
  // bit, as adding, encode() and subtracting the decoded, which is what it does unless a method does it in
  // fewer passes.
  virtual std::optional<std::size_t> encode_with_residual(std::span<const float> values,
                                                          std::span<float> state, EncodeContext context,
                                                          std::span<std::byte> payload) const;
  // encode() and encode_with_residual() of the velocity, after the values have gone into it: the same as one
  // after the other, bit for bit, in fewer passes where a method has them.
  virtual std::optional<EncodedVelocity> encode_velocity(std::span<const float> values,
                                                         const Momentum& momentum, std::span<float> state,
                                                         EncodeContext context,
                                                         std::span<std::byte> payload) const;
  virtual std::optional<EncodedVelocity> encode_velocity_with_residual(std::span<const float> values,
                                                                       const Momentum& momentum,
                                                                       std::span<float> state,
                                                                       EncodeContext context,
                                                                       std::span<std::byte> payload) const;

  // Whether the payload is one that encode() could have written of so many floats, apart from the values in
  // it: what add() relies on.
  virtual bool is_valid(std::span<const std::byte> payload, std::size_t floats) const noexcept = 0;
  // sum += weight * decoded, of a valid payload.
  virtual void add(std::span<const std::byte> payload, float weight, std::span<float> sum) const noexcept = 0;

  // Set for a `linear` method whose payload ends with so many floats that add up under one key. Before them
  // is EncodeContext::key, or nothing. Such a method works under a secure sum (summed_form.h).
  virtual std::optional<std::size_t> summable_floats(std::size_t) const noexcept { return std::nullopt; }
};

}  // namespace gossamer
