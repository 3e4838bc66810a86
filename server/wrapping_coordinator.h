#pragma once

#include <memory>
#include <utility>

#include "server/coordinator.h"

namespace gossamer {

// A coordinator that wraps the one that trains: it sees each event first, and forwards all other calls.
class WrappingCoordinator : public Coordinator {
 public:
  const Progress& progress() const noexcept override { return trains_->progress(); }
  const Children& children() const noexcept override { return trains_->children(); }
  std::int64_t population() const noexcept override { return trains_->population(); }
  bool is_present(ClientId client) const override { return trains_->is_present(client); }
  Round version() const noexcept override { return trains_->version(); }
  const std::shared_ptr<const Parameters>& model() const noexcept override { return trains_->model(); }
  bool can_save() const noexcept override { return trains_->can_save(); }
  void save(CheckpointWriter& writer) override { trains_->save(writer); }
  void restore(const CheckpointReader& reader) override { trains_->restore(reader); }
  void spill_with(const Spill& spill) override { trains_->spill_with(spill); }
  void avoid(const std::vector<ClientId>& stalled) override { trains_->avoid(stalled); }

 protected:
  explicit WrappingCoordinator(std::unique_ptr<Coordinator> trains) : trains_(std::move(trains)) {}

  const std::unique_ptr<Coordinator> trains_;
};

}  // namespace gossamer
