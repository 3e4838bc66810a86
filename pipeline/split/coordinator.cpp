#include "pipeline/split/coordinator.h"

#include <algorithm>
#include <utility>

#include "compression/compressor.h"
#include "core/checksum.h"
#include "core/logging.h"
#include "privacy/privacy_plan.h"
#include "server/wrapping_coordinator.h"

namespace gossamer {
namespace {

class SplitCoordinator final : public WrappingCoordinator {
 public:
  SplitCoordinator(const Options& options, std::unique_ptr<Coordinator> whole,
                   std::shared_ptr<SplitEdge> edge)
      : WrappingCoordinator(std::move(whole)),
        edge_(std::move(edge)),
        whole_(trains_->model()->layout),
        map_(*edge_->plan().device_layout, *whole_),
        from_device_(up_compressors().make(options, *edge_->plan().device_layout)),
        to_whole_(up_compressors().make(options, *whole_)),
        is_private_(privacy_plan(options).is_private()) {}

  const ParameterLayout& layout() const override { return *edge_->plan().device_layout; }
  std::vector<Event> roll_call() const override { return trains_->roll_call(); }

  Actions handle(Event event, Seconds now) override {
    if (auto* const arrived = std::get_if<Arrived>(&event)) add_edge_update(arrived->update);
    if (const auto* const left = std::get_if<Left>(&event)) edge_->forget(left->client);
    Actions actions = trains_->handle(std::move(event), now);
    for (Action& action : actions) {
      if (auto* const send = std::get_if<SendModel>(&action)) {
        cut_model_for_devices(*send);
      } else if (const auto* const abandon = std::get_if<Abandon>(&action)) {
        for (const ClientId client : abandon->clients) edge_->forget(client);
      } else if (auto* const commit = std::get_if<Commit>(&action)) {
        commit->metrics.bytes_up += std::exchange(bytes_up_, 0);
        commit->metrics.bytes_down += std::exchange(bytes_down_, 0);
        edge_->forget_all();
      }
    }
    return actions;
  }

 private:
  // Opens the devices' rounds, and sends only their layers. The model to send is always the newest version,
  // since split learning has neither compression.down nor phases.
  void cut_model_for_devices(SendModel& send) {
    const std::shared_ptr<const Parameters>& model = trains_->model();
    for (const ClientId client : send.clients) edge_->open(client, send.round, {model, model->values});
    FloatBuffer part(layout().size());
    map_.copy_to_part(model->values, part);
    send.model = as_they_are(SharedFloats::of(std::move(part)));
  }

  // Adds the edge's half to a device's update. On failure drops its values, so the coordinator refuses it.
  void add_edge_update(CompressedUpdate& update) {
    auto joined = join_device_and_edge_updates(update);
    if (!joined && joined.fault().kind != FaultKind::timeout)
      log_warning(children().name_of(update.info.client) + ", round " + std::to_string(update.info.round) +
                  ": " + joined.fault().reason);
    update.content = std::move(joined).value_or({});
  }

  Result<Compressed> join_device_and_edge_updates(const CompressedUpdate& update) {
    FloatBuffer part(layout().size()), values(whole_->size(), 0.0F);
    const auto work = edge_->close(update.info.client, update.info.round, values);
    if (!work) return work.fault();
    bytes_up_ += work.value().bytes_up;
    bytes_down_ += work.value().bytes_down;
    if (!is_private_ && update.info.samples != work.value().samples)
      return malformed("its update is of " + std::to_string(update.info.samples) +
                       " examples, and the edge has trained on " + std::to_string(work.value().samples));
    if (const auto read = from_device_->decompress(update.content, part); !read) return read.fault();
    map_.copy_to_whole(part, values);
    if (!all_finite(std::as_bytes(std::span(values))))
      return Fault{FaultKind::failed, divergence(" at the edge; a lower client.lr may help")};
    Rng unused(0, Purpose::compression);
    return to_whole_->compress(SharedFloats::of(std::move(values)), {}, {}, unused);
  }

  const std::shared_ptr<SplitEdge> edge_;
  const std::shared_ptr<const ParameterLayout> whole_;
  const ModelPartMap map_;
  const std::unique_ptr<Compressor> from_device_, to_whole_;
  const bool is_private_;
  std::uint64_t bytes_up_ = 0, bytes_down_ = 0;  // bytes across the cut since the last committed round
};

}  // namespace

std::unique_ptr<Coordinator> make_split_coordinator(const Options& options,
                                                    std::unique_ptr<Coordinator> whole,
                                                    std::shared_ptr<SplitEdge> edge) {
  return std::make_unique<SplitCoordinator>(options, std::move(whole), std::move(edge));
}

}  // namespace gossamer
