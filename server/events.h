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
  Round busy_with = 0;     // the earlier round that it is still at, if any
  bool has_scale = false;  // data.standardize = shared: it got the scale before the checkpoint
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
// The client gave up this round of work, and stays.
struct Dropped {
  ClientId client;
  Round round;
};
// The deadline of a SendModel has passed, or the time of a Wake has come.
struct Deadline {
  Round token;
};
// sync.pull = on_request: the client wants the model. It says so when it has joined, and whenever it has
// trained on after an update.
struct Ready {
  ClientId client;
};
// The driver has recorded the commit.
struct Committed {
  std::optional<double> accuracy;  // if the version was evaluated
};
// privacy.placement = central: the key of the noise and the cohort that the next event may draw.
struct Keyed {
  NoiseKey key;
};
using Event = std::variant<Joined, Begin, Left, Arrived, Dropped, Deadline, Ready, Committed, Keyed>;

// Returns the client that the event concerns, or nothing for Begin, Deadline, Committed and Keyed.
std::optional<ClientId> client_of(const Event& event);

}  // namespace gossamer
