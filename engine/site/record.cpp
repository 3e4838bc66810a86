#include "engine/site/record.h"

#include <fcntl.h>
#include <sodium.h>
#include <sys/file.h>

#include <cerrno>
#include <fstream>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/text/json_depth.h"
#include "engine/site/hashes.h"
#include "privacy/secure_sum/key_files.h"

namespace gossamer {
namespace {

// The start of a line's last field. A line's hash covers the text before it.
constexpr std::string_view kSignatureField = R"(,"signature":")";
constexpr std::size_t kSignatureDigits = 2 * sizeof(secure_sum::Signature);

// Returns the digest to sign. It is tagged, since the same key signs the messages of secure aggregation.
secure_sum::Digest digest_to_sign(const secure_sum::Digest& hash) { return secure_sum::hash("record", hash); }

std::optional<SignedHash> signed_hash_of(std::string_view line, const secure_sum::PublicKey& key) {
  const std::size_t end = line.rfind(kSignatureField);
  if (end == line.npos || line.size() != end + kSignatureField.size() + kSignatureDigits + 2)
    return std::nullopt;
  SignedHash result{key,
                    secure_sum::key_of_hex(sha256_of(line.substr(0, end))).value_or(secure_sum::Digest{})};
  if (sodium_hex2bin(result.signature.data(), result.signature.size(), &line[end + kSignatureField.size()],
                     kSignatureDigits, nullptr, nullptr, nullptr) != 0)
    return std::nullopt;
  return result;
}

}  // namespace

bool SignedHash::is_valid() const {
  const secure_sum::Digest statement = digest_to_sign(hash);
  return crypto_sign_verify_detached(signature.data(), statement.data(), statement.size(), key.data()) == 0;
}

std::string text_field(const RecordLine& line, const char* field, const std::string& fallback) {
  const auto found = line.find(field);
  return found != line.end() && found->is_string() ? found->get<std::string>() : fallback;
}

double number_field(const RecordLine& line, const char* field, double fallback) {
  const auto found = line.find(field);
  return found != line.end() && found->is_number() ? found->get<double>() : fallback;
}

std::uint64_t read_json_lines(
    const std::filesystem::path& file,
    const std::function<void(std::size_t, const RecordLine&, std::string_view)>& use) {
  constexpr std::size_t kLongestLine = 1 << 20;
  static_cast<void>(InputFile(file));  // throws with the reason if the file is unreadable
  std::ifstream in(file, std::ios::binary);
  std::string room(kLongestLine, '\0');
  std::uint64_t bytes = 0;
  for (std::size_t number = 1; in.getline(room.data(), std::ssize(room)); ++number) {
    const auto length = static_cast<std::size_t>(in.gcount());
    std::string_view text(room.data(), length - (in.eof() ? 0 : 1));
    if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
    text = text.substr(0, text.find_last_not_of(" \t\r") + 1);
    const RecordLine line =
        is_nested_too_deeply(text) ? RecordLine() : RecordLine::parse(text, nullptr, false);
    if (in.eof() && !line.is_object() && number > 1) break;
    if (!text.empty()) use(number, line.is_object() ? line : RecordLine(), text);
    bytes += length;
  }
  if (!in.eof()) throw FileError(file.string() + ": expected lines of JSON, each shorter than 1 MiB");
  return bytes;
}

RecordVerification read_record(const std::filesystem::path& file, bool checks_each_signature,
                               const std::function<void(const RecordLine&, const std::string& hash)>& use) {
  constexpr std::size_t kMostFaults = 20;
  secure_sum::start_crypto();
  RecordVerification record;
  std::optional<secure_sum::PublicKey> key;
  bool follows_fault = false;
  record.whole_bytes =
      read_json_lines(file, [&](std::size_t number, const RecordLine& line, std::string_view text) {
        if (!key) key = secure_sum::key_of_hex(text_field(line, "key"));
        const auto before =
            std::exchange(record.last, signed_hash_of(text, key.value_or(secure_sum::PublicKey{})));
        const bool is_changed =
            !record.last || line.is_null() || (key && checks_each_signature && !record.last->is_valid());
        const bool is_chained =
            std::exchange(follows_fault, is_changed) ||
            text_field(line, "previous") == secure_sum::hex_of(before ? before->hash : secure_sum::Digest{});
        if ((is_changed || !is_chained) && record.faults.size() < kMostFaults)
          record.faults.push_back(
              "line " + std::to_string(number) +
              (is_changed ? " was changed" : ": lines before it were removed, moved or changed"));
        if (record.last) use(line, secure_sum::hex_of(record.last->hash));
      });
  if (record.faults.empty() && record.last && !record.last->is_valid())
    record.faults.emplace_back("its last signature is invalid");
  return record;
}

RecordVerification read_own_record(const std::filesystem::path& file, const std::filesystem::path& key_file,
                                   const std::function<void(const RecordLine&)>& follow) {
  const secure_sum::SigningKey key(secure_sum::read_secret_file(key_file));
  if (!std::filesystem::exists(file)) return {};
  RecordVerification record =
      read_record(file, false, [&](const RecordLine& line, const std::string&) { follow(line); });
  if (!record.faults.empty())
    throw FileError(file.string() + ": " + record.faults.front() + "; restore the record, or name a new one");
  if (record.last && record.last->key != key.public_key())
    throw FileError(file.string() + ": is signed with another key than " + key_file.string() +
                    "; name a new record");
  return record;
}

RecordWriter::RecordWriter(const std::filesystem::path& file, const std::filesystem::path& key_file,
                           std::function<void(const RecordLine&)> follow)
    : path_(std::filesystem::absolute(file)),
      key_(secure_sum::read_secret_file(key_file)),
      follow_(std::move(follow)),
      last_{key_.public_key()} {
  file_ = std::make_unique<AppendFile>(path_, AppendFile::Start::at_end);
  lock_ = Descriptor(::open(file.c_str(), O_RDWR | O_CLOEXEC));
  if (flock(lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    throw ConfigError("site.record = " + file.string() +
                      ": another process writes this record; end it first");
  const RecordVerification record = read_own_record(file, key_file, follow_);
  if (!record.last) return;
  last_ = *record.last;
  // Drop an incomplete last line. Its frame was never sent, since a frame is recorded first.
  std::filesystem::resize_file(file, record.whole_bytes);
  std::byte end{};
  InputFile(file).read(record.whole_bytes - 1, {&end, 1});
  if (end != std::byte{'\n'}) file_->append("\n");
}

// Unlocks explicitly, since a forked child would keep the lock after close().
RecordWriter::~RecordWriter() { flock(lock_.get(), LOCK_UN); }

void RecordWriter::require_all_lines_written() const {
  if (!file_) throw FileError("site.record: a line could not be written; start the site again");
  if (!std::filesystem::exists(path_))
    throw FileError(path_.string() + ": was moved or deleted; restore the record");
}

void RecordWriter::append(const RecordLine& fields) {
  require_all_lines_written();
  std::string time = timestamp();
  time.pop_back();
  RecordLine line{{"time", time}};
  line.update(fields);
  if (last_.hash == secure_sum::Digest{}) line["key"] = secure_sum::hex_of(last_.key);
  line["previous"] = secure_sum::hex_of(last_.hash);
  std::string text = line.dump(-1, ' ', false, RecordLine::error_handler_t::replace);
  text.pop_back();
  SignedHash next{last_.key, secure_sum::key_of_hex(sha256_of(text)).value_or(secure_sum::Digest{})};
  next.signature = key_.sign(digest_to_sign(next.hash));
  std::array<char, kSignatureDigits + 1> digits{};
  sodium_bin2hex(digits.data(), digits.size(), next.signature.data(), next.signature.size());
  // file_ stays null if the write fails, since the file may then end in half a line.
  auto file = std::exchange(file_, nullptr);
  file->append(text.append(kSignatureField).append(digits.data()).append("\"}\n"));
  file->sync();
  file_ = std::move(file);
  last_ = next;
  follow_(line);
}

}  // namespace gossamer
