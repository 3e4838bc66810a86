#include "client/attacks/forgery.h"

#include <algorithm>
#include <cmath>
#include <stdexcept>

namespace gossamer {
namespace {

// Draws attack.clients distinct clients by Floyd's sampling, which needs no memory for the others.
std::set<ClientId> draw_attackers(const Options& options) {
  Rng rng(static_cast<std::uint64_t>(options.integer("run.seed")), Purpose::attack);
  std::set<ClientId> drawn;
  const std::int64_t clients = options.integer("data.clients"), count = options.integer("attack.clients");
  for (ClientId last = clients - count; last < clients; ++last) {
    const auto client = static_cast<ClientId>(rng.below(static_cast<std::uint64_t>(last) + 1));
    drawn.insert(drawn.contains(client) ? last : client);
  }
  return drawn;
}

}  // namespace

std::unique_ptr<Attack> make_update_attack(const Options& options) {
  const std::string& name = options.text("attack.name");
  if (name == "sign_flip") return make_sign_flip(options);
  if (name == "gaussian") return make_gaussian_attack(options);
  if (name == "alie") return make_alie(options);
  if (name == "ipm") return make_ipm(options);
  throw std::logic_error("attack.name = " + name + " is no attack on updates");
}

Attackers::Attackers(const Options& options, std::unique_ptr<Attack> attack)
    : seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      clients_(draw_attackers(options)),
      attack_(std::move(attack)) {}

bool Attackers::has_estimate(Round round, std::span<const float> model) const {
  return round == round_ && std::ranges::equal(model, model_);
}

void Attackers::estimate(Round round, std::span<const float> model,
                         const std::function<FloatBuffer(ClientId)>& honest_update) {
  round_ = 0;  // the estimate is invalid until it is complete
  mean_.assign(model.size(), 0);
  deviation_.assign(model.size(), 0);
  float count = 0;
  for (const ClientId client : clients_) {
    const FloatBuffer update = honest_update(client);
    if (!update.empty()) ++count;
    for (std::size_t i = 0; i < update.size(); ++i) {  // Welford's sums
      const float difference = update[i] - mean_[i];
      mean_[i] += difference / count;
      deviation_[i] += difference * (update[i] - mean_[i]);
    }
  }
  for (float& value : deviation_) value = std::sqrt(std::max(0.0F, value) / std::max(1.0F, count));
  model_.assign(model.begin(), model.end());
  round_ = round;
}

void Attackers::forge(std::span<float> update, ClientId client, Round round) const {
  Rng rng(seed_, Purpose::attack, static_cast<std::uint64_t>(client) + 1, static_cast<std::uint64_t>(round));
  attack_->forge(update, {mean_, deviation_}, rng);
}

}  // namespace gossamer
