#pragma once

#include <utility>

#include "server/actions.h"

namespace gossamer {

inline void append(Actions& actions, Actions more) {
  for (Action& action : more) actions.push_back(std::move(action));
}

}  // namespace gossamer
