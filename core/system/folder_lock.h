#pragma once

#include <chrono>
#include <filesystem>
#include <memory>

#include "core/files.h"

namespace gossamer {

// The file that carries a folder's lock. It stays when the lock is released, and means nothing by itself.
inline constexpr const char* kLockFile = ".lock";

// Keeps other processes out of a folder, until the result is destroyed or this process ends in any way.
// Returns null if another process still holds the lock after `patience`. On a file system without locks it
// warns and succeeds. Throws RunError if the folder cannot be written.
std::shared_ptr<const Descriptor> lock_folder(const std::filesystem::path& folder,
                                              std::chrono::milliseconds patience);
// Returns whether `lock` still guards the folder of that name, which somebody may have deleted or moved.
bool guards_folder(const Descriptor& lock, const std::filesystem::path& folder);

}  // namespace gossamer
