#include "core/settings/not_covered.h"
#include "core/settings/run_kind.h"
#include "datasets/splits/content_split.h"
#include "engine/rules/configuration_checks.h"
#include "server/tree/edge_aggregator.h"

namespace gossamer {
namespace {

// Checks that all aggregators are synchronous, so that each client's releases per round can be counted.
void check_synchronous_tree(const Options& options, const TreePlan& tree) {
  for (std::int64_t j = 0; j < tree.aggregators(); ++j)
    refuse_if(tree_sync_mode(options, tree, tree.aggregator(j)) != "bsp", options, "topology.name",
              "with " + setting_with_value(options, "privacy.placement") +
                  " the rounds of a client below it are counted, which needs topology.tree.sync = bsp");
}

// If the test examples are held out of the protected data, refuses extra metrics on them, and early stopping
// by them.
void check_protected_test_examples(const Options& options) {
  if (!is_not_covered(options, "test_rows")) return;
  if (const std::string& metric = options.text("run.metric");
      metric != "accuracy" && metric != "loss" && metric != "r2")
    refuse("run.metric = " + metric +
           ": the test examples are held out of the protected data, so the run reports only their accuracy "
           "(or r2) and loss; give test examples of their own (data.test_path), or leave it out");
  if (!splits_by_content(options)) return;
  for (const char* key : {"run.patience", "run.target_accuracy", "run.target_metric"}) {
    if (options.changed(key))
      refuse(std::string(key) + " = " + options.raw(key) +
             ": the test examples are held out of the protected data, and would end the run without noise; "
             "give test examples of their own, or leave it out");
  }
}

}  // namespace

void check_private_run(const Options& options, const TreePlan* tree) {
  if (!is_private_run(options)) return;
  if (tree != nullptr) check_synchronous_tree(options, *tree);
  check_protected_test_examples(options);
}

}  // namespace gossamer
