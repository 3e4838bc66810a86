#include "models/kernels/convolution_kernels.h"

#include <algorithm>
#include <array>

#include "core/buffers.h"
#include "models/kernels/row_products.h"

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "models/kernels/convolution_kernels.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

#include "models/kernels/row_products-inl.h"

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {

// An image is covered by tiles of 2x2 outputs, each of which needs 4x4 inputs. A transformed tile has 16
// places, and at each place a convolution is a matrix product over the channels.
inline constexpr std::size_t kPlaces = 16, kTaps = 9;
// Tiles transformed at a time: few for small weights, to stay in the L2 cache; many for large weights, to
// share one read of them.
inline constexpr std::size_t kFewTiles = 36, kManyTiles = 132;
HWY_INLINE std::size_t tiles_at_once(const ConvolutionShape& shape, std::size_t tiles) {
  return std::min(tiles, shape.in * shape.out <= std::size_t{128} * 128 ? kFewTiles : kManyTiles);
}
inline constexpr std::size_t kConvolutionDepth = 256;

// Returns a padded row length, since rows of a power of two would compete for the same cache sets.
HWY_INLINE std::size_t padded_row_length(std::size_t channels) { return channels + kPanelColumns / 2; }

using FourVectors = std::array<RowVector, 4>;
using Tile = std::array<FourVectors, 4>;

HWY_INLINE FourVectors winograd_input(const FourVectors& x) {
  return {hn::Sub(x[0], x[2]), hn::Add(x[1], x[2]), hn::Sub(x[2], x[1]), hn::Sub(x[1], x[3])};
}
HWY_INLINE std::array<RowVector, 2> winograd_output(const FourVectors& x) {
  return {hn::Add(x[0], hn::Add(x[1], x[2])), hn::Sub(hn::Sub(x[1], x[2]), x[3])};
}
HWY_INLINE FourVectors winograd_output_gradient(RowVector a, RowVector b) {
  return {a, hn::Add(a, b), hn::Sub(a, b), hn::Neg(b)};
}
HWY_INLINE FourVectors winograd_weight(RowVector a, RowVector b, RowVector c) {
  const auto half = hn::Set(RowFloats(), 0.5F);
  const auto outer = hn::Mul(half, hn::Add(a, c)), inner = hn::Mul(half, b);
  return {a, hn::Add(outer, inner), hn::Sub(outer, inner), c};
}
HWY_INLINE std::array<RowVector, 3> winograd_weight_gradient(const FourVectors& x) {
  const auto half = hn::Set(RowFloats(), 0.5F);
  const auto sum = hn::Mul(half, hn::Add(x[1], x[2])), difference = hn::Mul(half, hn::Sub(x[1], x[2]));
  return {hn::Add(x[0], sum), difference, hn::Add(sum, x[3])};
}

// The input or output images of a convolution, accessed tile by tile.
class TiledImages {
 public:
  TiledImages(std::size_t height, std::size_t width, std::size_t channels)
      : height_(height), width_(width), channels_(channels), nothing_(channels, 0.0F) {}

  std::size_t tiles_per_image() const { return ((height_ + 1) / 2) * ((width_ + 1) / 2); }

  // Transforms `count` input tiles, from `first` on, into `to`: [place][tile][padded_row_length(channels)].
  void load_inputs(const float* x, std::size_t first, std::size_t count, float* to) const {
    const RowFloats d;
    for (std::size_t tile = 0; tile < count; ++tile) {
      std::array<const float*, kPlaces> from;
      const TilePosition place = tile_position(first + tile);
      for (std::size_t i = 0; i < kPlaces; ++i) {
        // The top row of a tile's inputs lies above its outputs; one above the image wraps around to a large
        // number.
        const std::size_t row = place.row + i / 4 - 1, column = place.column + i % 4 - 1;
        from[i] = pixel_or_padding(x, place.image, row, column, nothing_.data());
      }
      float* const out = to + tile * padded_row_length(channels_);
      for (std::size_t channel = 0; channel < channels_; channel += hn::Lanes(d)) {
        Tile rows;
        for (std::size_t i = 0; i < kPlaces; ++i) rows[i / 4][i % 4] = hn::LoadU(d, from[i] + channel);
        for (FourVectors& row : rows) row = winograd_input(row);
        for (std::size_t column = 0; column < 4; ++column)
          store_column(winograd_input({rows[0][column], rows[1][column], rows[2][column], rows[3][column]}),
                       column, count, out + channel);
      }
    }
  }

  // Transforms tiles of the output's gradient, into the layout of load_inputs().
  void load_output_gradients(const float* y, std::size_t first, std::size_t count, float* to) const {
    const RowFloats d;
    for (std::size_t tile = 0; tile < count; ++tile) {
      std::array<const float*, 4> from;
      const TilePosition place = tile_position(first + tile);
      for (std::size_t i = 0; i < 4; ++i)
        from[i] = pixel_or_padding(y, place.image, place.row + i / 2, place.column + i % 2, nothing_.data());
      float* const out = to + tile * padded_row_length(channels_);
      for (std::size_t channel = 0; channel < channels_; channel += hn::Lanes(d)) {
        const FourVectors upper =
            winograd_output_gradient(hn::LoadU(d, from[0] + channel), hn::LoadU(d, from[1] + channel));
        const FourVectors lower =
            winograd_output_gradient(hn::LoadU(d, from[2] + channel), hn::LoadU(d, from[3] + channel));
        for (std::size_t column = 0; column < 4; ++column)
          store_column(winograd_output_gradient(upper[column], lower[column]), column, count, out + channel);
      }
    }
  }

  // Transforms `from`, [place][tile][panel_columns()], back into the outputs' channels from `channel` on.
  void store_outputs(const float* from, std::size_t first, std::size_t count, std::size_t channel,
                     float* y) const {
    const RowFloats d;
    float beyond[kPanelColumns];
    for (std::size_t tile = 0; tile < count; ++tile) {
      const TilePosition place = tile_position(first + tile);
      for (std::size_t half = 0; half < panel_columns(); half += hn::Lanes(d)) {
        std::array<FourVectors, 2> lines;
        for (std::size_t column = 0; column < 4; ++column) {
          FourVectors values;
          for (std::size_t row = 0; row < 4; ++row) {
            const std::size_t at = (4 * row + column) * count + tile;
            values[row] = hn::LoadU(d, from + at * panel_columns() + half);
          }
          const auto pair = winograd_output(values);
          lines[0][column] = pair[0];
          lines[1][column] = pair[1];
        }
        for (std::size_t i = 0; i < 4; ++i) {
          const std::size_t row = place.row + i / 2, column = place.column + i % 2;
          const bool inside = row < height_ && column < width_;
          float* const to =
              inside ? y + ((place.image * height_ + row) * width_ + column) * channels_ + channel : beyond;
          hn::StoreU(winograd_output(lines[i / 2])[i % 2], d, to + half);
        }
      }
    }
  }

 private:
  struct TilePosition {
    std::size_t image, row, column;
  };
  TilePosition tile_position(std::size_t tile) const {
    const std::size_t columns = (width_ + 1) / 2, in_image = tile % tiles_per_image();
    return {tile / tiles_per_image(), 2 * (in_image / columns), 2 * (in_image % columns)};
  }
  const float* pixel_or_padding(const float* images, std::size_t image, std::size_t row, std::size_t column,
                                const float* other) const {
    if (row >= height_ || column >= width_) return other;
    return images + ((image * height_ + row) * width_ + column) * channels_;
  }
  // Stores one column of a transformed tile, whose first place is at `to`.
  void store_column(const FourVectors& values, std::size_t column, std::size_t tiles, float* to) const {
    const std::size_t place_step = tiles * padded_row_length(channels_);
    for (std::size_t row = 0; row < 4; ++row)
      hn::StoreU(values[row], RowFloats(), to + (4 * row + column) * place_step);
  }

  std::size_t height_, width_, channels_;
  FloatBuffer nothing_;
};

// The weights as a matrix for one pass: a row per channel that is summed over, and a column per channel of
// the result. `turned`: each 3x3 kernel is rotated by 180°.
struct Weights {
  const float* values;
  std::size_t row_step, column_step;
  bool turned;
};

// Transforms the weights' columns from `column` on into `panel`: [place][rows + 1][panel_columns()].
void weights_to_panel(const Weights& weights, std::size_t rows, std::size_t column, float* panel) {
  const RowFloats d;
  const std::size_t width = panel_columns();
  float taps[kTaps][kPanelColumns];
  for (std::size_t row = 0; row < rows; ++row) {
    const float* from = weights.values + row * weights.row_step + column * weights.column_step;
    const std::size_t ahead = std::min<std::size_t>(4, rows - 1 - row) * weights.row_step;
    for (std::size_t j = 0; j < width; ++j, from += weights.column_step) {
      __builtin_prefetch(from + ahead);
      for (std::size_t tap = 0; tap < kTaps; ++tap) taps[tap][j] = from[tap];
    }
    for (std::size_t half = 0; half < width; half += hn::Lanes(d)) {
      const auto tap = [&](std::size_t i) {
        return hn::LoadU(d, taps[weights.turned ? kTaps - 1 - i : i] + half);
      };
      const std::array<FourVectors, 3> lines{winograd_weight(tap(0), tap(1), tap(2)),
                                             winograd_weight(tap(3), tap(4), tap(5)),
                                             winograd_weight(tap(6), tap(7), tap(8))};
      for (std::size_t i = 0; i < 4; ++i) {
        const FourVectors values = winograd_weight(lines[0][i], lines[1][i], lines[2][i]);
        for (std::size_t j = 0; j < 4; ++j)
          hn::StoreU(values[j], d, panel + ((4 * j + i) * (rows + 1) + row) * width + half);
      }
    }
  }
}

// Transforms `sums`, [place][out + 1][panel_columns()], back into the weights' gradients for the input
// channels from `column` on.
void panel_to_weight_gradient(const float* sums, std::size_t out, std::size_t in, std::size_t column,
                              float* gradient) {
  const RowFloats d;
  const std::size_t width = panel_columns();
  float taps[kTaps][kPanelColumns];
  for (std::size_t row = 0; row < out; ++row) {
    for (std::size_t half = 0; half < width; half += hn::Lanes(d)) {
      std::array<FourVectors, 3> lines;
      for (std::size_t i = 0; i < 4; ++i) {
        FourVectors values;
        for (std::size_t j = 0; j < 4; ++j)
          values[j] = hn::LoadU(d, sums + ((4 * j + i) * (out + 1) + row) * width + half);
        const auto three = winograd_weight_gradient(values);
        for (std::size_t j = 0; j < 3; ++j) lines[j][i] = three[j];
      }
      for (std::size_t j = 0; j < 3; ++j) {
        const auto three = winograd_weight_gradient(lines[j]);
        for (std::size_t i = 0; i < 3; ++i) hn::StoreU(three[i], d, taps[3 * j + i] + half);
      }
    }
    float* to = gradient + (row * in + column) * kTaps;
    for (std::size_t j = 0; j < width; ++j) {
      for (std::size_t tap = 0; tap < kTaps; ++tap) *to++ = taps[tap][j];
    }
  }
}

// Convolves x, of `in` channels, into y [examples, height, width, out].
void convolve_images(const ConvolutionShape& shape, const float* x, const Weights& weights, float* y) {
  const TiledImages inputs(shape.height, shape.width, shape.in),
      outputs(shape.height, shape.width, shape.out);
  const std::size_t tiles = shape.examples * inputs.tiles_per_image(), width = panel_columns();
  const std::size_t step = padded_row_length(shape.in), panel_size = kPlaces * (shape.in + 1) * width;
  const std::size_t most = tiles_at_once(shape, tiles);
  // If all tiles fit into one group, each weight panel is used once, so only one is kept at a time.
  const bool once = tiles == most;
  FloatBuffer transformed(kPlaces * most * step);
  FloatBuffer products(kPlaces * most * width);
  FloatBuffer panels((once ? 1 : shape.out / width) * panel_size);
  for (std::size_t first = 0; first < tiles; first += most) {
    const std::size_t count = std::min(most, tiles - first);
    inputs.load_inputs(x, first, count, transformed.data());
    for (std::size_t column = 0; column < shape.out; column += width) {
      float* const panel = panels.data() + (once ? 0 : column / width) * panel_size;
      if (first == 0) weights_to_panel(weights, shape.in, column, panel);
      for (std::size_t place = 0; place < kPlaces; ++place) {
        for (std::size_t k = 0; k < shape.in; k += kConvolutionDepth) {
          add_product_of_all_rows(count, {transformed.data() + place * count * step + k, step, 1},
                                  {panel + (place * (shape.in + 1) + k) * width, width},
                                  std::min(kConvolutionDepth, shape.in - k),
                                  {products.data() + place * count * width, width, k == 0});
        }
      }
      outputs.store_outputs(products.data(), first, count, column, y);
    }
  }
}

void winograd_forward(const ConvolutionShape& shape, const float* x, const float* weight, float* y) {
  convolve_images(shape, x, {weight, kTaps, shape.in * kTaps, false}, y);
}

// Computes the gradient of x: the gradient of y, convolved with the rotated weights.
void winograd_backward_input(const ConvolutionShape& shape, const float* grad_y, const float* weight,
                             float* grad_x) {
  const ConvolutionShape back{shape.examples, shape.height, shape.width, shape.out, shape.in};
  convolve_images(back, grad_y, {weight, shape.in * kTaps, kTaps, true}, grad_x);
}

void winograd_backward_weight(const ConvolutionShape& shape, const float* x, const float* grad_y,
                              float* grad_weight) {
  const TiledImages inputs(shape.height, shape.width, shape.in),
      outputs(shape.height, shape.width, shape.out);
  const std::size_t tiles = shape.examples * inputs.tiles_per_image(), width = panel_columns();
  const std::size_t in_step = padded_row_length(shape.in), out_step = padded_row_length(shape.out);
  const std::size_t panel_size = kPlaces * (shape.out + 1) * width;
  const std::size_t most = tiles_at_once(shape, tiles);
  // Input channels per block. With few tiles it is one panel, whose sums then stay in the cache; with more it
  // is all channels, so that a place's output gradients (`deltas`) stay there.
  const std::size_t columns = tiles <= kFewTiles ? width : shape.in;
  FloatBuffer transformed(kPlaces * most * in_step);
  FloatBuffer deltas(kPlaces * most * out_step);
  FloatBuffer panels(columns / width * panel_size);
  for (std::size_t first = 0; first < tiles; first += most) {
    const std::size_t count = std::min(most, tiles - first);
    inputs.load_inputs(x, first, count, transformed.data());
    outputs.load_output_gradients(grad_y, first, count, deltas.data());
    for (std::size_t begin = 0; begin < shape.in; begin += columns) {
      for (std::size_t place = 0; place < kPlaces; ++place) {
        float* panel = panels.data();
        for (std::size_t column = begin; column < begin + columns; column += width, panel += panel_size) {
          add_product_of_all_rows(shape.out, {deltas.data() + place * count * out_step, 1, out_step},
                                  {transformed.data() + place * count * in_step + column, in_step}, count,
                                  {panel + place * (shape.out + 1) * width, width, first == 0});
          if (first + count == tiles && place + 1 == kPlaces)
            panel_to_weight_gradient(panel, shape.out, shape.in, column, grad_weight);
        }
      }
    }
  }
}

}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(winograd_forward);
HWY_EXPORT(winograd_backward_input);
HWY_EXPORT(winograd_backward_weight);

void convolve(const ConvolutionShape& shape, const float* x, const float* weight, float* y) {
  HWY_DYNAMIC_DISPATCH(winograd_forward)(shape, x, weight, y);
}
void convolve_back(const ConvolutionShape& shape, const float* grad_y, const float* weight, float* grad_x) {
  HWY_DYNAMIC_DISPATCH(winograd_backward_input)(shape, grad_y, weight, grad_x);
}
void convolution_weight_gradient(const ConvolutionShape& shape, const float* x, const float* grad_y,
                                 float* grad_weight) {
  HWY_DYNAMIC_DISPATCH(winograd_backward_weight)(shape, x, grad_y, grad_weight);
}

}  // namespace gossamer
#endif
