#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "client/datasets/dataset.h"
#include "client/datasets/on_demand/pass_results.h"

namespace gossamer {

// Images and arrays of fewer bytes are read whole at the start.
inline constexpr std::uint64_t kLargeSetBytes = 32'000'000;

// The base of the sets that read their examples when these are gathered. They throw DataError.
class FileExamples : public ExampleSet {
 public:
  std::int64_t size() const override { return size_; }
  const ExampleShape& shape() const override { return shape_; }
  Origin origin(std::int64_t index) const override { return {this, index}; }

  // Empty if labels are read on demand too.
  std::span<const std::int32_t> labels() const { return labels_; }
  const std::shared_ptr<PassResults>& passes() const { return passes_; }
  // The most examples that data.checksum may read.
  virtual std::int64_t most_sampled() const { return size_; }

 protected:
  FileExamples(ExampleShape shape, std::int64_t size, std::vector<std::int32_t> labels,
               std::shared_ptr<PassResults> passes)
      : shape_(std::move(shape)), size_(size), labels_(std::move(labels)), passes_(std::move(passes)) {}

  ExampleShape shape_;

 private:
  std::int64_t size_;
  std::vector<std::int32_t> labels_;
  std::shared_ptr<PassResults> passes_;
};

}  // namespace gossamer
