#pragma once

#include <functional>
#include <memory>
#include <set>
#include <span>

#include "core/buffers.h"
#include "core/registry.h"
#include "core/rng.h"
#include "datasets/dataset.h"

// The part of the attacks that needs no trainer, so that a user's own training loop can use it too.
namespace gossamer {

// The behaviour of malicious clients, for experiments with robust aggregators. Immutable.
class Attack {
 public:
  virtual ~Attack() = default;

  // Returns the examples that an attacker trains on, in place of its own.
  virtual std::shared_ptr<const ExampleSet> examples(std::shared_ptr<const ExampleSet> own) const {
    return own;
  }

  // Per-coordinate statistics of the honest updates that the attackers could make for the current model.
  struct Estimate {
    std::span<const float> mean, deviation;
  };
  // Returns whether forge() needs an Estimate. If so, each attacker trains for all attackers.
  virtual bool estimates() const { return false; }
  // Turns the trained update into the malicious update to send, in place.
  virtual void forge(std::span<float> update, const Estimate& estimate, Rng& rng) const {
    static_cast<void>(update), static_cast<void>(estimate), static_cast<void>(rng);
  }
};

std::unique_ptr<Attack> make_sign_flip(const Options&);
std::unique_ptr<Attack> make_gaussian_attack(const Options&);
std::unique_ptr<Attack> make_alie(const Options&);
std::unique_ptr<Attack> make_ipm(const Options&);
// Returns the attack on updates that attack.name chooses.
std::unique_ptr<Attack> make_update_attack(const Options&);

// The malicious clients of a run: attack.clients of them, drawn by run.seed.
class Attackers {
 public:
  Attackers(const Options& options, std::unique_ptr<Attack> attack);

  const std::set<ClientId>& clients() const noexcept { return clients_; }
  const Attack& attack() const noexcept { return *attack_; }

  // Returns whether estimate() has run for this round and model. Requires Attack::estimates().
  bool has_estimate(Round round, std::span<const float> model) const;
  // Computes the Estimate. `honest_update` returns an attacker's honest update, empty if it has none.
  void estimate(Round round, std::span<const float> model,
                const std::function<FloatBuffer(ClientId)>& honest_update);
  void forge(std::span<float> update, ClientId client, Round round) const;

 private:
  std::uint64_t seed_;
  std::set<ClientId> clients_;
  std::unique_ptr<Attack> attack_;
  Round round_ = 0;  // round of the current estimate
  FloatBuffer model_, mean_, deviation_;
};

}  // namespace gossamer
