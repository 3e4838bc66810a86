#pragma once

#include <string>
#include <vector>

#include "client/descriptions.h"

namespace gossamer {

// Each function applies the settings that one algorithm implies (AlgorithmRules::preset).
void preset_fedsgd(Options& options);
void preset_scaffold(Options& options);
void preset_fednova(Options& options);
void preset_feddyn(Options& options);
void preset_diloco(Options& options);
void preset_local_sgd(Options& options);
void preset_easgd(Options& options);
void preset_eamsgd(Options& options);
void preset_downpour(Options& options);
void preset_fedasync(Options& options);
void preset_fedbuff(Options& options);
void preset_dc_asgd(Options& options);
void preset_adaptive_tau(Options& options);
void preset_sync_sgd(Options& options);
void preset_codistillation(Options& options);

// Makes every client take part in every round. Throws ConfigError, naming `algorithm`, if the user asked for
// only some.
void preset_whole_cohort(Options& options, const std::string& algorithm);
// Makes clients train for a number of local steps, 10 unless the user set one.
void preset_local_steps(Options& options, const std::string& algorithm);
// Makes clients use plain SGD.
void preset_plain_steps(Options& options, const std::string& algorithm);
// Makes the learning rate the same in every round.
void preset_constant_rate(Options& options, const std::string& algorithm);
// Makes the server apply updates unchanged: SGD with server.lr = 1.
void preset_plain_sum(Options& options, const std::string& algorithm);

// Return the rules of the algorithms with a line search.
AlgorithmRules lbfgs_rules();
AlgorithmRules conjugate_gradient_rules();

// In the functions below, `method` is easgd or eamsgd (elastic.h).

// Returns the method's settings.
std::vector<OptionSpec> elastic_options(const std::string& method);
// Returns algorithm.<method>.alpha, or if that is 0 algorithm.<method>.beta / data.clients.
double elastic_alpha(const Options& options, const std::string& method);
// Returns the traits that easgd and eamsgd share.
AlgorithmTraits elastic_traits();
// Applies the settings that the method fixes on the server and on the clients. Throws ConfigError if the
// resulting beta exceeds 1.
void preset_elastic(Options& options, const std::string& method);

}  // namespace gossamer
