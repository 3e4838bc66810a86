#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "core/options.h"
#include "server/phases/round_phase.h"

// Sites that measure a column in different units, as far as their sums for a shared scale tell.
namespace gossamer {

using NumericColumns = std::map<std::size_t, std::string>;  // names by feature

// Those of sites' own tables, among `features`, whose last may be the number to predict. None for other data.
NumericColumns numeric_columns(const Options& options, std::size_t features);

// Empty if the sites' FeatureSums look alike.
std::string warning_of_units(const Answers& answers, std::size_t features, const NumericColumns& columns);

}  // namespace gossamer
