#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

// The names and headers under which files of tokens are published. All throw FileError.
namespace gossamer {

// train.npy or train.bin, or else shards such as fineweb_train_000001.bin in the order of their names; and
// likewise for the first of kTestNames. If `place` is a file, it is the only one.
struct TokenFiles {
  std::vector<std::filesystem::path> train, test, others;
};
TokenFiles find_token_files(const std::filesystem::path& place);

// The first 1,024 bytes of llm.c's files.
struct TokenHeader {
  static constexpr std::int64_t kBytes = 1024;
  std::string type;  // a value of data.tokens.type
};
std::optional<TokenHeader> read_token_header(const std::filesystem::path& file);

// The value of data.tokens.type that the first bytes of a .bin file suggest. Not set if they leave it open.
std::optional<std::string> likely_token_type(const std::filesystem::path& file);

}  // namespace gossamer
