#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "core/files.h"
#include "privacy/secure_sum/roster.h"

// A site's record: lines of JSON, each with the hash of the one before it and a signature (docs/audit.md).
namespace gossamer {

using RecordLine = nlohmann::ordered_json;

// The hash of a record's line, with the site's signature and public key.
struct SignedHash {
  secure_sum::PublicKey key{};
  secure_sum::Digest hash{};
  secure_sum::Signature signature{};

  bool is_valid() const;
};

// These return a field of an untrusted line, or `fallback` if it is missing or has another type.
std::string text_field(const RecordLine& line, const char* field, const std::string& fallback = "");
double number_field(const RecordLine& line, const char* field, double fallback = 0);

// Calls `use` with each line's number, JSON object (null if invalid) and text. Returns the length of the file
// without a last line that a crash has cut off. Throws FileError.
std::uint64_t read_json_lines(
    const std::filesystem::path& file,
    const std::function<void(std::size_t, const RecordLine&, std::string_view)>& use);

struct RecordVerification {
  std::vector<std::string> faults;  // messages such as "line 7: ..."
  std::optional<SignedHash> last;
  std::uint64_t whole_bytes = 0;
};
// Verifies a record, and calls `use` with each line and its hash. The last signature covers all lines, but
// only checking each signature tells which line was changed. Throws FileError.
RecordVerification read_record(const std::filesystem::path& file, bool checks_each_signature,
                               const std::function<void(const RecordLine&, const std::string& hash)>& use);

// Reads the record that a site continues, which may be missing. Throws FileError if it is damaged or signed
// with another key.
RecordVerification read_own_record(const std::filesystem::path& file, const std::filesystem::path& key_file,
                                   const std::function<void(const RecordLine&)>& follow);

// Appends to a record, and locks it against other processes.
class RecordWriter {
 public:
  // Calls `follow` with the existing lines, and later with each new one. Throws like read_own_record(), and
  // ConfigError if the record is locked.
  RecordWriter(const std::filesystem::path& file, const std::filesystem::path& key_file,
               std::function<void(const RecordLine&)> follow);
  ~RecordWriter();
  RecordWriter(const RecordWriter&) = delete;
  RecordWriter& operator=(const RecordWriter&) = delete;

  // Appends a line with `fields` and the time, and syncs it. Throws RunError, and like
  // require_all_lines_written().
  void append(const RecordLine& fields);
  // Throws FileError if a line could not be written, or the file is gone.
  void require_all_lines_written() const;
  const SignedHash& last() const noexcept { return last_; }

 private:
  std::filesystem::path path_;
  secure_sum::SigningKey key_;
  std::function<void(const RecordLine&)> follow_;
  Descriptor lock_;
  std::unique_ptr<AppendFile> file_;  // null after a failed write
  SignedHash last_;
};

}  // namespace gossamer
