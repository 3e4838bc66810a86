#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "datasets/labelled_data.h"
#include "datasets/partitions/partition.h"
#include "datasets/partitions/partition_file.h"

// From data.partition_file to the clients' examples, and back.
namespace gossamer {

// Where the examples of a divided data set lie in its files.
struct ExamplePlaces {
  std::shared_ptr<const Division> division;
  std::vector<std::uint32_t> train, test;  // as LabelledExamples::places
  std::vector<std::int32_t> test_clients;  // as in SiteFacts
  bool is_held_out = false;                // `test` counts the examples of the training files
};

// Returns the file that repeats this data set's partition. Requires data.source().places.
PartitionFile partition_of(const FederatedData& data);

// Reads data.partition_file; not set unless data.partition = file. Throws FileError and ConfigError.
std::optional<PartitionFile> read_partition_file(const Options& options);

// Returns whether the file's clients are named like owners of the examples.
bool names_owners(const PartitionFile& file, const LabelledExamples& examples);
// Returns whether each client's name is its id.
bool has_plain_ids(const PartitionFile& file);

// Keeps the examples that the file lists, with its clients as their owners. `test.set` may be null, and stays
// so unless the file has test examples. Throws FileError for an index that stands twice or is too large.
void divide_by_file(const Options& options, const PartitionFile& file, LabelledExamples& train,
                    LabelledExamples& test);

}  // namespace gossamer
