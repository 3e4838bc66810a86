#include "core/settings/key_scope.h"

#include <algorithm>
#include <array>

#include "core/checksum.h"
#include "core/error.h"
#include "core/files.h"

namespace gossamer {
namespace {

// Returns whether a setting, or its section (listed with a dot), is local even without OptionSpec::local().
// A new setting calls that.
bool is_implicitly_local(const OptionSpec& spec) {
  constexpr auto kNames = std::to_array<std::string_view>({"client.id",
                                                           "client.listen",
                                                           "client.server_timeout_s",
                                                           "client.state_dir",
                                                           "data.path",
                                                           "devices.speed",
                                                           "network.",
                                                           "run.client_state_mb",
                                                           "run.device",
                                                           "run.eval_every",
                                                           "run.name",
                                                           "run.out",
                                                           "run.overwrite",
                                                           "run.resume",
                                                           "run.rounds",
                                                           "run.target_accuracy",
                                                           "run.threads",
                                                           "security.",
                                                           "server.checkpoint_every",
                                                           "server.client_timeout_s",
                                                           "server.connect",
                                                           "server.id",
                                                           "server.listen",
                                                           "server.shards",
                                                           "train."});
  return std::ranges::any_of(kNames, [&](std::string_view name) {
    return name.ends_with('.') ? spec.key.starts_with(name) : spec.key == name;
  });
}

}  // namespace

Scope scope_of(const OptionSpec& spec) {
  const bool is_free_text = spec.kind == OptionKind::text && spec.choices.empty();
  return spec.scope.value_or(is_free_text || !is_in_digest(spec) ? Scope::site : Scope::shared);
}

std::string_view name_of(Scope scope) noexcept {
  if (scope == Scope::shared) return "shared";
  return scope == Scope::by_default ? "default" : "site";
}

bool is_in_digest(const OptionSpec& spec) {
  return !spec.is_local && spec.scope != Scope::by_default && !is_implicitly_local(spec);
}

bool is_file_path_value(std::string_view key, std::string_view value) {
  constexpr auto kGraphs =
      std::to_array<std::string_view>({"ring", "torus", "exponential", "random_regular", "complete"});
  return key == "topology.graph" && !std::ranges::contains(kGraphs, value);
}

FileUse file_use_of(const OptionSpec& spec, std::string_view value) {
  return is_file_path_value(spec.key, value) ? FileUse::input : spec.file_use;
}

std::string value_for_comparison(const Options& options, std::string_view key) {
  const std::string& value = options.raw(key);
  if (!is_file_path_value(key, value)) return value;
  try {
    return "a file with checksum " + std::to_string(checksum_of(read_text(value)));
  } catch (const Error&) {
    return "a file that cannot be read";
  }
}

}  // namespace gossamer
