#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

// File names and headers of published token data sets. The functions throw FileError.
namespace gossamer {

// The token files of a data set. `train` is train.npy or train.bin, or else shards such as
// fineweb_train_000001.bin, sorted by name; `test` likewise, for the first of kTestNames that exists. If
// `place` is a file, it is the only one. Without such names, each file or each folder is one site's.
struct TokenFiles {
  std::vector<std::filesystem::path> train, test, others;
  std::map<std::filesystem::path, std::string> sites{};  // each file's site, if there are several
};
TokenFiles find_token_files(const std::filesystem::path& place);

// The header of a token file of llm.c: its first 1,024 bytes.
struct TokenHeader {
  static constexpr std::int64_t kBytes = 1024;
  std::string type;  // a value of data.tokens.type
};
std::optional<TokenHeader> read_token_header(const std::filesystem::path& file);

// Guesses data.tokens.type from the first bytes of a .bin file. Not set if they are ambiguous.
std::optional<std::string> likely_token_type(const std::filesystem::path& file);

}  // namespace gossamer
