#pragma once

#include <cstdint>
#include <vector>

#include "comms/parcel.h"
#include "core/result.h"
#include "core/types.h"

namespace gossamer {

// The wire bytes of a question that a client asks while it trains, and of the answer.
struct RoundTrip {
  std::size_t up = 0, down = 0;
};

// The real work behind the clients of an EventLoop, which knows when it is due, and not how it is done. All
// calls come from the loop's thread.
class VirtualClients {
 public:
  // Names a round of work from begin() until its outcome has been taken or forgotten; then it is free again.
  // Small numbers.
  using Work = std::uint32_t;
  virtual ~VirtualClients() = default;

  // Examples that the client holds.
  virtual std::int64_t examples(ClientId client) const = 0;
  // How many rounds of work are worth beginning before they are due.
  virtual std::size_t ahead() const = 0;
  // The wire bytes of the answer to this model, if they follow from it; else 0.
  virtual std::size_t answer_bytes(const Parcel& /*model*/) const { return 0; }
  virtual void begin(Work work, const Parcel& model) = 0;
  // Whether a user's loop may tell how many samples it has trained on. These then decide its time.
  virtual bool may_report_samples() const { return false; }
  // Waits for such training, and returns its samples, or 0 if it tells none. outcome() still follows.
  virtual std::int64_t reported_samples(Work /*work*/) { return 0; }
  // Waits for the update.
  virtual Result<Parcel> outcome(Work work) = 0;
  // After outcome(), if the update's length was not known: the time that the training has spent on exchanges.
  virtual Seconds exchange_seconds(Work /*work*/) const { return 0; }
  // Likewise their bytes; asked at most once.
  virtual std::vector<RoundTrip> take_round_trips(Work /*work*/) { return {}; }
  // The share of the whole model's training that a client computes itself.
  virtual double computed_share() const { return 1; }
  // The update has reached the server. If its length was not known, that is later than outcome().
  virtual void arrived(Work work) { static_cast<void>(work); }
  virtual void forget(Work work) = 0;
  // sync.pull = on_request: the local training that follows the outcome; and waiting for it.
  virtual void go_on(Work work, const FrameHeader& model) = 0;
  virtual void wait(Work work) = 0;
};

}  // namespace gossamer
