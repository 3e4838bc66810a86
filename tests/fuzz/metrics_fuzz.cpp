// Whatever the text is, a round's metrics are read or refused with FileError, and so is an INI file with
// ConfigError.
#include <cstdint>
#include <string_view>

#include "core/error.h"
#include "core/metrics/metrics.h"
#include "core/settings/config_file.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  try {
    gossamer::to_json(gossamer::round_from_json(text));
  } catch (const gossamer::FileError&) {
  }
  try {
    static_cast<void>(gossamer::parse_config(std::string(text), "input").is_unedited());
  } catch (const gossamer::ConfigError&) {
  }
  return 0;
}
