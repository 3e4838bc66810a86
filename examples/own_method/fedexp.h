// FedExP (Jhunjhunwala, Wang, Joshi, ICLR 2023): the more the updates disagree, the longer the server's step.
#pragma once

#include <gossamer/torch.h>

inline torch::Tensor extrapolate(gossamer::ServerRound& round, const std::vector<gossamer::Reply>& replies) {
  torch::Tensor mean = torch::zeros_like(round.model);
  double weight = 0, squares = 0;
  for (const gossamer::Reply& reply : replies) weight += reply.weight;
  for (const gossamer::Reply& reply : replies) {
    const torch::Tensor update = reply.update();
    mean += reply.weight / weight * update;
    squares += reply.weight / weight * update.square().sum().item<double>();
  }
  const double epsilon = gossamer::app_setting(round.options, "epsilon", 1e-3);
  return std::max(1.0, squares / (2 * (mean.square().sum().item<double>() + epsilon))) * mean;
}

inline void add_fedexp() { gossamer::add_strategy("fedexp", {.aggregate = extrapolate}); }
