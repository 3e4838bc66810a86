// Prunes a server's model by the schedule, and knows which clients have the mask. The mask changes at the end
// of a round, so each recorded or saved model is zero outside its own.
#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "compression/pruning/mask_code.h"
#include "compression/pruning/packing.h"
#include "core/error.h"
#include "core/settings/pruning_plan.h"
#include "server/pruning/mask_choice.h"
#include "server/terms/round_terms.h"

namespace gossamer {
namespace {

constexpr const char* kMaskSection = "mask";
constexpr const char* kToldSection = "mask receivers";

// Prunes an algorithm's per-parameter companions, such as a control variate, like the parameters.
void mask_companion_tensors(const std::string& algorithm, const ParameterLayout& layout, Mask::Flags& flags) {
  for (const TensorSpec& tensor : layout.tensors()) {
    if (tensor.role == TensorRole::companion && tensor.name.starts_with(algorithm) &&
        tensor.size == layout.parameter_count())
      std::copy_n(flags.data(), tensor.size, flags.data() + tensor.offset);
  }
}

class Pruner final : public RoundTerms {
 public:
  Pruner(Options options, Server& server)
      : options_(std::move(options)),
        plan_(pruning_plan(options_)),
        server_(server),
        choice_(make_mask_selector(options_, *server.model()->layout)) {
    if (plan_.end_round == 0) prune_to(plan_.sparsity);
  }

  void note_answer(ClientId client) override {
    holders_.insert(client);
    answered_.push_back(client);
  }

  void forget(ClientId client) override { holders_.erase(client); }

  void address(Actions& sends) const override {
    if (!server_.packing()) return;
    for (Action& send : std::exchange(sends, {}))
      append_with_mask(std::get<SendModel>(std::move(send)), sends);
  }

  void revise_model(RoundMetrics& metrics) override {
    had_mask_.insert(answered_.begin(), answered_.end());
    answered_.clear();
    const double sparsity = plan_.sparsity_after(metrics.round);
    if (sparsity > plan_.sparsity_after(metrics.round - 1)) prune_to(sparsity);
    const auto all = static_cast<double>(server_.model()->layout->parameter_count());
    const auto& packing = server_.packing();
    metrics.sparsity = packing ? 1 - static_cast<double>(packing->layout()->parameter_count()) / all : 0;
  }

  void save(CheckpointWriter& writer) const override {
    if (!server_.packing()) return;
    writer.add(kMaskSection, server_.packing()->bytes());
    const std::vector<ClientId> told(had_mask_.begin(), had_mask_.end());
    writer.add_text(kToldSection,
                    std::string(reinterpret_cast<const char*>(told.data()), told.size() * sizeof(ClientId)));
  }

  void restore(const CheckpointReader& reader, const Parameters&) override {
    if (!reader.has(kMaskSection)) return;
    auto mask = decode_mask(*server_.model()->layout, reader.section(kMaskSection));
    if (!mask) throw FileError("checkpoint: " + mask.fault().reason);
    install_mask(std::move(mask).value());
    const auto told = reader.array<ClientId>(kToldSection);
    had_mask_.insert(told.begin(), told.end());
  }

 private:
  // Appends `send` to `actions`, split so that clients that lack the mask get it too.
  void append_with_mask(SendModel send, Actions& actions) const {
    const Packing& packing = *server_.packing();
    const Compressed with_mask = packing.with_mask(send.model), with_id = packing.with_id(send.model);
    const std::vector<ClientId> clients = std::exchange(send.clients, {});
    SendModel first_time = send;
    first_time.model = with_mask;
    // Keep these clients in order even if some need the mask again: on a shared link, order decides the
    // timing.
    std::vector<SendModel> others;
    for (const ClientId client : clients) {
      if (!had_mask_.contains(client)) {
        first_time.clients.push_back(client);
        continue;
      }
      send.repeated_bytes = holders_.contains(client) ? 0 : packing.bytes().size();
      send.model = send.repeated_bytes > 0 ? with_mask : with_id;
      if (others.empty() || others.back().repeated_bytes != send.repeated_bytes) others.push_back(send);
      others.back().clients.push_back(client);
    }
    if (!first_time.clients.empty()) actions.emplace_back(std::move(first_time));
    std::ranges::move(others, std::back_inserter(actions));
  }

  void prune_to(double sparsity) {
    const Parameters& model = *server_.model();
    const auto& before = server_.packing();
    Mask::Flags flags = before ? before->mask()->flags() : Mask::Flags(model.values.size(), 1);
    choice_->prune_to_sparsity(model.values, sparsity, flags);
    mask_companion_tensors(options_.text("algorithm.name"), *model.layout, flags);
    Mask mask(std::move(flags));
    if (mask.kept() < (before ? before->mask()->kept() : model.values.size())) install_mask(std::move(mask));
  }

  void install_mask(Mask mask) {
    server_.prune(options_, std::make_shared<const Packing>(*server_.model()->layout,
                                                            std::make_shared<const Mask>(std::move(mask))));
    holders_.clear();
    had_mask_.clear();
  }

  const Options options_;
  const PruningPlan plan_;
  Server& server_;
  const std::unique_ptr<MaskSelector> choice_;
  std::set<ClientId> holders_;
  // The clients that had the mask in a closed round. Unlike holders_ this set survives a restart, so that the
  // run's bytes_down does not depend on restarts.
  std::set<ClientId> had_mask_;
  std::vector<ClientId> answered_;  // the clients that have answered in the open round
};

}  // namespace

std::unique_ptr<RoundTerms> make_pruning_terms(const Options& options, Server& server) {
  return std::make_unique<Pruner>(options, server);
}

}  // namespace gossamer
