#pragma once

#include <string>
#include <string_view>

#include "core/options.h"

namespace gossamer {

using Scope = OptionSpec::Scope;

Scope scope_of(const OptionSpec& spec);
// Returns "shared", "default" or "site".
std::string_view name_of(Scope scope) noexcept;

// Returns whether Options::digest() covers the setting. Must never change: stored runs hold the digest.
bool is_in_digest(const OptionSpec& spec);

FileUse file_use_of(const OptionSpec& spec, std::string_view value);

// Returns whether this value of a shared setting is a path; topology.graph may be a name or a file.
bool is_file_path_value(std::string_view key, std::string_view value);
// Returns a setting's value as a run's processes compare it. A file becomes "a file with checksum X".
std::string value_for_comparison(const Options& options, std::string_view key);

}  // namespace gossamer
