#include "models/kernels/tap_kernels.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "core/buffers.h"
#include "models/kernels/product_kernels.h"

namespace gossamer {
namespace {

// Output pixels per group of examples, roughly; a group stays in the cache from tap to tap.
constexpr std::size_t kGroupPixels = 2048;
// With fewer input channels a tap's product is too short, so all taps of a pixel are copied into one row, a
// patch.
constexpr std::size_t kLeastTapChannels = 32;

bool uses_patches(const TapShape& shape) { return shape.in < kLeastTapChannels; }
std::size_t tap_count(const TapShape& shape) { return shape.height.kernel * shape.width.kernel; }
std::size_t input_pixels(const TapShape& shape) { return shape.height.input * shape.width.input; }
std::size_t output_pixels(const TapShape& shape) { return shape.height.output() * shape.width.output(); }

// Returns the input coordinate that a tap reads for an output; one before the image wraps to a large number.
std::size_t input_coordinate_of_tap(const TapAxis& axis, std::size_t output, std::size_t tap) {
  return output * axis.stride + tap * axis.dilation - axis.padding;
}

struct OutputRange {
  std::size_t begin, end;
  std::size_t size() const { return end - begin; }
};

OutputRange unpadded_outputs(const TapAxis& axis, std::size_t tap) {
  OutputRange range{0, axis.output()};
  while (range.size() > 0 && input_coordinate_of_tap(axis, range.begin, tap) >= axis.input) ++range.begin;
  while (range.size() > 0 && input_coordinate_of_tap(axis, range.end - 1, tap) >= axis.input) --range.end;
  return range;
}

std::size_t unpadded_pixels(const TapShape& shape, std::size_t tap) {
  return unpadded_outputs(shape.height, tap / shape.width.kernel).size() *
         unpadded_outputs(shape.width, tap % shape.width.kernel).size();
}

// Returns the taps that take part in the products. An arranged weight is [out, these taps, in].
std::vector<std::uint32_t> used_taps(const TapShape& shape) {
  std::vector<std::uint32_t> taps;
  for (std::uint32_t tap = 0; tap < tap_count(shape); ++tap) {
    if (uses_patches(shape) || unpadded_pixels(shape, tap) > 0) taps.push_back(tap);
  }
  return taps;
}

std::size_t examples_per_group(const TapShape& shape) {
  return std::clamp<std::size_t>(kGroupPixels / output_pixels(shape), 1, shape.examples);
}

// A group of examples: their number, and their offsets in x and in y.
struct ExampleGroup {
  std::size_t examples, x, y;
};

std::vector<ExampleGroup> example_groups(const TapShape& shape) {
  std::vector<ExampleGroup> groups;
  for (std::size_t first = 0; first < shape.examples; first += examples_per_group(shape)) {
    groups.push_back({std::min(examples_per_group(shape), shape.examples - first),
                      first * input_pixels(shape) * shape.in, first * output_pixels(shape) * shape.out});
  }
  return groups;
}

// The pixels of a group that one tap connects, example by example.
struct TapPixels {
  std::size_t per_example, weight;  // `weight`: the tap's first float in an arranged row
  std::vector<std::uint32_t> inputs{}, outputs{};
};

std::vector<TapPixels> tap_pixels(const TapShape& shape) {
  const TapAxis &height = shape.height, &width = shape.width;
  const std::size_t examples = examples_per_group(shape), output_rows = height.output(),
                    output_columns = width.output();
  std::vector<TapPixels> all;
  for (const std::size_t tap : used_taps(shape)) {
    const std::size_t tap_row = tap / width.kernel, tap_column = tap % width.kernel;
    const OutputRange rows = unpadded_outputs(height, tap_row), columns = unpadded_outputs(width, tap_column);
    TapPixels pixels{rows.size() * columns.size(), all.size() * shape.in};
    pixels.inputs.reserve(examples * pixels.per_example);
    pixels.outputs.reserve(examples * pixels.per_example);
    for (std::size_t example = 0; example < examples; ++example) {
      for (std::size_t row = rows.begin; row < rows.end; ++row) {
        const std::size_t input =
            (example * height.input + input_coordinate_of_tap(height, row, tap_row)) * width.input;
        const std::size_t output = (example * output_rows + row) * output_columns;
        for (std::size_t column = columns.begin; column < columns.end; ++column) {
          pixels.inputs.push_back(
              static_cast<std::uint32_t>(input + input_coordinate_of_tap(width, column, tap_column)));
          pixels.outputs.push_back(static_cast<std::uint32_t>(output + column));
        }
      }
    }
    all.push_back(std::move(pixels));
  }
  return all;
}

// Iterates over the output pixels in parts, and holds the patches of the current part.
class PatchRows {
 public:
  explicit PatchRows(const TapShape& shape)
      : shape_(shape), length_(tap_count(shape) * shape.in), all_(shape.examples * output_pixels(shape)) {
    values_.resize(std::min(kRows, all_) * length_);
  }

  // Moves to the next part. Returns false after the last one.
  bool next() {
    first_ += rows_;
    rows_ = std::min(kRows, all_ - first_);
    return rows_ > 0;
  }
  std::size_t first() const { return first_; }
  std::size_t rows() const { return rows_; }
  MatrixLines<float> patch_buffer() { return {values_.data(), length_}; }
  MatrixLines<const float> copy_patches(const float* x) {
    std::ranges::fill(values_, 0.0F);
    for_each_run([&](float* patch, std::size_t at, std::size_t count) { std::copy_n(x + at, count, patch); });
    return {values_.data(), length_};
  }
  void add_to(float* x) {
    for_each_run([&](const float* patch, std::size_t at, std::size_t count) {
      for (std::size_t i = 0; i < count; ++i) x[at + i] += patch[i];
    });
  }

 private:
  static constexpr std::size_t kRows = 240;

  // Calls use(patch, at, count) for each run of `count` patch floats that match the images' from `at` on.
  template <class Use>
  void for_each_run(const Use& use) {
    const TapAxis &height = shape_.height, &width = shape_.width;
    const std::size_t rows = height.output(), columns = width.output();
    for (std::size_t pixel = first_; pixel < first_ + rows_; ++pixel) {
      const std::size_t column = pixel % columns, row = pixel / columns % rows,
                        example = pixel / columns / rows;
      for (std::size_t tap = 0; tap < width.kernel;) {
        const std::size_t left = input_coordinate_of_tap(width, column, tap);
        const bool inside = left < width.input;
        const std::size_t taps =
            inside && width.dilation == 1 ? std::min(width.kernel - tap, width.input - left) : 1;
        for (std::size_t tap_row = 0; inside && tap_row < height.kernel; ++tap_row) {
          const std::size_t top = input_coordinate_of_tap(height, row, tap_row);
          if (top >= height.input) continue;
          use(values_.data() + (pixel - first_) * length_ + (tap_row * width.kernel + tap) * shape_.in,
              ((example * height.input + top) * width.input + left) * shape_.in, taps * shape_.in);
        }
        tap += taps;
      }
    }
  }

  TapShape shape_;
  std::size_t length_, all_, first_ = 0, rows_ = 0;
  FloatBuffer values_;
};

// The inverse of arrange_weight(), with zeros for the unused taps.
void restore_weight_order(const TapShape& shape, const float* arranged, float* weight) {
  const std::vector<std::uint32_t> taps = used_taps(shape);
  const std::size_t step = tap_count(shape);
  for (std::size_t out = 0; out < shape.out; ++out, weight += shape.in * step) {
    if (taps.size() == step && step > 1) {
      transpose_matrix({arranged + out * step * shape.in, shape.in}, step, shape.in, {weight, step});
      continue;
    }
    std::fill_n(weight, shape.in * step, 0.0F);
    for (const std::size_t tap : taps) {
      for (std::size_t in = 0; in < shape.in; ++in) weight[in * step + tap] = *arranged++;
    }
  }
}

}  // namespace

bool is_mostly_padding(const TapShape& shape) {
  std::size_t inside = 0;
  for (std::size_t tap = 0; tap < tap_count(shape); ++tap) inside += unpadded_pixels(shape, tap);
  return 2 * inside < tap_count(shape) * output_pixels(shape);
}

std::size_t arranged_weight_size(const TapShape& shape) {
  return shape.out * used_taps(shape).size() * shape.in;
}

void arrange_weight(const TapShape& shape, const float* weight, float* arranged) {
  const std::vector<std::uint32_t> taps = used_taps(shape);
  const std::size_t step = tap_count(shape);
  for (std::size_t out = 0; out < shape.out; ++out, weight += shape.in * step) {
    if (taps.size() == step && step > 1) {
      transpose_matrix({weight, step}, shape.in, step, {arranged + out * step * shape.in, shape.in});
      continue;
    }
    for (const std::size_t tap : taps) {
      for (std::size_t in = 0; in < shape.in; ++in) *arranged++ = weight[in * step + tap];
    }
  }
}

void convolve_taps(const TapShape& shape, const float* x, const float* arranged, const float* bias,
                   float* y) {
  const std::size_t length = arranged_weight_size(shape) / shape.out;
  if (uses_patches(shape)) {
    for (PatchRows patches(shape); patches.next();) {
      const MatrixLines<float> result{y + patches.first() * shape.out, shape.out};
      multiply_matrices({patches.rows(),
                         shape.out,
                         length,
                         {patches.copy_patches(x)},
                         {{arranged, length}, true},
                         result,
                         0,
                         1,
                         bias});
    }
    return;
  }
  const std::vector<TapPixels> taps = tap_pixels(shape);
  const FloatBuffer start =
      bias == nullptr ? FloatBuffer(shape.out, 0.0F) : FloatBuffer(bias, bias + shape.out);
  for (const ExampleGroup& group : example_groups(shape)) {
    for (std::size_t pixel = 0; pixel < group.examples * output_pixels(shape); ++pixel)
      std::ranges::copy(start, y + group.y + pixel * shape.out);
    for (const TapPixels& tap : taps) {
      const ProductFactor inputs{{x + group.x, shape.in, tap.inputs.data()}};
      const ProductFactor weight{{arranged + tap.weight, length}, true};
      const MatrixLines<float> outputs{y + group.y, shape.out, tap.outputs.data()};
      multiply_matrices({group.examples * tap.per_example, shape.out, shape.in, inputs, weight, outputs, 1});
    }
  }
}

void convolve_taps_back(const TapShape& shape, const float* grad_y, const float* arranged, float* grad_x) {
  const std::size_t length = arranged_weight_size(shape) / shape.out;
  std::fill_n(grad_x, shape.examples * input_pixels(shape) * shape.in, 0.0F);
  if (uses_patches(shape)) {
    for (PatchRows patches(shape); patches.next();) {
      const ProductFactor outputs{{grad_y + patches.first() * shape.out, shape.out}};
      multiply_matrices(
          {patches.rows(), length, shape.out, outputs, {{arranged, length}}, patches.patch_buffer()});
      patches.add_to(grad_x);
    }
    return;
  }
  const std::vector<TapPixels> taps = tap_pixels(shape);
  for (const ExampleGroup& group : example_groups(shape)) {
    for (const TapPixels& tap : taps) {
      const ProductFactor outputs{{grad_y + group.y, shape.out, tap.outputs.data()}};
      const ProductFactor weight{{arranged + tap.weight, length}};
      const MatrixLines<float> inputs{grad_x + group.x, shape.in, tap.inputs.data()};
      multiply_matrices({group.examples * tap.per_example, shape.in, shape.out, outputs, weight, inputs, 1});
    }
  }
}

void tap_weight_gradient(const TapShape& shape, const float* x, const float* grad_y, float* grad_weight) {
  FloatBuffer sums(arranged_weight_size(shape));
  const std::size_t length = sums.size() / shape.out;
  float keep = 0;
  if (uses_patches(shape)) {
    for (PatchRows patches(shape); patches.next(); keep = 1) {
      const ProductFactor outputs{{grad_y + patches.first() * shape.out, shape.out}, true};
      multiply_matrices({shape.out,
                         length,
                         patches.rows(),
                         outputs,
                         {patches.copy_patches(x)},
                         {sums.data(), length},
                         keep});
    }
  } else {
    const std::vector<TapPixels> taps = tap_pixels(shape);
    for (const ExampleGroup& group : example_groups(shape)) {
      for (const TapPixels& tap : taps) {
        const ProductFactor outputs{{grad_y + group.y, shape.out, tap.outputs.data()}, true};
        const ProductFactor inputs{{x + group.x, shape.in, tap.inputs.data()}};
        const MatrixLines<float> weight{sums.data() + tap.weight, length};
        multiply_matrices(
            {shape.out, shape.in, group.examples * tap.per_example, outputs, inputs, weight, keep});
      }
      keep = 1;
    }
  }
  restore_weight_order(shape, sums.data(), grad_weight);
}

}  // namespace gossamer
