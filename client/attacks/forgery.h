#pragma once

#include <functional>
#include <memory>
#include <set>
#include <span>

#include "client/datasets/dataset.h"
#include "core/buffers.h"
#include "core/registry.h"
#include "core/rng.h"

// The part of attacks that needs no trainer, and so serves a foreign loop too.
namespace gossamer {

// What bad clients do, for experiments with aggregators that are to withstand them. Immutable.
class Attack {
 public:
  virtual ~Attack() = default;

  // The examples to train on, in place of the client's own.
  virtual std::shared_ptr<const ExampleSet> examples(std::shared_ptr<const ExampleSet> own) const {
    return own;
  }

  // The honest updates that the attackers could make for this model, float by float.
  struct Estimate {
    std::span<const float> mean, deviation;
  };
  // Whether forge() needs it: then every bad client trains for all of them.
  virtual bool estimates() const { return false; }
  // Changes the update that came of the training to what is sent.
  virtual void forge(std::span<float> update, const Estimate& estimate, Rng& rng) const {
    static_cast<void>(update), static_cast<void>(estimate), static_cast<void>(rng);
  }
};

std::unique_ptr<Attack> make_sign_flip(const Options&);
std::unique_ptr<Attack> make_gaussian_attack(const Options&);
std::unique_ptr<Attack> make_alie(const Options&);
std::unique_ptr<Attack> make_ipm(const Options&);
// Whichever of these attack.name chooses.
std::unique_ptr<Attack> make_update_attack(const Options&);

// The bad clients of a run with an attack: attack.clients of them, drawn by run.seed.
class Attackers {
 public:
  Attackers(const Options& options, std::unique_ptr<Attack> attack);

  const std::set<ClientId>& clients() const noexcept { return clients_; }
  const Attack& attack() const noexcept { return *attack_; }

  // If the attack estimates: whether it has done so for this round and model.
  bool has_estimate(Round round, std::span<const float> model) const;
  // `honest_update` returns a bad client's update, or nothing if it has none.
  void estimate(Round round, std::span<const float> model,
                const std::function<FloatBuffer(ClientId)>& honest_update);
  void forge(std::span<float> update, ClientId client, Round round) const;

 private:
  std::uint64_t seed_;
  std::set<ClientId> clients_;
  std::unique_ptr<Attack> attack_;
  Round round_ = 0;  // in which model_ was estimated
  FloatBuffer model_, mean_, deviation_;
};

}  // namespace gossamer
