#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "datasets/dataset.h"
#include "datasets/preparation/preparation.h"

namespace gossamer {

// Per-site information that with_site_facts() attaches to a divided data set.
struct SiteFacts {
  DataSource source{};
  std::vector<std::string> names{};  // one name per client; empty if clients are unnamed
  // The client of each test example, or -1. Empty: each client is tested on a slice of all.
  std::vector<std::int32_t> test_clients{};
  Preparation preparation{};  // already applied to the test examples, and to the clients' if `own` is empty
  // Each client's own preparation, if any. The clients' examples and `plain_test` are then still raw.
  std::vector<Preparation> own{};
  std::shared_ptr<const ExampleSet> plain_test{};
};

std::unique_ptr<FederatedData> with_site_facts(std::unique_ptr<FederatedData> data, SiteFacts facts);

}  // namespace gossamer
