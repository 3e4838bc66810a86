#include "server/cohort/methods.h"

namespace gossamer {

const Registry<CohortSampler>& cohort_samplers() {
  static const Registry<CohortSampler> table{
      "cohort_samplers",
      "cohort.sampler",
      "uniform",
      "how a round's participants are chosen",
      {{{"uniform", "every cohort of that size is equally likely", "McMahan et al. 2017", {}},
        [](const Options&) { return make_uniform_sampler(); }},
       {{"poisson",
         "each client independently with probability cohort.fraction; amplifies central privacy",
         "McMahan, Ramage, Talwar, Zhang: Learning differentially private recurrent language models, 2018",
         {}},
        make_poisson_sampler},
       {{"turns",
         "in a public order that each client enforces; the lowest epsilon without secret cohorts",
         "Kairouz et al.: Practical and private (deep) learning without sampling or shuffling, 2021",
         {}},
        make_turn_sampler},
       {{"power_of_choice",
         "the clients with the largest losses among uniformly drawn candidates; those without a known loss "
         "first",
         "Cho, Wang, Joshi: Client selection in federated learning: convergence analysis and power-of-choice "
         "selection strategies, 2020",
         {real_option("cohort.power_of_choice.candidates", 3,
                      "candidates drawn, as a multiple of the cohort's size")
              .at_least(1)
              .newer()}},
        make_power_of_choice_sampler},
       {{"utility",
         "prefers clients with many examples, large losses and quick answers",
         "Lai, Zhu, Madhyastha, Chowdhury: Oort: efficient federated learning via guided participant "
         "selection, "
         "2021",
         {real_option("cohort.utility.explore", 0.2,
                      "share of a cohort that never took part before, as long as there are such clients")
              .at_least(0)
              .at_most(1)
              .newer(),
          real_option("cohort.utility.slowness", 2,
                      "exponent of the penalty for clients that take longer than the median; 0: no penalty")
              .at_least(0)
              .newer()}},
        make_utility_sampler}}};
  return table;
}

}  // namespace gossamer
