#include "server/admission.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "comms/joining/run_description.h"
#include "core/settings/agreed_digest.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

bool have_own_data(const Options& options) {
  return options.schema().find("data.own") != nullptr && options.flag("data.own");
}

// If two with the same configuration have different models, their data is the cause.
std::string model_differs(bool same_configuration, bool own_data) {
  if (!same_configuration && !own_data)
    return "its model differs from the server's; start both with the same configuration";
  return std::string("its data has another number of classes or features than the server's") +
         ", or its module other frozen weights" +
         (same_configuration ? "" : ", or its configuration another model") +
         "; give all the same data.classes, and for tables data.columns, with the categories of all sites";
}

std::string configuration_differs(const Options& options) {
  const bool has_module =
      options.schema().find("model.file") != nullptr && !options.text("model.file").empty();
  return std::string("its configuration differs from the server's; start both with the same file and flags") +
         (has_module ? ", and with the same module in model.file, at any path" : "") +
         (have_own_data(options)
              ? " (with data.own = true also the columns of their data, their categories and the classes "
                "count; data.columns and data.classes list them)"
              : "");
}

}  // namespace

std::optional<std::string> refusal_of(const Hello& hello, const Options& options,
                                      const ParameterLayout& layout) {
  if (hello.version != kProtocolVersion)
    return "it speaks version " + std::to_string(hello.version) +
           " of the protocol, and the server version " + std::to_string(kProtocolVersion) +
           "; run the same release of Gossamer on both sides";
  if (hello == kDescriptionQuestion) return kNoDescription;
  const bool same_configuration = hello.config_digest == agreed_digest(options);
  if (hello.layout_fingerprint != layout.fingerprint())
    return model_differs(same_configuration, have_own_data(options));
  if (!same_configuration) return configuration_differs(options);
  if (const std::int64_t shards = options.integer("server.shards"); hello.shards != shards)
    return "it takes the server to have " + std::to_string(hello.shards) + " shards, and it has " +
           std::to_string(shards) + "; start both with the same server.shards";
  return std::nullopt;
}

std::optional<std::string> refusal_of_id(ClientId client, std::int64_t population, Children children) {
  const ClientId end = children.first + population;
  if (client >= children.first && client < end) return std::nullopt;
  if (children.are_aggregators || children.first > 0)
    return "this end of the tree expects " + children.name_of(children.first) + " to " +
           children.name_of(end - 1) + "; connect to another one";
  return "client.id = " + std::to_string(client) +
         " is not below data.clients = " + std::to_string(population);
}

std::optional<std::string> refusal_of_claims(const UpdateInfo& info) {
  constexpr double kMostExamples = 1e12;
  constexpr double kMostLoss = 1e100;  // far above any float
  const double examples = std::max(info.weight, static_cast<double>(info.samples));
  if (examples > kMostExamples) return "its update claims " + shortest(examples) + " examples";
  if (std::abs(info.train_loss) > kMostLoss)
    return "its update claims a loss of " + shortest(info.train_loss);
  return std::nullopt;
}

}  // namespace gossamer
