#include "engine/rules/table/feature_list.h"

namespace gossamer {

const std::vector<Feature>& feature_table() {
  using namespace table;
  static const std::vector<Feature> features = [] {
    FeatureList list;
    add_user_method_features(list);
    add_split_features(list);
    list.when = CheckTime::after_presets;
    add_strategy_features(list);
    for (const auto add :
         {add_pipeline_features, add_topology_features, add_gossip_features, add_privacy_features,
          add_secure_sum_features, add_round_features, add_compression_features, add_pruning_features,
          add_training_features, add_simulation_features})
      add(list);
    list.when = CheckTime::by_name;
    add_loop_features(list);
    add_update_features(list);
    add_data_parallel_features(list);
    return list.features;
  }();
  return features;
}

}  // namespace gossamer
