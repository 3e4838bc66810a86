#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "core/options.h"
#include "server/phases/round_phase.h"

// Detects sites that measure a column in different units, from their sums for the shared scale.
namespace gossamer {

using NumericColumns = std::map<std::size_t, std::string>;  // column names by feature index

// Returns the numeric columns among `features`, whose last may be the target. Returns none unless the sites
// read their own tables.
NumericColumns numeric_columns(const Options& options, std::size_t features);

// Returns a warning about a column's units; empty if the sites' FeatureSums look alike.
std::string column_units_warning(const Answers& answers, std::size_t features, const NumericColumns& columns);

}  // namespace gossamer
