#include "datasets/splits/one_client_data.h"

#include <malloc.h>

#include <mutex>
#include <numeric>
#include <utility>
#include <vector>

#include "datasets/preparation/preparation.h"

namespace gossamer {
namespace {

class OneClientData final : public FederatedData {
 public:
  OneClientData(std::unique_ptr<FederatedData> all, std::function<std::unique_ptr<FederatedData>()> load)
      : shape_(all->shape()),
        source_(all->source()),
        preparation_(all->preparation(std::nullopt)),
        all_(std::move(all)),
        load_(std::move(load)) {
    for (ClientId client = 0; client < all_->clients(); ++client) sizes_.push_back(all_->examples(client));
  }

  const ExampleShape& shape() const override { return shape_; }
  std::int64_t clients() const override { return std::ssize(sizes_); }
  std::int64_t examples(ClientId client) const override { return sizes_[static_cast<std::size_t>(client)]; }

  std::shared_ptr<const ExampleSet> client(ClientId client) const override {
    const std::lock_guard lock(mutex_);
    if (own_ && client == id_) return own_;
    auto examples = loaded_data().client(client);
    std::vector<std::uint32_t> indices(static_cast<std::size_t>(examples->size()));
    std::iota(indices.begin(), indices.end(), 0U);
    auto copy = examples->copy(indices);
    if (!copy) return examples;
    own_ = std::move(copy);
    id_ = client;
    own_preparation_ = all_->preparation(client);
    own_name_ = all_->name_of(client);
    examples.reset();
    all_.reset();
    malloc_trim(0);  // returns the freed memory to the system
    return own_;
  }

  std::shared_ptr<const ExampleSet> test() const override {
    const std::lock_guard lock(mutex_);
    return loaded_data().test();
  }
  std::shared_ptr<const ExampleSet> test_of(ClientId client) const override {
    const std::lock_guard lock(mutex_);
    return loaded_data().test_of(client);
  }
  Preparation preparation(std::optional<ClientId> client) const override {
    if (!client) return preparation_;
    const std::lock_guard lock(mutex_);
    return own_ && *client == id_ ? own_preparation_ : loaded_data().preparation(client);
  }
  std::string name_of(ClientId client) const override {
    const std::lock_guard lock(mutex_);
    return own_ && client == id_ ? own_name_ : loaded_data().name_of(client);
  }
  DataSource source() const override { return source_; }

 private:
  FederatedData& loaded_data() const {
    if (!all_) all_ = load_();
    return *all_;
  }

  ExampleShape shape_;
  DataSource source_;
  Preparation preparation_;
  std::vector<std::int64_t> sizes_;
  mutable std::mutex mutex_;  // guards the members below
  mutable std::unique_ptr<FederatedData> all_;
  mutable std::shared_ptr<const ExampleSet> own_;
  mutable ClientId id_ = 0;
  mutable Preparation own_preparation_;
  mutable std::string own_name_;
  std::function<std::unique_ptr<FederatedData>()> load_;
};

}  // namespace

std::unique_ptr<FederatedData> make_one_client_data(std::unique_ptr<FederatedData> all,
                                                    std::function<std::unique_ptr<FederatedData>()> load) {
  return std::make_unique<OneClientData>(std::move(all), std::move(load));
}

}  // namespace gossamer
