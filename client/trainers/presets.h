#pragma once

#include <string>
#include <vector>

#include "client/descriptions.h"

namespace gossamer {

// The keys that each algorithm implies (AlgorithmRules::preset).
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

// Every client takes part in every round. Throws ConfigError, naming `algorithm`, where the user asked for a
// part of them.
void preset_whole_cohort(Options& options, const std::string& algorithm);
// A number of local steps, 10 where the user gave none.
void preset_local_steps(Options& options, const std::string& algorithm);
// Clients make steps of plain SGD.
void preset_plain_steps(Options& options, const std::string& algorithm);
// The learning rate is the same in every round.
void preset_constant_rate(Options& options, const std::string& algorithm);
// The server adds updates as they come to it.
void preset_plain_sum(Options& options, const std::string& algorithm);

// The algorithms with a line search.
AlgorithmRules lbfgs_rules();
AlgorithmRules conjugate_gradient_rules();

// `method` is easgd or eamsgd (elastic.h).

// The keys of either method.
std::vector<OptionSpec> elastic_options(const std::string& method);
// algorithm.<method>.alpha, or if that is 0 algorithm.<method>.beta / data.clients.
double elastic_alpha(const Options& options, const std::string& method);
// The needs of both.
AlgorithmTraits elastic_traits();
// Sets the keys that the method fixes on the server and on the clients. Throws ConfigError if beta comes out
// above 1.
void preset_elastic(Options& options, const std::string& method);

}  // namespace gossamer
