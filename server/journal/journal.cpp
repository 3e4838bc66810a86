#include "server/journal/journal.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <set>
#include <string>
#include <system_error>
#include <utility>

#include "comms/codec.h"
#include "comms/payloads/long_payloads.h"
#include "core/byte_source.h"
#include "core/checksum.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "server/tree/edge_aggregator.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kMagic = 0x4C4E524A53534F47;  // "GOSSJRNL"
constexpr std::uint64_t kFormat = 1, kFormatWithOrders = 2;

struct FileHead {
  std::uint64_t magic = kMagic;
  std::uint64_t format = kFormat;
  std::uint64_t run = 0;
  std::int64_t version = 0;
};

enum class Kind : std::uint32_t {
  joined = 1,
  begin,
  left,
  arrived,
  dropped,
  deadline,
  ready,
  committed,
  joined_with_scale,
  keyed,
  ledger_origin,
  orders
};

struct EntryHead {
  Kind kind = Kind::begin;
  std::uint32_t text_bytes = 0;     // a reason, metrics, a key, orders, or the header of an update's frame
  std::uint64_t payload_bytes = 0;  // the payload of an update's frame, whose header has its checksum
  double now = 0;
  std::int64_t client = 0;  // committed: the mark of the model; ledger_origin: the origin
  std::int64_t round = 0;
  std::uint64_t checksum = 0;  // covers this head, with this field 0, and the text
};
static_assert(std::is_trivially_copyable_v<EntryHead> && sizeof(EntryHead) == 48);

std::string_view as_text(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
template <class T>
std::string_view raw_bytes_of(const T& pod) {
  static_assert(std::is_trivially_copyable_v<T>);
  return {reinterpret_cast<const char*>(&pod), sizeof pod};
}

std::uint64_t checksum_of(EntryHead head, std::string_view text) {
  head.checksum = 0;
  return gossamer::checksum_of(std::string(raw_bytes_of(head)).append(text));
}

// Appends an entry, and returns its size in bytes.
std::uint64_t write(AppendFile& file, EntryHead head, std::string_view text,
                    const SharedBytes& payload = {}) {
  head.text_bytes = static_cast<std::uint32_t>(text.size());
  head.payload_bytes = payload.size();
  head.checksum = checksum_of(head, text);
  file.append(std::string(raw_bytes_of(head)).append(text));
  for_each_piece(payload, [&](std::span<const std::byte> piece) { file.append(as_text(piece)); });
  return sizeof head + text.size() + payload.size();
}

std::uint64_t write(AppendFile& file, const Event& event, Seconds now) {
  const auto signal = [&](Kind kind, ClientId client, Round round = 0, std::string_view text = {}) {
    return write(file, EntryHead{.kind = kind, .now = now, .client = client, .round = round}, text);
  };
  if (const auto* joined = std::get_if<Joined>(&event))
    return signal(joined->has_scale ? Kind::joined_with_scale : Kind::joined, joined->client,
                  joined->busy_with);
  if (const auto* left = std::get_if<Left>(&event)) return signal(Kind::left, left->client, 0, left->reason);
  if (const auto* dropped = std::get_if<Dropped>(&event))
    return signal(Kind::dropped, dropped->client, dropped->round);
  if (const auto* deadline = std::get_if<Deadline>(&event)) return signal(Kind::deadline, 0, deadline->token);
  if (const auto* ready = std::get_if<Ready>(&event)) return signal(Kind::ready, ready->client);
  if (const auto* keyed = std::get_if<Keyed>(&event))
    return signal(Kind::keyed, 0, 0, raw_bytes_of(keyed->key));
  if (const auto* arrived = std::get_if<Arrived>(&event)) {
    const Frame frame = encode_update(0, arrived->update);
    const HeaderBytes header = encode_header(frame.header);
    return write(file, EntryHead{.kind = Kind::arrived, .now = now, .client = arrived->update.info.client},
                 as_text(header), frame.payload);
  }
  return signal(Kind::begin, 0);
}

// Reads the entry at `offset` into `head`, and returns its text; nothing if the entry is incomplete.
std::optional<ByteBuffer> read_entry_text(const InputFile& file, std::uint64_t offset, EntryHead& head) {
  const std::uint64_t left = file.size() - offset;
  if (left < sizeof head) return std::nullopt;
  file.read(offset, std::as_writable_bytes(std::span(&head, 1)));
  if (head.text_bytes > left - sizeof head || head.payload_bytes > left - sizeof head - head.text_bytes)
    return std::nullopt;
  ByteBuffer bytes(head.text_bytes);
  file.read(offset + sizeof head, bytes);
  if (checksum_of(head, as_text(bytes)) != head.checksum) return std::nullopt;
  return bytes;
}

// An update's payload that is read from the journal on demand, while it waits for the rest of its round.
class JournaledPayload final : public ByteSource {
 public:
  JournaledPayload(std::shared_ptr<const InputFile> file, std::uint64_t offset, const FrameHeader& header)
      : file_(std::move(file)), offset_(offset), size_(header.payload_bytes), sum_(header.payload_checksum) {}

  std::size_t size() const noexcept override { return size_; }
  std::uint64_t checksum() const override { return sum_; }
  void read(std::size_t offset, std::span<std::byte> into) const override {
    file_->read(offset_ + offset, into);
  }

 private:
  std::shared_ptr<const InputFile> file_;
  std::uint64_t offset_, size_, sum_;
};

// Returns the next event, or nothing if it is invalid. Records of orders before it go to `records`.
std::optional<Journal::Entry> read(const std::shared_ptr<const InputFile>& shared, std::uint64_t& offset,
                                   bool leaves_updates, std::vector<std::string>* records = nullptr) {
  const InputFile& file = *shared;
  EntryHead head;
  auto found = read_entry_text(file, offset, head);
  for (; found && head.kind == Kind::orders; found = read_entry_text(file, offset, head)) {
    if (records != nullptr) records->emplace_back(as_text(*found));
    offset += sizeof head + head.text_bytes + head.payload_bytes;
  }
  if (!found) return std::nullopt;
  const ByteBuffer& bytes = *found;
  const std::string_view text = as_text(bytes);

  Journal::Entry entry{Begin{}, head.now, 0, std::nullopt};
  switch (head.kind) {
    case Kind::joined:
    case Kind::joined_with_scale:
      entry.event = Joined{head.client, head.round, head.kind == Kind::joined_with_scale};
      break;
    case Kind::keyed:
      if (text.size() != sizeof(NoiseKey)) return std::nullopt;
      std::memcpy(entry.event.emplace<Keyed>().key.data(), text.data(), text.size());
      break;
    case Kind::begin:
      break;
    case Kind::left:
      entry.event = Left{head.client, std::string(text)};
      break;
    case Kind::arrived: {
      const auto header = decode_header(bytes, head.payload_bytes);
      if (!header || header.value().payload_bytes != head.payload_bytes) return std::nullopt;
      const std::uint64_t begin = offset + sizeof head + head.text_bytes;
      const SharedBytes payload =
          bytes_backed_by(std::make_shared<const JournaledPayload>(shared, begin, header.value()), false);
      const bool stays = leaves_updates && is_long_update(header.value());
      auto frame = decode_frame(header.value(), stays ? payload : in_memory(payload));
      if (!frame) return std::nullopt;
      entry.wire_bytes = frame.value().wire_bytes();
      auto update = decode_update(std::move(frame).value());
      if (!update) return std::nullopt;
      entry.event = Arrived{std::move(update).value()};
      break;
    }
    case Kind::dropped:
      entry.event = Dropped{head.client, head.round};
      break;
    case Kind::deadline:
      entry.event = Deadline{head.round};
      break;
    case Kind::ready:
      entry.event = Ready{head.client};
      break;
    case Kind::committed:
      entry.metrics = round_from_json(text);
      entry.model_mark = static_cast<std::uint64_t>(head.client);
      entry.event = Committed{entry.metrics->test_accuracy};
      break;
    default:
      return std::nullopt;
  }
  offset += sizeof head + head.text_bytes + head.payload_bytes;
  return entry;
}

// Includes the number of shards, which the digest does not cover but the first range's length depends on.
FileHead file_head(std::uint64_t run, std::int64_t shards, Round version = 0) {
  if (shards == 1) return {.run = run, .version = version};
  return {.format = kFormatWithOrders, .run = run + static_cast<std::uint64_t>(shards), .version = version};
}

// Returns the round of the journal's checkpoint; nothing if the file is not a journal of this run.
std::optional<Round> checkpoint_round_of(const InputFile& file, const FileHead& wanted) {
  FileHead head;
  if (file.size() < sizeof head) return std::nullopt;
  file.read(0, std::as_writable_bytes(std::span(&head, 1)));
  if (head.magic != kMagic || head.format != wanted.format || head.run != wanted.run) return std::nullopt;
  return head.version;
}

std::optional<std::uint64_t> ledger_origin_of(const InputFile& file) {
  EntryHead head;
  if (file.size() < sizeof(FileHead) + sizeof head) return std::nullopt;
  file.read(sizeof(FileHead), std::as_writable_bytes(std::span(&head, 1)));
  if (head.kind != Kind::ledger_origin || checksum_of(head, {}) != head.checksum) return std::nullopt;
  return static_cast<std::uint64_t>(head.client);
}

// Creates a file that only its owner can read, since it holds the clients' updates.
AppendFile create_owner_only_file(const std::filesystem::path& path) {
  std::error_code error;
  std::filesystem::remove(path, error);
  const Descriptor made(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (made.get() < 0)
    throw RunError("cannot write " + path.string() + ": " + std::generic_category().message(errno));
  return {path, AppendFile::Start::at_end};
}

}  // namespace

Journal::Journal(std::filesystem::path path, std::uint64_t run, Round version,
                 std::optional<std::uint64_t> ledger_bytes, std::int64_t shards)
    : path_(std::move(path)), run_(run), shards_(shards), version_(version), ledger_origin_(ledger_bytes) {
  if (std::filesystem::exists(path_)) {
    earlier_file_ = std::make_shared<const InputFile>(path_);
    const auto checkpoint = checkpoint_round_of(*earlier_file_, file_head(run_, shards_));
    const auto origin = ledger_origin_of(*earlier_file_);
    // Accept a journal of an older checkpoint too: a process that died right after saving a new one leaves
    // it.
    if (checkpoint && *checkpoint <= version && origin.has_value() == ledger_bytes.has_value()) {
      ledger_origin_ = origin;
      end_ = first_entry();
      if (*checkpoint < version) carry_over_clients();
      return;
    }
    if (!checkpoint && earlier_file_->size() > sizeof(FileHead))
      log_warning(path_.string() +
                  " is of another release or number of shards or sites; its rounds are repeated");
    earlier_file_.reset();
  }
  begin(version);
}

std::uint64_t Journal::first_entry() const {
  return sizeof(FileHead) + (ledger_origin_ ? sizeof(EntryHead) : 0);
}

// Keeps an old journal's clients, or the server would wait for all of data.clients, even those gone for good.
void Journal::carry_over_clients() {
  std::set<ClientId> clients;
  Seconds now = 0;
  while (const auto entry = read(earlier_file_, end_, true)) {
    if (const auto* joined = std::get_if<Joined>(&entry->event)) clients.insert(joined->client);
    if (const auto* left = std::get_if<Left>(&entry->event)) clients.erase(left->client);
    now = entry->now;
  }
  std::vector<Event> roll;
  roll.reserve(clients.size() + 1);
  for (const ClientId client : clients) roll.emplace_back(Joined{client});
  if (!clients.empty()) roll.emplace_back(Begin{});
  if (ledger_origin_) key_ = Keyed{make_noise_key()};
  passed(version_, std::move(roll), now);
  begin(version_);
  earlier_file_ = std::make_shared<const InputFile>(path_);
  end_ = first_entry();
}

Journal::Orders Journal::orders() const {
  Orders found;
  std::uint64_t offset = end_;
  for (bool goes_on = earlier_file_ != nullptr; goes_on;) {
    const std::size_t known = found.records.size();
    goes_on = read(earlier_file_, offset, true, &found.records).has_value();
    if (found.records.size() > known) found.covered = found.events;
    if (goes_on) ++found.events;
  }
  return found;
}

void Journal::discard() {
  earlier_file_.reset();
  roll_.clear();
  begin(version_);
}

void Journal::add_orders(std::string_view record) {
  end_ += write(*file_, EntryHead{.kind = Kind::orders}, record);
}

std::optional<Journal::Entry> Journal::next() {
  if (!earlier_file_) return std::nullopt;
  auto entry = read(earlier_file_, end_, leaves_updates_);
  if (!entry) end_reading();
  if (entry && std::holds_alternative<Keyed>(entry->event)) key_ = std::get<Keyed>(entry->event);
  return entry;
}

void Journal::end_reading() {
  if (const std::uint64_t rest = earlier_file_->size() - end_; rest > 0)
    log_debug(path_.string() + ": left out the last " + std::to_string(rest) +
              " bytes, which are an incomplete entry");
  earlier_file_.reset();
  std::error_code error;
  std::filesystem::resize_file(path_, end_, error);
  if (error) throw RunError("cannot write " + path_.string() + ": " + error.message());
  file_.emplace(path_, AppendFile::Start::at_end);
}

void Journal::add(const Event& event, Seconds now) {
  end_ += write(*file_, event, now);
  if (const auto* keyed = std::get_if<Keyed>(&event)) key_ = *keyed;
}

void Journal::committed(const RoundMetrics& metrics, std::vector<Event> roll, Seconds now,
                        std::uint64_t model_mark) {
  if (metrics.round != saved_) {
    const EntryHead head{.kind = Kind::committed,
                         .now = now,
                         .client = static_cast<std::int64_t>(model_mark),
                         .round = metrics.round};
    end_ += write(*file_, head, to_json(metrics));
  }
  passed(metrics.round, std::move(roll), now);
  if (metrics.round == saved_) begin(saved_);
}

void Journal::passed(Round round, std::vector<Event> roll, Seconds now) {
  committed_ = round;
  roll_ = std::move(roll);
  if (key_) roll_.insert(roll_.begin(), *key_);
  roll_time_ = now;
  tail_ = end_;
}

void Journal::rest_on(Round version) {
  saved_ = version;
  // Start a new journal only once this version's commit, with its list of connected clients, is journaled.
  if (version != version_ && version == committed_ && !ended_) begin(version);
}

void Journal::end() {
  ended_ = true;
  std::error_code error;
  std::filesystem::remove(path_, error);
  if (error) throw RunError("cannot delete " + path_.string() + ": " + error.message());
}

// Starts a new file under a temporary name, so that a complete journal exists at every moment.
void Journal::begin(Round version) {
  const std::filesystem::path temporary = temporary_path(path_);
  AppendFile file = create_owner_only_file(temporary);
  const FileHead head = file_head(run_, shards_, version);
  file.append(raw_bytes_of(head));
  std::uint64_t end = sizeof head;
  if (ledger_origin_)
    end += write(file,
                 EntryHead{.kind = Kind::ledger_origin, .client = static_cast<std::int64_t>(*ledger_origin_)},
                 {});
  if (committed_ == version && !roll_.empty()) {
    for (const Event& event : roll_) end += write(file, event, roll_time_);
    const InputFile old(path_);
    constexpr std::uint64_t kBlockBytes = 1U << 20U;
    ByteBuffer block;
    const std::uint64_t tail = std::exchange(tail_, end);
    for (std::uint64_t at = tail; at < end_; at += block.size()) {
      block.resize(std::min(kBlockBytes, end_ - at));
      old.read(at, block);
      file.append(as_text(block));
    }
    end += end_ - tail;
  }
  file.sync();
  std::error_code error;
  std::filesystem::rename(temporary, path_, error);
  if (error || !sync_folder(path_.parent_path()))
    throw RunError("cannot write " + path_.string() + ": " +
                   (error ? error.message() : std::generic_category().message(errno)));
  file_ = std::move(file);
  version_ = version;
  end_ = end;
}

bool keeps_journal(const Options& options) {
  return options.flag("server.journal") && options.integer("server.checkpoint_every") > 0 &&
         (has_parameter_server(options) || (has_aggregator_tree(options) && can_resume_tree(options))) &&
         (options.integer("server.shards") == 1 || options.integer("server.replicas") > 0);
}

}  // namespace gossamer
