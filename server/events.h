#pragma once

#include <optional>
#include <string>
#include <variant>

#include "core/types.h"
#include "core/update.h"
#include "privacy/noise/noise_source.h"

namespace gossamer {

// The inputs of a coordinator. Its driver passes each event to handle(), with the current time.
struct Joined {
  ClientId client;
  Round busy_with = 0;     // the earlier round that the client is still training, if any
  bool has_scale = false;  // the client got the scale of data.standardize = shared before the checkpoint
};
// Starts training with the clients that have joined. Once all have joined, training starts without it.
struct Begin {};
struct Left {
  ClientId client;
  std::string reason;
};
struct Arrived {
  CompressedUpdate update;
};
// A client has given up this round's work, and stays in the run.
struct Dropped {
  ClientId client;
  Round round;
};
// The deadline of a SendModel has passed, or the time of a Wake has come.
struct Deadline {
  Round token;
};
// A client's request for the model, with sync.pull = on_request. It is sent after joining, and whenever the
// client has continued training after an update.
struct Ready {
  ClientId client;
};
// The driver has recorded the commit.
struct Committed {
  std::optional<double> accuracy;  // set if the model was evaluated
};
// The random key for the noise and the cohort that the next event may draw (privacy.placement = central).
struct Keyed {
  NoiseKey key;
};
using Event = std::variant<Joined, Begin, Left, Arrived, Dropped, Deadline, Ready, Committed, Keyed>;

// Returns the client that the event concerns, or nothing for Begin, Deadline, Committed and Keyed.
std::optional<ClientId> client_of(const Event& event);

}  // namespace gossamer
