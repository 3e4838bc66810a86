#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/datasets/dataset.h"
#include "client/datasets/preparation/preparation.h"

namespace gossamer {

// The additions to divided examples.
struct SiteFacts {
  DataSource source{};
  std::vector<std::string> names{};  // per client; empty: they have none
  // The client of each test example, or -1. Empty: each client is tested on a slice of all.
  std::vector<std::int32_t> test_clients{};
  Preparation preparation{};  // was applied to the test examples, and without `own` to the clients'
  // Per client, if each is prepared by its own examples: the clients' are then as in the files, like these.
  std::vector<Preparation> own{};
  std::shared_ptr<const ExampleSet> plain_test{};
};

std::unique_ptr<FederatedData> with_site_facts(std::unique_ptr<FederatedData> data, SiteFacts facts);

}  // namespace gossamer
