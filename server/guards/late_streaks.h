#pragma once

#include <map>
#include <string>
#include <utility>

#include "core/types.h"

namespace gossamer {

// Finds a client whose updates always come too late, so that the model silently lacks its data.
class LateStreaks {
 public:
  void note_answer(ClientId client) { streaks_.erase(client); }

  void note_late(ClientId client, const std::string& name) {
    if (has_warned_ || ++streaks_[client] < kRounds) return;
    has_warned_ = true;
    warning_ =
        name + " was too late in its last " + std::to_string(kRounds) +
        " rounds, so the model does not learn from its data; if it has more examples than the others, set "
        "client.local_steps, and otherwise wait for it or use sync.mode = buffered";
  }

  // Returns the warning about the first such client once, and otherwise an empty string.
  std::string take_warning() { return std::exchange(warning_, {}); }

 private:
  static constexpr int kRounds = 10;
  std::map<ClientId, int> streaks_;
  bool has_warned_ = false;
  std::string warning_;
};

}  // namespace gossamer
