#pragma once

#include <functional>
#include <memory>

#include "compression/compressor.h"

// QSGD with a bit width that changes by round. Reading an invalid schedule throws ConfigError.
namespace gossamer {

inline bool has_qsgd_schedule(const Options& options) {
  return !options.text("compression.qsgd.schedule").empty();
}

// Returns the smallest bit width of any round.
int fewest_qsgd_bits(const Options& options);

// Rescales the schedule for a sender that counts `rounds` rounds of its own per round of the run.
void stretch_qsgd_schedule(Options& options, double rounds);

using MakeFixedQsgd = std::function<std::unique_ptr<Compressor>(const Options&)>;
// Returns QSGD that follows the schedule; `make` returns the compressor for one compression.qsgd.bits. Each
// message is exactly that of its round's width, and all widths share one state.
std::unique_ptr<Compressor> make_scheduled_qsgd(const Options& options, const MakeFixedQsgd& make);

}  // namespace gossamer
