#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/options.h"
#include "engine/rules/combinations.h"

namespace gossamer {

// A foreign loop is a training loop that is not the program's. The engine sees only the model that it
// returns, so a key that promises something about the local steps would be a false claim.

struct ForeignLoop {
  enum class Side : std::uint8_t {
    client,      // this process has the loop; the server and other clients may have built-in models and data
    server,      // this process coordinates a model that it does not know
    simulation,  // as a server, and the loop trains all clients too
  };
  Side side = Side::client;
  bool evaluates = false;  // this process can evaluate a model
};

// Throws ConfigError for the first key that would be a false claim, with its value, the reason and the
// accepted values. Call after resolve(), since presets count. A call before it too gives the clearer message.
void check_foreign_loop(const Options& options, ForeignLoop loop);

// resolve() between two such checks, for the server or the simulation of a loop.
void resolve_for_loop(Options& options, RunsIn place, bool evaluates);

// The keys of local training that apply to this run, such as client.lr. A foreign loop may follow them, and
// nothing checks that it does.
std::vector<std::string> advisory_keys(const Options& options);

// The meaning of a key in a run with a foreign loop.
enum class ForeignUse : std::uint8_t {
  honoured,  // by the engine, whoever trains
  advice,    // to the loop
  built_in,  // by built-in models and data only: refused at a server, other clients' business at a client
  limited,   // some of its values are refused
};
// Not set for a key that nobody has classified, which is refused unless it has its default.
std::optional<ForeignUse> foreign_use(const OptionSchema& schema, const OptionSpec& spec);

// Under DP-SGD, adds to privacy.not_covered what only the loop can keep.
void list_loop_promises(Options& options);

}  // namespace gossamer
