#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// Class labels of files that hold numbers are below this.
inline constexpr std::int32_t kMostClasses = 65'536;

// Throws FileError "FILE: offset N: REASON".
[[noreturn]] void refuse_file(std::string_view file, std::uint64_t offset, const std::string& reason);

// What a message shows of a text from a file: its beginning, in quotes.
std::string shown(std::string_view text);

// What a file's name ends with, in lower case and without .gz: .csv for Data.CSV.gz.
std::string ending_of(const std::filesystem::path& file);

// The whole content of a file of at most `most_bytes`. What gzip has written is decompressed, whatever its
// name, and the limit holds for what comes out. Throws FileError for a file that is missing, unreadable, too
// large, or not whole.
std::vector<std::uint8_t> read_data_file(const std::filesystem::path& file, std::uint64_t most_bytes);

// The same for a table, of at most 4 GiB. A line of over 32 MiB is refused before the file takes memory.
std::vector<std::uint8_t> read_table_file(const std::filesystem::path& file);

// `folder / name`, or `folder / name`.gz where only that exists. Throws FileError where neither does, with
// `hint` at the end of the line.
std::filesystem::path find_data_file(const std::filesystem::path& folder, const std::string& name,
                                     const std::string& hint);

// A hint for a public data set: the command that downloads it, as this program's user has it.
std::string download_hint(const std::string& dataset);

}  // namespace gossamer
