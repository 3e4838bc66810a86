#include "engine/site/notice_listener.h"

#include <sodium.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <set>
#include <utility>

#include "comms/codec.h"
#include "comms/messages/final_model.h"
#include "comms/security/flood_guard.h"
#include "comms/security/throttled_warning.h"
#include "engine/site/hashes.h"
#include "engine/site/notices.h"
#include "engine/site/policy.h"
#include "privacy/secure_sum/key_files.h"

namespace gossamer {
namespace {

class SiteNoticeListener final : public ForwardingTransport {
 public:
  SiteNoticeListener(std::unique_ptr<Transport> listener, RunFolder folder, std::string run_id,
                     std::int64_t clients)
      : ForwardingTransport(*listener),
        listener_(std::move(listener)),
        folder_(std::move(folder)),
        run_id_(std::move(run_id)),
        clients_(clients) {
    if (folder_.path().empty() || !std::filesystem::exists(folder_.path() / kSignaturesFile)) return;
    read_json_lines(
        folder_.path() / kSignaturesFile, [&](std::size_t, const RecordLine& line, std::string_view text) {
          if (const double client = number_field(line, "client", -1); client >= 0 && client < 1e15)
            signatures_[static_cast<ClientId>(client)] = text;
        });
  }

  ~SiteNoticeListener() override {
    try {
      save_signatures();
    } catch (const std::exception& error) {
      log_warning(error.what());
    }
  }
  SiteNoticeListener(const SiteNoticeListener&) = delete;
  SiteNoticeListener& operator=(const SiteNoticeListener&) = delete;

  Result<Message> receive(Clock::time_point deadline) override {
    for (;;) {
      if (Clock::now() >= next_save_) save_signatures();
      Result<Message> message = ForwardingTransport::receive(deadline);
      if (!message) {
        if (message.fault().kind == FaultKind::disconnected) forget(message.fault().peer);
        return message;
      }
      const Rank from = message.value().from;
      if (message.value().frame.header.type == FrameType::site) {
        handle_site_frame(message.value());
      } else if (!strays_.contains(from)) {
        unpaired_.erase(from);
        return message;
      } else {
        enforce_rate_limit(message.value());
      }
      if (Clock::now() >= deadline) return Fault{FaultKind::timeout, "no frame"};
    }
  }

 private:
  void forget(Rank rank) {
    flood_.forget(rank);
    unpaired_.erase(rank);
    strays_.erase(rank);
  }

  void enforce_rate_limit(const Message& message) {
    if (flood_.admits_other(message.from, message.frame.payload.size(), message.arrived)) return;
    warnings_.warn(std::string("ended a connection: ") + FloodGuard::kReason);
    disconnect(message.from);
  }

  void handle_site_frame(const Message& message) {
    // A site may send one notice before each other frame, and those frames are rate-limited elsewhere. Apply
    // the rate limit here only to further notices in a row.
    if (!unpaired_.insert(message.from).second) enforce_rate_limit(message);
    const Frame& frame = message.frame;
    const ClientId client = frame.header.client;
    if (frame.header.sequence != kRecordEnd) return handle_notice(frame);
    RecordEnd end{};
    if (client >= clients_ || frame.payload.bytes.size() != sizeof end) return;
    std::memcpy(&end, frame.payload.bytes.data(), sizeof end);
    if (std::string_view(end.run.data(), end.run.size()) != run_id_) {
      if (strays_.insert(message.from).second)
        static_cast<void>(
            send(message.from, encode_text(FrameType::refuse, 0, 0, "another run has begun; join again")));
    } else if (end.line.is_valid()) {
      store_signature(client, end.line);
    } else {
      warnings_.warn("client " + std::to_string(client) + " has sent an invalid signature of its record");
    }
  }

  void handle_notice(const Frame& frame) {
    const FrameHeader& header = frame.header;
    const std::string site = header.client < clients_ ? "client " + std::to_string(header.client) : "a site";
    const std::string text = decode_text(frame).value_or("");
    if (header.sequence == kRunRefused && std::ranges::contains(kPolicyRules, text))
      warnings_.warn(site + " refuses this run by its policy: " + text);
    if (header.sequence == kDoubts) warnings_.warn(site + " reports: " + text);
    if (header.sequence == kSetupFailed)
      warnings_.warn(site + " cannot take part: its settings, data or model do not fit the run" +
                     (text.empty() ? "" : " (" + text + ')') + "; its own log has the reason");
  }

  void open_sent_models() {
    if (models_) return;
    folder_.check_still_held();
    models_.emplace(folder_.path() / kSentModelsFile, AppendFile::Start::at_end);
    models_->append("\n");  // an earlier process may have been killed in the middle of a line
  }

  void store_signature(ClientId client, const SignedHash& line) {
    open_sent_models();
    std::array<char, 2 * sizeof line.signature + 1> digits{};
    sodium_bin2hex(digits.data(), digits.size(), line.signature.data(), line.signature.size());
    signatures_[client] = RecordLine{
        {"client", client},
        {"key", secure_sum::hex_of(line.key)},
        {"line", secure_sum::hex_of(line.hash)},
        {"signature",
         digits.data()}}.dump();
    recording_.insert(client);
    has_news_ = true;
  }

  void save_signatures() {
    if (!std::exchange(has_news_, false)) return;
    std::string text;
    for (const auto& [client, line] : signatures_) text += line + '\n';
    folder_.check_still_held();
    write_atomically(folder_.path() / kSignaturesFile, text);
    if (models_) models_->sync();
    next_save_ = Clock::now() + std::chrono::seconds(1);
  }

  Result<std::monostate> send_frame(Rank to, const Frame& frame) override {
    const FrameHeader& header = frame.header;
    if (header.type == FrameType::model && models_ && recording_.contains(header.client) &&
        frame.payload.size() > 0) {
      if (std::exchange(hashed_checksum_, header.payload_checksum) != header.payload_checksum ||
          hash_.empty())
        hash_ = sha256_of(frame.payload);
      models_->append(RecordLine{{"client", header.client}, {"round", header.round}, {"sent", hash_}}.dump() +
                      '\n');
    }
    return forward(to, frame);
  }

  std::unique_ptr<Transport> listener_;
  RunFolder folder_;
  std::string run_id_;
  std::int64_t clients_;
  std::optional<AppendFile> models_;
  std::map<ClientId, std::string> signatures_;  // each site's line of kSignaturesFile
  std::set<ClientId> recording_;
  bool has_news_ = false;
  Clock::time_point next_save_{};
  std::uint64_t hashed_checksum_ = 0;  // identifies the model of hash_, so that it is hashed once
  std::string hash_;
  std::set<Rank> unpaired_;  // connections whose last frame was a FrameType::site
  std::set<Rank> strays_;    // connections whose site has recorded another run
  FloodGuard flood_;
  ThrottledWarning warnings_{ThrottledWarning::kManyLines};
};

}  // namespace

std::string read_or_make_run_id(const RunFolder& folder) {
  const std::filesystem::path file = folder.path() / kSentModelsFile;
  std::string id;
  if (std::filesystem::exists(file)) {
    read_json_lines(file, [&](std::size_t, const RecordLine& line, std::string_view) {
      id = text_field(line, "run", id);
    });
  }
  if (!is_random_id(id)) {
    id = random_id();
    AppendFile made(file, AppendFile::Start::empty);
    made.append(RecordLine{{"run", id}}.dump() + '\n');
    made.sync();
  }
  folder.guard_record(file);
  return id;
}

std::unique_ptr<Transport> with_site_notices(std::unique_ptr<Transport> listener, const RunFolder& folder,
                                             const std::string& run_id, std::int64_t clients) {
  return std::make_unique<SiteNoticeListener>(std::move(listener), folder, run_id, clients);
}

}  // namespace gossamer
