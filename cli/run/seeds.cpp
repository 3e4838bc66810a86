#include "cli/run/seeds.h"

#include <algorithm>
#include <string>

#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "engine/settings/given_course.h"

namespace gossamer {

std::vector<Options> runs_by_seed(const Options& options) {
  const std::int64_t runs = options.integer("run.seeds");
  if (runs == 1) return {options};
  if (const std::string file(setting_text_or(options, "model.file", ""));
      !file.empty() && options.text("model.initial").empty())
    log_info("run.seeds: all seeds begin with the same weights, those of " + file +
             "; an experiment can give each a file of its own");
  std::vector<Options> all;
  for (std::int64_t run = 0; run < runs; ++run) {
    Options one = options;
    const std::string seed = std::to_string(options.integer("run.seed") + run);
    one.set_input("run.seeds", "1");
    one.set_input("run.seed", seed);
    if (is_private_run(options))
      one.set_input("privacy.repeats", std::to_string(std::max(runs, options.integer("privacy.repeats"))));
    const std::string ending = "-seed" + seed;
    std::string folder = options.text("run.out");
    while (folder.size() > 1 && folder.ends_with('/')) folder.pop_back();
    if (!folder.empty()) one.set("run.out", folder + ending);
    one.set_input("run.name", options.text("run.name") + ending);
    keep_given_course(one, {}, &options.inputs());
    all.push_back(std::move(one));
  }
  return all;
}

}  // namespace gossamer
