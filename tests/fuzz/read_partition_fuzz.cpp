#include <cstddef>
#include <cstdint>

#include "core/error.h"
#include "datasets/partitions/partition_file.h"
#include "tests/fuzz/require.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace gossamer;
  PartitionFile file;
  try {
    file = parse_partition_file("input", {reinterpret_cast<const char*>(data), size});
  } catch (const FileError&) {
    return 0;
  }
  require(file.names.size() == file.train.size() &&
          (file.test.empty() || file.test.size() == file.train.size()));
  const PartitionFile again = parse_partition_file("written", to_json(file));
  require(again.names == file.names && again.train == file.train && again.test == file.test &&
          again.held_out == file.held_out);
  return 0;
}
