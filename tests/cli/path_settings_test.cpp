// Experiments reuse a run unless its files have changed, so every setting that names one must be known.
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "core/settings/key_scope.h"
#include "engine/settings/configuration.h"

namespace gossamer {
namespace {

// Free text that is not listed here must declare a path().
const std::set<std::string> kLocalTextsWithoutFiles{"client.listen",
                                                    "data.checksum",
                                                    "data.derived",
                                                    "data.features",
                                                    "data.measured_fill",
                                                    "data.shared_scale",
                                                    "data.target_shape",
                                                    "privacy.not_covered",
                                                    "run.device",
                                                    "run.metric",
                                                    "run.name",
                                                    "server.connect",
                                                    "server.listen",
                                                    "server.second",
                                                    "server.status_listen",
                                                    "run.overridden_lines"};

TEST(PathSettings, EachLocalTextIsKnownToBeAPathOrNot) {
  const auto schema = full_schema();
  for (const OptionSpec& spec : schema->specs()) {
    // Text that travels to the sites is never a path.
    const bool may_be_path = spec.kind == OptionKind::text && spec.choices.empty() &&
                             scope_of(spec) == Scope::site && !kLocalTextsWithoutFiles.contains(spec.key);
    EXPECT_EQ(file_use_of(spec, spec.default_value) != FileUse::none, may_be_path)
        << spec.key << ": declare it with path(), or list it in this test";
  }
}

TEST(PathSettings, AGraphIsANameOrAFile) {
  const OptionSpec graph = *full_schema()->find("topology.graph");
  EXPECT_EQ(file_use_of(graph, "torus"), FileUse::none);
  EXPECT_EQ(file_use_of(graph, "edges.txt"), FileUse::input);
}

}  // namespace
}  // namespace gossamer
