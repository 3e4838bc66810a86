#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "datasets/dataset.h"
#include "datasets/preparation/preparation.h"

namespace gossamer {

// Base class of data set decorators: forwards every call to the wrapped data set.
class WrappedData : public FederatedData {
 public:
  explicit WrappedData(std::unique_ptr<FederatedData> data) : data_(std::move(data)) {}

  const ExampleShape& shape() const override { return data_->shape(); }
  std::int64_t clients() const override { return data_->clients(); }
  std::int64_t examples(ClientId client) const override { return data_->examples(client); }
  std::shared_ptr<const ExampleSet> client(ClientId client) const override { return data_->client(client); }
  std::shared_ptr<const ExampleSet> test() const override { return data_->test(); }
  std::shared_ptr<const ExampleSet> test_of(ClientId client) const override { return data_->test_of(client); }
  Preparation preparation(std::optional<ClientId> client) const override {
    return data_->preparation(client);
  }
  std::string name_of(ClientId client) const override { return data_->name_of(client); }
  DataSource source() const override { return data_->source(); }

 protected:
  std::unique_ptr<FederatedData> data_;
};

}  // namespace gossamer
