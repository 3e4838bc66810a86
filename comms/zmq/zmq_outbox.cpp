#include "comms/zmq/zmq_outbox.h"

#include <utility>

namespace gossamer {

bool ZmqOutbox::write(Wire& wire, const Told& told) {
  bool has_room = true;
  for (auto queue = queues_.begin(); queue != queues_.end();) {
    auto& [rank, waiting] = *queue;
    std::size_t written = 0;
    Progress progress = write_between(wire, waiting);
    while (progress == Progress::done && !waiting.frames.empty()) {
      progress = write_first_queued(wire, waiting);
      if (progress != Progress::done) break;
      waiting.frames.pop_front();
      ++written;
    }
    const bool gone = progress == Progress::gone;
    if (gone) written += waiting.frames.size();
    if (written > 0 || gone) told(rank, written, gone);
    has_room = has_room && progress != Progress::blocked;
    const bool is_empty = waiting.frames.empty() && waiting.between.empty();
    queue = gone || is_empty ? queues_.erase(queue) : std::next(queue);
  }
  return has_room;
}

ZmqOutbox::Progress ZmqOutbox::write_between(Wire& wire, Queue& queue) {
  for (; !queue.between.empty(); queue.between.pop_front()) {
    const Sent sent = wire.write(queue.between.front());
    if (sent != Sent::yes) return sent == Sent::gone ? Progress::gone : Progress::blocked;
  }
  return Progress::done;
}

ZmqOutbox::Progress ZmqOutbox::write_first_queued(Wire& wire, Queue& queue) {
  const Outgoing& first = queue.frames.front();
  const auto progress = [](Sent sent) {
    return sent == Sent::yes ? Progress::done : sent == Sent::gone ? Progress::gone : Progress::blocked;
  };
  if (!is_long(first.frame.header)) return progress(wire.write(first));
  if (!queue.payload) queue.payload.emplace(first.frame, group_);
  while (const auto part = queue.payload->next()) {
    const Sent sent = wire.write({first.to, *part, first.departure});
    if (sent != Sent::yes) return progress(sent);
    queue.payload->went();
  }
  if (!queue.payload->is_done()) return queue.payload->lacks_memory() ? Progress::blocked : Progress::waits;
  queue.payload.reset();
  return Progress::done;
}

bool ZmqOutbox::hear(Rank from, const FrameHeader& want) {
  const auto queue = queues_.find(from);
  return queue != queues_.end() && queue->second.payload && queue->second.payload->hear(want);
}

bool ZmqOutbox::needs_heartbeat(Rank to) const {
  const auto queue = queues_.find(to);
  return queue != queues_.end() && queue->second.payload && queue->second.between.empty();
}

}  // namespace gossamer
