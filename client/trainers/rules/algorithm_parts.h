#pragma once

#include <string>
#include <vector>

#include "client/descriptions.h"

namespace gossamer {

// Return the rules of the algorithms with a line search.
AlgorithmRules lbfgs_rules();
AlgorithmRules conjugate_gradient_rules();
// Throws ConfigError for settings that these algorithms cannot follow.
void check_line_search(const Options& options);

// In the functions below, `method` is easgd or eamsgd (elastic.h).

// Returns the method's settings.
std::vector<OptionSpec> elastic_options(const std::string& method);
// Returns algorithm.<method>.alpha, or if that is 0 algorithm.<method>.beta / data.clients.
double elastic_alpha(const Options& options, const std::string& method);
// Returns the traits that easgd and eamsgd share.
AlgorithmTraits elastic_traits();

}  // namespace gossamer
