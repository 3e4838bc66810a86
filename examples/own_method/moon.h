// MOON (Li, He, Song, CVPR 2021): pulls a client's features to the global model's, and from its last ones.
#pragma once

#include <gossamer/torch.h>

template <class Net>
double moon_steps(Net& net, gossamer::Work& work) {
  Net global, last;
  gossamer::load(global, gossamer::tensors_of(net));
  gossamer::load(last, work.state().empty() ? gossamer::tensors_of(net) : work.state());
  global.eval();
  last.eval();
  const double mu = gossamer::app_setting(work.options, "mu", 1.0), temperature = 0.5;
  torch::optim::SGD sgd(net.parameters(), work.lr);
  const auto loader = torch::data::make_data_loader(work, work.batch_size);
  double sum = 0;
  for (std::int64_t step = 0; step < work.steps;) {
    for (const auto& batch : *loader) {
      const torch::Tensor z = net.features(batch.data);
      const auto near = [&](Net& to) {
        return torch::cosine_similarity(z, to.features(batch.data).detach());
      };
      const torch::Tensor loss = torch::cross_entropy_loss(net.head(z), batch.target) +
                                 mu * torch::softplus((near(last) - near(global)) / temperature).mean();
      sgd.zero_grad();
      loss.backward();
      sgd.step();
      sum += loss.item<double>();
      if (++step == work.steps) break;
    }
  }
  work.state() = gossamer::tensors_of(net);
  return sum / static_cast<double>(work.steps);
}

template <class Net>
void add_moon() {
  gossamer::add_loop("moon", moon_steps<Net>, {.keeps_state = true});
}
