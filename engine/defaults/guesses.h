#pragma once

#include <functional>
#include <string_view>

#include "core/options.h"
#include "engine/rules/combinations.h"

// Chooses among the guesses of a configuration (Options::Guess), which gossamer init writes.
namespace gossamer {

// Applies the fitting guesses, removes all guesses from `options`, and calls `check`. If its ConfigError
// names a guessed setting, retries without that guess. So it does if it refuses a guessed input that is
// neither needed to read the data nor protects anything.
void resolve_with_guesses(Options& options, RunsIn place, const std::function<void(Options&)>& check);
bool is_withdrawn(const Options& resolved, std::string_view key);

// Logs each suggested value (guess.*) in `given` that resolve() has dropped, unless the user gave that
// setting.
void announce_guesses(const Options& given, const Options& resolved);

}  // namespace gossamer
