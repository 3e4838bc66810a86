#pragma once

#include "core/options.h"

namespace gossamer {

// False for a schema without [devices].
inline bool emulates_devices(const Options& options) {
  return options.schema().find("devices.emulated") != nullptr && options.flag("devices.emulated");
}

}  // namespace gossamer
