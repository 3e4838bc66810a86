#include "datasets/splits/own_data.h"

#include <utility>

#include "datasets/wrappers/wrapped_data.h"

namespace gossamer {
namespace {

class SingleSiteData final : public WrappedData {
 public:
  SingleSiteData(std::unique_ptr<FederatedData> site, std::int64_t clients)
      : WrappedData(std::move(site)), clients_(clients) {}

  std::int64_t clients() const override { return clients_; }
  std::int64_t examples(ClientId) const override { return data_->examples(0); }
  std::shared_ptr<const ExampleSet> client(ClientId) const override { return data_->client(0); }
  std::shared_ptr<const ExampleSet> test_of(ClientId) const override { return data_->test(); }
  Preparation preparation(std::optional<ClientId>) const override { return data_->preparation(std::nullopt); }
  std::string name_of(ClientId) const override { return data_->name_of(0); }

 private:
  std::int64_t clients_;
};

}  // namespace

std::unique_ptr<FederatedData> make_own_data(std::unique_ptr<FederatedData> site, std::int64_t clients) {
  return std::make_unique<SingleSiteData>(std::move(site), clients);
}

}  // namespace gossamer
