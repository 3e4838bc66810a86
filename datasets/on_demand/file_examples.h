#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "datasets/dataset.h"
#include "datasets/on_demand/pass_results.h"

namespace gossamer {

// Sets of images or arrays below this size are read whole at the start; larger ones on demand.
inline constexpr std::uint64_t kLargeSetBytes = 32'000'000;

// Base class of example sets that read their files on demand, in gather(). Reading throws DataError.
class FileExamples : public ExampleSet {
 public:
  std::int64_t size() const override { return size_; }
  const ExampleShape& shape() const override { return shape_; }
  Origin origin(std::int64_t index) const override { return {this, index}; }

  // Returns the labels; empty if they are read on demand too.
  std::span<const std::int32_t> labels() const { return labels_; }
  const std::shared_ptr<PassResults>& passes() const { return passes_; }
  // Returns the maximum number of examples that data.checksum may read.
  virtual std::int64_t max_checksum_examples() const { return size_; }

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
