// The times of an EventLoop's transfers over links and shared lines.
#include <algorithm>
#include <cmath>

#include "simulation/energy_meter.h"
#include "simulation/event_loop.h"

namespace gossamer {

// Returns when a model has fully reached its client. Each shard's frame leaves by its own line, and all share
// the client's link, so both the last shard's line and that link must have finished.
Seconds EventLoop::deliver(const Slot& slot, Seconds begin) {
  const Parcel& model = slot.model;
  const ClientId client = model.header().client;
  const Round round = model.header().round;
  if (!divided_) {
    const std::size_t bytes = slot.model_bytes;
    const SharedLine::Turn turn = lines_.above(client).send(bytes, begin);
    return std::max(turn.begin + devices_.download_seconds(bytes, client, round),
                    turn.end + devices_.latency());
  }
  Seconds first = INFINITY, here = 0;
  for (std::size_t s = 0; s < model.frames(); ++s) {
    const std::size_t bytes = model[s].wire_bytes();
    const SharedLine::Turn turn = lines_.of_shard(s).send(bytes, begin);
    first = std::min(first, turn.begin);
    here = std::max(
        {here, turn.begin + devices_.download_seconds(bytes, client, round), turn.end + devices_.latency()});
  }
  return std::max(here, first + devices_.download_seconds(model.wire_bytes(), client, round));
}

// Returns when an update that begins to arrive at `begin` has fully passed the server's lines.
Seconds EventLoop::take_in(const Slot& slot, ClientId client, Seconds begin) {
  const auto length = [&](std::size_t s) {
    if (!update_lengths_.empty()) return update_lengths_[s];
    return slot.known_bytes > 0 ? slot.known_bytes : slot.update[s].wire_bytes();
  };
  if (!divided_) return lines_.above(client).receive(length(0), begin).end;
  Seconds last = begin;
  for (std::size_t s = 0; s < slot.model.frames(); ++s)
    last = std::max(last, lines_.of_shard(s).receive(length(s), begin).end);
  return last;
}

// Schedules the upload of an update of `bytes` that leaves its client at `leaves`.
void EventLoop::push(Work work, std::size_t bytes, Seconds leaves) {
  const FrameHeader& model = slots_[work].model.header();
  const Seconds last_byte = leaves + devices_.upload_seconds(bytes, model.client, model.round);
  if (meter_) meter_->uploads(work, bytes, leaves);
  if (!lines_.limited()) return schedule(last_byte, EventKind::arrived, work);
  slots_[work].last_byte = last_byte;
  schedule(leaves + devices_.latency(), EventKind::pushed, work);
}

}  // namespace gossamer
