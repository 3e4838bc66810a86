// Wu, He: "Group normalization", ECCV 2018. The kernels of batch norm run on one example at a time.
#include "models/kernels/group_norm.h"

#include <torch/torch.h>

#include <algorithm>
#include <cmath>
#include <span>
#include <vector>

#include "models/kernels/channels_last.h"
#include "models/kernels/norm_kernels.h"

namespace gossamer {
namespace {

struct GroupShape {
  std::size_t examples, channels, pixels, group;  // `group` is the channels per group

  GroupShape(const at::Tensor& x, std::int64_t groups)
      : examples(static_cast<std::size_t>(x.size(0))),
        channels(static_cast<std::size_t>(x.size(1))),
        pixels(static_cast<std::size_t>(x.size(2) * x.size(3))),
        group(channels / static_cast<std::size_t>(groups)) {}

  float* image(const at::Tensor& all, std::size_t example) const {
    return all.defined() ? all.data_ptr<float>() + example * pixels * channels : nullptr;
  }
  std::span<float> row(const at::Tensor& all, std::size_t example) const {
    return {all.data_ptr<float>() + example * channels, channels};
  }
};

// Replaces the means and variances of one group's channels by the group's mean and inverse standard
// deviation.
void merge_channel_moments(std::span<float> mean, std::span<float> variance, double epsilon) {
  const auto count = static_cast<double>(mean.size());
  double centre = 0, spread = 0;
  for (const float value : mean) centre += static_cast<double>(value) / count;
  for (std::size_t i = 0; i < mean.size(); ++i) {
    const double distance = static_cast<double>(mean[i]) - centre;
    spread += (static_cast<double>(variance[i]) + distance * distance) / count;
  }
  std::ranges::fill(mean, static_cast<float>(centre));
  std::ranges::fill(variance, static_cast<float>(1 / std::sqrt(spread + epsilon)));
}

float weighted_sum(const float* weights, const float* values, std::size_t count) {
  float sum = 0;
  for (std::size_t i = 0; i < count; ++i) sum += weights[i] * values[i];
  return sum;
}

struct GroupNormNode : torch::autograd::Function<GroupNormNode> {
  static at::Tensor forward(torch::autograd::AutogradContext* context, const at::Tensor& x,
                            const at::Tensor& scale, const at::Tensor& shift, const GroupNorm& norm) {
    const GroupShape shape(x, norm.groups);
    const at::Tensor means = at::empty({x.size(0), x.size(1)}, at::kFloat), inverses = at::empty_like(means);
    at::Tensor y = empty_channels_last(x.sizes());
    const std::span<const float> scales = shape.row(scale, 0), shifts = shape.row(shift, 0);
    std::vector<float> factor(shape.channels), addend(shape.channels);
    for (std::size_t example = 0; example < shape.examples; ++example) {
      const std::span<float> mean = shape.row(means, example), inverse = shape.row(inverses, example);
      channel_moments(shape.image(x, example), shape.pixels, mean, inverse);
      for (std::size_t first = 0; first < shape.channels; first += shape.group)
        merge_channel_moments(mean.subspan(first, shape.group), inverse.subspan(first, shape.group),
                              norm.epsilon);
      for (std::size_t i = 0; i < shape.channels; ++i) {
        factor[i] = scales[i] * inverse[i];
        addend[i] = shifts[i] - mean[i] * factor[i];
      }
      scale_channels({shape.pixels, factor, addend, norm.relu}, shape.image(x, example), nullptr,
                     shape.image(y, example));
    }
    context->save_for_backward({x, norm.relu ? y : at::Tensor(), scale, means, inverses});
    context->saved_data["groups"] = norm.groups;
    return y;
  }

  static torch::autograd::variable_list backward(torch::autograd::AutogradContext* context,
                                                 const torch::autograd::variable_list& gradients) {
    const torch::autograd::variable_list saved = context->get_saved_variables();
    const at::Tensor &x = saved[0], &y = saved[1], &means = saved[3], &inverses = saved[4];
    const GroupShape shape(x, context->saved_data["groups"].toInt());
    const float* const scales = saved[2].data_ptr<float>();
    const at::Tensor grad_y = channels_last(gradients[0]), grad_x = empty_channels_last(x.sizes());
    const at::Tensor sums = at::empty_like(means), products = at::empty_like(means);
    const auto count = static_cast<float>(shape.pixels * shape.group);
    std::vector<float> gradient_factor(shape.channels), distance_factor(shape.channels),
        constant(shape.channels);
    for (std::size_t example = 0; example < shape.examples; ++example) {
      const NormGradient gradient{shape.pixels, shape.image(grad_y, example), shape.image(y, example),
                                  shape.image(x, example), shape.row(means, example)};
      const std::span<float> sum = shape.row(sums, example), product = shape.row(products, example);
      sum_gradients(gradient, sum, product, nullptr);
      for (std::size_t first = 0; first < shape.channels; first += shape.group) {
        const float inverse = shape.row(inverses, example)[first];
        const float mean_sum = weighted_sum(scales + first, &sum[first], shape.group) / count;
        const float mean_product = weighted_sum(scales + first, &product[first], shape.group) / count;
        for (std::size_t i = first; i < first + shape.group; ++i) {
          gradient_factor[i] = scales[i] * inverse;
          distance_factor[i] = -mean_product * inverse * inverse * inverse;
          constant[i] = -mean_sum * inverse;
        }
      }
      norm_input_gradient(gradient, {gradient_factor, distance_factor, constant},
                          shape.image(grad_x, example));
    }
    return {grad_x, (products * inverses).sum(0), sums.sum(0), at::Tensor()};
  }
};

}  // namespace

at::Tensor normalise_groups(const at::Tensor& x, const GroupNorm& norm) {
  return GroupNormNode::apply(channels_last(x), norm.scale, norm.shift, norm);
}

}  // namespace gossamer
