#pragma once

#include <string>
#include <string_view>

#include "core/options.h"

namespace gossamer {

using Scope = OptionSpec::Scope;

Scope scope_of(const OptionSpec& spec);
// "shared", "default" or "site".
std::string_view name_of(Scope scope) noexcept;

// Whether Options::digest() covers the key. Stored runs hold that digest, so the answer never changes.
bool is_in_digest(const OptionSpec& spec);

FileUse file_use_of(const OptionSpec& spec, std::string_view value);

// Whether this value of a shared key is a path: topology.graph is a name or a file.
bool names_file(std::string_view key, std::string_view value);
// The value that the processes of a run compare: a file counts by its content, as "a file with checksum X".
std::string compared_value(const Options& options, std::string_view key);

}  // namespace gossamer
