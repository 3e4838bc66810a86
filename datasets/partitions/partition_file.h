#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

// The JSON of data.partition_file (docs/non_iid.md).
namespace gossamer {

// Indices count the examples of the data's files from 0.
struct PartitionFile {
  using Indices = std::vector<std::uint32_t>;

  std::vector<std::string> names;  // one per client, in the order of their ids
  std::vector<Indices> train;      // per client
  std::vector<Indices> test;       // per client; empty if test examples have no clients
  // The examples of the training files that are tested on. If it is set, `test` has some of them.
  std::optional<Indices> held_out{};
};

// Reads a list or an object of each client's indices, alone or under "train" and "test". `file` is for
// messages. Throws FileError.
PartitionFile parse_partition_file(std::string_view file, std::string_view text);

std::string to_json(const PartitionFile& partition);

}  // namespace gossamer
