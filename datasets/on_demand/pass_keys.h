#pragma once

#include <cstdint>
#include <string>

// The names under which a run folder stores the results of passes. They are a file format: if one changes,
// every resumed run repeats that pass.
namespace gossamer::pass_keys {

inline constexpr const char* kFill = "fill";
inline constexpr const char* kTargetScale = "target";
inline constexpr const char* kChecksums = "checksums";
inline constexpr const char* kPreparedChecksums = "prepared checksums";
inline constexpr const char* kIncomplete = "incomplete";
inline std::string scale(std::uint64_t fill) { return "scale " + std::to_string(fill); }
inline std::string channels(std::uint64_t file_names) { return "channels of " + std::to_string(file_names); }
inline std::string largest(std::int64_t rows, float ignored, const std::string& file,
                           std::int64_t written_ns) {
  return "largest of " + std::to_string(rows) + " but " + std::to_string(ignored) + " in " + file + " at " +
         std::to_string(written_ns);
}
inline std::string of_subset(const std::string& pass, const std::string& subset) {
  return pass + " of " + subset;
}

}  // namespace gossamer::pass_keys
