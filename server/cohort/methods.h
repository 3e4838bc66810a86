#pragma once

#include <memory>

#include "server/cohort/cohort_sampler.h"

namespace gossamer {

std::unique_ptr<CohortSampler> make_poisson_sampler(const Options& options);
std::unique_ptr<CohortSampler> make_power_of_choice_sampler(const Options& options);
std::unique_ptr<CohortSampler> make_turn_sampler(const Options& options);
std::unique_ptr<CohortSampler> make_uniform_sampler();
std::unique_ptr<CohortSampler> make_utility_sampler(const Options& options);

}  // namespace gossamer
