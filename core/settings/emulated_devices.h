#pragma once

#include "core/options.h"

namespace gossamer {

// Returns devices.emulated; false if the schema lacks that setting.
inline bool emulates_devices(const Options& options) {
  return options.schema().find("devices.emulated") != nullptr && options.flag("devices.emulated");
}

}  // namespace gossamer
