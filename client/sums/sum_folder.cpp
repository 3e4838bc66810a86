#include "client/sums/sum_folder.h"

#include <charconv>
#include <chrono>
#include <string>

#include "core/error.h"
#include "core/logging.h"
#include "core/system/folder_lock.h"

namespace gossamer {

SumFolder::SumFolder(const std::filesystem::path& state_dir, ClientId client, std::uint64_t run,
                     const std::string& kind)
    : folder_(state_dir / (kind + '-' + std::to_string(client))),
      state_(folder_ / ("run-" + std::to_string(run) + ".sums")),
      turn_(folder_ / ("run-" + std::to_string(run) + ".turn")) {
  make_folder(folder_);
  std::error_code error;
  std::filesystem::permissions(folder_, std::filesystem::perms::owner_all, error);
  if (error) throw RunError("cannot keep others out of " + folder_.string() + ": " + error.message());
  sync_folder(state_dir);
  // Locks the folder: two processes of one client could each reveal one of two secrets that together unmask
  // an update.
  lock_ = lock_folder(folder_, std::chrono::seconds(5));
  if (!lock_)
    throw RunError("client.state_dir = " + state_dir.string() + ": another process uses it as client " +
                   std::to_string(client) + "; end that process, or give another folder");
}

void SumFolder::restore(secure_sum::SumClient& client, secure_sum::Bytes& mask_question) const {
  if (!std::filesystem::exists(state_)) return;
  const InputFile file(state_);
  secure_sum::SecretBytes bytes(file.size());
  file.read(0, bytes);
  secure_sum::Cursor in(bytes);
  in.get(mask_question, in.get<std::uint64_t>());
  try {
    client.restore(in.rest());
  } catch (const FileError& damage) {
    throw FileError(state_.string() + ": " + damage.what() +
                    "; delete it to go on without the record of this run's sums");
  }
  log_info("resuming secure aggregation from " + state_.string() +
           "; to repeat the run from its start, give a new client.state_dir");
}

void SumFolder::restore(PrivacyLedger& ledger) {
  const std::filesystem::path path = folder_ / "privacy_ledger.jsonl";
  if (!std::filesystem::exists(path)) write_atomically(path, ledger.head());
  const std::string text = read_text(path);
  const std::size_t whole = ledger.restore(text, path.string());
  if (whole == 0) throw FileError(path.string() + ": not a privacy ledger");
  if (whole < text.size()) write_atomically(path, text.substr(0, whole));
  if (whole > ledger.head().size())
    log_info("the releases in " + path.string() + " count towards privacy.target_epsilon");
  ledger_.emplace(path, AppendFile::Start::at_end);
}

void SumFolder::save(const secure_sum::SumClient& client, secure_sum::ByteSpan mask_question) const {
  secure_sum::SecretBytes bytes;
  secure_sum::put(bytes, std::uint64_t{mask_question.size()}, mask_question, client.save());
  AtomicFile file(state_, Readers::owner);
  file.append(bytes);
  file.commit();
}

void SumFolder::record_release(std::string_view line) {
  ledger_->append(line);
  ledger_->sync();
}

Round SumFolder::last_turn() const {
  if (!std::filesystem::exists(turn_)) return 0;
  const std::string text = read_text(turn_);
  Round round = 0;
  std::from_chars(text.data(), text.data() + text.size(), round);
  if (round < 1 || text != std::to_string(round) + '\n')
    throw FileError(turn_.string() + ": not a round; delete it to go on without the record of used turns");
  return round;
}

void SumFolder::record_turn(Round round) const { write_atomically(turn_, std::to_string(round) + '\n'); }

}  // namespace gossamer
