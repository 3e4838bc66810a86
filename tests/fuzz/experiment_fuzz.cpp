// Whatever the bytes are, an experiment's file is planned or refused with ConfigError.
#include <cstdint>
#include <cstdlib>

#include "cli/experiment/selection.h"
#include "core/error.h"

namespace {

gossamer::Options few_keys() {
  auto schema = std::make_shared<gossamer::OptionSchema>();
  schema->add(gossamer::integer_option("run.seed", 1, "").at_least(0));
  schema->add(gossamer::integer_option("run.rounds", 1, "").at_least(0));
  schema->add(gossamer::real_option("client.lr", 0.1, "").above(0));
  schema->add(gossamer::real_option("data.validation_fraction", 0, "").at_least(0));
  return gossamer::Options(schema);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace gossamer::experiment;
  static const gossamer::Options defaults = few_keys();
  try {
    const Experiment experiment =
        parse_experiment({reinterpret_cast<const char*>(data), size}, "f", defaults.schema());
    const Plan plan = make_plan(experiment, {.quick = size % 2 == 1}, defaults);
    for (const Sweep& sweep : plan.sweeps) {
      if (sweep.cells.empty() || runs_per_seed(sweep.cells.back(), 0).empty()) std::abort();
    }
    for (const Section& claim : experiment.claims) {
      const Setting& expect = *claim.find("expect");
      select_cells(plan, expect, std::string_view(expect.value).substr(0, expect.value.find('>')));
    }
  } catch (const gossamer::ConfigError&) {
    return 0;
  }
  return 0;
}
