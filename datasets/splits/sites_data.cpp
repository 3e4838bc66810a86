#include "datasets/splits/sites_data.h"

#include <utility>

#include "datasets/example_sets.h"
#include "datasets/splits/test_part.h"
#include "datasets/wrappers/wrapped_data.h"

namespace gossamer {
namespace {

class SitesData final : public WrappedData {
 public:
  SitesData(std::unique_ptr<FederatedData> data, SiteFacts facts)
      : WrappedData(std::move(data)), facts_(std::move(facts)), shape_(data_->shape()) {
    if (!facts_.preparation.scales.empty()) shape_.kind = FeatureKind::reals;
    if (facts_.test_clients.empty()) return;
    tests_.resize(static_cast<std::size_t>(data_->clients()));
    for (std::uint32_t i = 0; i < facts_.test_clients.size(); ++i) {
      if (const std::int32_t owner = facts_.test_clients[i]; owner >= 0)
        tests_[static_cast<std::size_t>(owner)].push_back(i);
    }
  }

  const ExampleShape& shape() const override { return shape_; }
  std::shared_ptr<const ExampleSet> client(ClientId client) const override {
    return prepared_for_site(data_->client(client), client);
  }
  std::shared_ptr<const ExampleSet> test_of(ClientId client) const override {
    auto all = facts_.own.empty() ? data_->test() : facts_.plain_test;
    if (tests_.empty()) return prepared_for_site(test_part(std::move(all), client, clients()), client);
    return prepared_for_site(pick(std::move(all), tests_[static_cast<std::size_t>(client)]), client);
  }
  Preparation preparation(std::optional<ClientId> client) const override {
    return client && !facts_.own.empty() ? facts_.own.at(static_cast<std::size_t>(*client))
                                         : facts_.preparation;
  }
  std::string name_of(ClientId client) const override {
    const auto at = static_cast<std::size_t>(client);
    return at < facts_.names.size() ? facts_.names[at] : std::string();
  }
  DataSource source() const override { return facts_.source; }

 private:
  std::shared_ptr<const ExampleSet> prepared_for_site(std::shared_ptr<const ExampleSet> set,
                                                      ClientId client) const {
    if (facts_.own.empty()) return set;
    return prepared(std::move(set), facts_.own[static_cast<std::size_t>(client)]);
  }

  SiteFacts facts_;
  ExampleShape shape_;
  std::vector<std::vector<std::uint32_t>> tests_;  // per client: the indices of its test examples
};

}  // namespace

std::unique_ptr<FederatedData> with_site_facts(std::unique_ptr<FederatedData> data, SiteFacts facts) {
  return std::make_unique<SitesData>(std::move(data), std::move(facts));
}

}  // namespace gossamer
