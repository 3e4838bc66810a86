#include <utility>

#include "core/settings/described_registry.h"
#include "models/descriptions.h"
#include "models/methods.h"
#include "models/networks/network_model.h"
#include "models/networks/networks.h"

namespace gossamer {
namespace {

std::unique_ptr<Model> make_named(const std::string& name, const Options& options,
                                  const ExampleShape& shape) {
  Network network = describe_named(name, options, shape);
  const BlockRange whole = network.whole();
  return std::make_unique<NetworkModel>(options, std::move(network), whole);
}

}  // namespace

const Registry<Model, const ExampleShape&>& models() {
  static const auto table = [] {
    const MethodGroup group = model_descriptions();
    std::map<std::string, Registry<Model, const ExampleShape&>::Factory> factories;
    for (const MethodInfo& method : group.methods) {
      if (!is_network(method.name)) continue;
      factories[method.name] = [name = method.name](const Options& options, const ExampleShape& shape) {
        return make_named(name, options, shape);
      };
    }
    return with_factories<Model, const ExampleShape&>(group, factories);
  }();
  return table;
}

std::unique_ptr<Model> make_model(const Options& options, const ExampleShape& shape) {
  if (!has_users_module(options)) return models().make(options, built_in_outputs(options, shape));
  check_one_logit(options, shape);
  return is_added(options, "model.name") ? models().make(options, shape) : make_script_model(options, shape);
}

}  // namespace gossamer
