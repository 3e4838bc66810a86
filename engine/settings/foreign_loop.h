#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/options.h"
#include "engine/rules/combinations.h"

namespace gossamer {

// A user's own training loop, as opposed to the built-in trainers. The engine sees only the model that the
// loop returns, so it cannot honour settings that promise something about the local steps.

struct ForeignLoop {
  enum class Side : std::uint8_t {
    client,      // this process has the loop; the server and other clients may have built-in models and data
    server,      // this process coordinates a model that it does not know
    simulation,  // as a server, and the loop trains all clients too
  };
  Side side = Side::client;
  bool evaluates = false;  // this process can evaluate a model
};

// Throws ConfigError for the first setting that the loop cannot honour, with its value, the reason and the
// accepted values. Call it after resolve(), since presets count. A call before too gives a clearer message.
void check_foreign_loop(const Options& options, ForeignLoop loop);

// Calls resolve() with check_foreign_loop() before and after it, for a loop's server or simulation.
void resolve_for_loop(Options& options, RunsIn place, bool evaluates);

// Returns the settings of local training that apply to this run, such as client.lr. A user's loop may follow
// them, and nothing checks that it does.
std::vector<std::string> advisory_keys(const Options& options);

// The effect of a setting in a run with a user's own loop.
enum class EffectInForeignLoop : std::uint8_t {
  honoured,  // the engine applies it, whoever trains
  advice,    // the loop may follow it
  built_in,  // only for built-in models and data: a server refuses it, a client leaves it to other clients
  limited,   // some of its values are refused
};
// Returns a setting's effect, or nothing if it is unclassified and so refused unless it has its default.
std::optional<EffectInForeignLoop> effect_in_foreign_loop(const OptionSchema& schema, const OptionSpec& spec);

// Under DP-SGD, adds to privacy.not_covered the conditions that only the user's loop can ensure.
void list_loop_privacy_assumptions(Options& options);

}  // namespace gossamer
