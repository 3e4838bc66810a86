// Frame types between the two servers: a question is an `update` of client 0, its answer a `model`, and a
// refusal `rejected`. `ready` says that the work has begun. All carry the question's number in `round`.
#include "engine/fleet/second_server.h"

#include <zmq.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "comms/codec.h"
#include "comms/liveness/link_news.h"
#include "comms/security/curve_keys.h"
#include "comms/security/throttled_warning.h"
#include "comms/zmq/zmq_socket.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/system/folder_lock.h"
#include "engine/fleet/security.h"
#include "engine/settings/limits.h"
#include "privacy/secure_sum/key_files.h"
#include "privacy/secure_sum/second_service.h"
#include "privacy/secure_sum/settings.h"

namespace gossamer {
namespace {

constexpr std::chrono::milliseconds kSecondPoll{50};  // interval of polls for a request to stop
constexpr std::chrono::seconds kSecondGrace{2};       // wait after a stop, so that the open round can finish
constexpr int kSecondAttempts = 3;  // limited, since a question may crash the second server each time

// Returns the second server's X25519 key as Z85 text, for the connection. Clients seal their seeds with the
// same key, under different nonces.
std::string curve_key_text(const secure_sum::PublicKey& key) {
  std::string text(kCurveKeyCharacters + 1, '\0');
  return zmq_z85_encode(text.data(), key.data(), key.size());
}

// Returns limits without session resumption: the first server repeats its question over a new connection.
ZmqLimits second_server_limits(const Options& options, std::uint64_t max_payload) {
  ZmqLimits limits = zmq_limits(options, std::max<std::uint64_t>(max_payload, kMaxTextBytes));
  limits.resume_timeout = {};
  return limits;
}

Frame numbered_frame(FrameType type, Round number, secure_sum::ByteSpan bytes) {
  return make_frame({.type = type, .round = number}, SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end())));
}

class SecondServerClient {
 public:
  SecondServerClient(const Options& options, std::function<bool()> stop_requested)
      : options_(options), stop_requested_(std::move(stop_requested)) {
    settings_.connect = options.text("server.second");
    static_cast<void>(parse_zmq_address("server.second", settings_.connect));
    settings_.reconnect_max = std::chrono::seconds(1);
    const secure_sum::PublicKey key = secure_sum::second_server_key(options);
    if (const std::string& own = options.text("security.key_file"); !own.empty())
      settings_.keys = ZmqClientKeys{read_secret_key(own), curve_key_text(key)};
  }

  Result<secure_sum::Bytes> ask(secure_sum::ByteSpan question) {
    const Result<secure_sum::Context> context = secure_sum::terms_of_question(question);
    if (!context) return context.fault();
    connect_with_payload_limit(secure_sum::two_server_limits(0, context.value().terms().shape).second_answer);
    try {
      return exchange(numbered_frame(FrameType::update, ++asked_, question));
    } catch (const ConfigError& error) {
      throw ConfigError("server.second = " + settings_.connect +
                        ": the keys do not fit; the second server needs this server's public key as "
                        "security.server_key exactly if this one has security.key_file (" +
                        error.what() + ")");
    }
  }

 private:
  void connect_with_payload_limit(std::uint64_t answer_bytes) {
    if (transport_ && answer_bytes <= settings_.limits.max_payload_bytes) return;
    settings_.limits = second_server_limits(options_, answer_bytes);
    transport_ = make_zmq_client(settings_);
  }

  Result<secure_sum::Bytes> exchange(const Frame& question) {
    using Clock = Transport::Clock;
    const Clock::time_point start = Clock::now();
    const auto allowed = patience(options_, "client.server_timeout_s");
    const std::string name = "the second server at " + settings_.connect;
    bool has_warned = false, is_at_work = false;
    Clock::time_point progress = start;
    int attempts = 0;
    static_cast<void>(transport_->send(0, question));
    while (!stop_requested_ || !stop_requested_() || Clock::now() - start < kSecondGrace) {
      const Result<Message> message = transport_->receive(Clock::now() + kSecondPoll);
      if (message && message.value().frame.header.round == asked_) {
        const Frame& frame = message.value().frame;
        if (frame.header.type == FrameType::ready) is_at_work = ++attempts <= kSecondAttempts;
        if (frame.header.type == FrameType::model)
          return secure_sum::Bytes(frame.payload.bytes.begin(), frame.payload.bytes.end());
        if (frame.header.type == FrameType::rejected)
          return malformed(name + " refuses " + decode_text(frame).value_or("without a reason"),
                           code_in(frame));
      }
      if (!message && message.fault().kind != FaultKind::timeout) {
        is_at_work = false;
        static_cast<void>(transport_->send(0, question));
      }
      if (is_at_work) progress = std::max(progress, transport_->last_heard());
      if (shows_payload_progress(message) && attempts < kSecondAttempts) progress = Clock::now();
      const auto waited = Clock::now() - progress;
      if (waited > allowed)
        throw RunError(name + " has not answered for client.server_timeout_s = " +
                       options_.raw("client.server_timeout_s") + " s" + cause_in(message) +
                       "; start it, check security.second_server_key, and go on with run.resume");
      if (waited > allowed / 10 && !std::exchange(has_warned, true)) log_warning("waiting for " + name);
    }
    return Fault{FaultKind::timeout, "stopped before " + name + " answered"};
  }

  const Options options_;
  const std::function<bool()> stop_requested_;
  ZmqClientSettings settings_;
  std::unique_ptr<Transport> transport_;
  Round asked_ = 0;
};

// Returns the second server's rules. It enforces privacy.colluding and privacy.lost only if they are given,
// since clients have checked them for each sum.
secure_sum::SiteRules second_server_rules(Options options) {
  options.set("privacy.secure_aggregation", "two_servers");
  secure_sum::SiteRules rules = secure_sum::settings_of(options).value_or(secure_sum::Settings{}).rules(0);
  if (!options.given("privacy.colluding")) rules.colluding = 0;
  if (!options.given("privacy.lost")) rules.lost = 1;
  return rules;
}

ZmqServerSettings second_server_listener_settings(const Options& options, const std::filesystem::path& folder,
                                                  const secure_sum::Key& secret) {
  ZmqServerSettings settings;
  settings.listen = options.text("server.listen");
  settings.insecure = options.flag("security.insecure");
  settings.limits =
      second_server_limits(options, secure_sum::two_server_limits(secure_sum::kMostClients, {}).question);
  if (!options.text("security.server_key").empty()) {
    const std::filesystem::path admitted = folder / "admitted";
    make_folder(admitted);
    write_atomically(public_key_file(admitted, 0), public_key_of_server(options) + '\n');
    settings.keys = ZmqServerKeys{curve_key_text(secret.value), admitted};
  } else if (!parse_zmq_address("server.listen", settings.listen).loopback && !settings.insecure) {
    throw ConfigError("server.listen = " + settings.listen +
                      ": listening beyond loopback needs security.server_key, the first server's public "
                      "key, or security.insecure = true");
  }
  return settings;
}

}  // namespace

std::filesystem::path make_second_server_key(const std::filesystem::path& folder) {
  make_folder(folder);
  const std::filesystem::path secret = folder / "second.key";
  std::filesystem::path published = folder / "second.pub";
  secure_sum::start_crypto();
  const secure_sum::Key key = std::filesystem::exists(secret) ? secure_sum::read_secret_file(secret)
                                                              : secure_sum::make_secret_file(secret);
  write_atomically(published, secure_sum::hex_of(secure_sum::public_key_of(key)) + '\n');
  return published;
}

void serve_as_second_server(const Options& options, const std::filesystem::path& folder,
                            const std::function<bool()>& stop_requested,
                            const std::function<void(const std::string&)>& listening) {
  make_folder(folder);
  // Lock the folder, or two processes with one key could each answer a question of the same round.
  const auto lock = lock_folder(folder, std::chrono::seconds(1));
  if (!lock) throw ConfigError(folder.string() + ": another second server uses this folder");
  const std::filesystem::path published = make_second_server_key(folder);
  const secure_sum::Key secret = secure_sum::read_secret_file(folder / "second.key");
  secure_sum::SecondService service(secret, second_server_rules(options), secure_sum::roster_of(options),
                                    folder);
  const auto transport = make_zmq_server(second_server_listener_settings(options, folder, secret));
  log_info("second server: listening on " + transport->endpoint() + "; its public key is in " +
           published.string());
  if (listening) listening(transport->endpoint());
  ThrottledWarning refusals;
  while (!stop_requested()) {
    const Result<Message> message = transport->receive(Transport::Clock::now() + kSecondPoll);
    if (!message && message.fault().kind == FaultKind::malformed && message.fault().peer > 0)
      transport->disconnect(message.fault().peer);  // the first server then asks again
    if (!message || message.value().frame.header.type != FrameType::update) continue;
    const Frame& question = message.value().frame;
    const Round number = question.header.round;
    static_cast<void>(transport->send(message.value().from, encode_signal(FrameType::ready, 0, 0, number)));
    const Result<secure_sum::Bytes> answer = service.answer(question.payload.bytes);
    if (!answer) refusals.warn("refused " + answer.fault().reason);
    Frame reply = answer ? numbered_frame(FrameType::model, number, answer.value())
                         : encode_text(FrameType::rejected, 0, 0, answer.fault().reason, answer.fault().code);
    reply.header.round = number;
    static_cast<void>(transport->send(message.value().from, reply));
  }
}

SecondServerLink connect_to_second(const Options& options, std::function<bool()> stop_requested) {
  const auto second = std::make_shared<SecondServerClient>(options, std::move(stop_requested));
  return [second](secure_sum::ByteSpan question) { return second->ask(question); };
}

}  // namespace gossamer
