// The functions of gossamer.h for data-parallel peers and their rendezvous.
#include <array>
#include <cmath>
#include <filesystem>

#include "comms/security/curve_keys.h"
#include "core/error.h"
#include "core/overloaded.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "engine/c/peer_options.h"
#include "engine/c/tensors.h"
#include "engine/fleet/security.h"
#include "engine/rules/features.h"
#include "engine/rules/notices.h"
#include "engine/settings/configuration.h"
#include "engine/settings/limits.h"
#include "peers/data_parallel/loop_buckets.h"
#include "peers/data_parallel/peer_thread.h"

namespace gossamer {
namespace {

std::string size_checked_terms(std::string terms) {
  if (terms.size() > membership::kMostTermsBytes)
    throw wrong_call_error("terms of " + std::to_string(terms.size()) + " bytes; expected at most " +
                           std::to_string(membership::kMostTermsBytes));
  return terms;
}

std::string terms_with_newline(const char* terms) {
  return terms == nullptr ? "" : terms + std::string("\n");
}

LoopReplica::Model model_of_loop(LoopTensors tensors) {
  LoopReplica::Model model{tensors_by_name(tensors), frozen_checksum(tensors)};  // refuses repeated names
  for (const gossamer_tensor& tensor : tensors) {
    model.indices.emplace(tensor.name, model.data.size());
    model.data.push_back(tensor.data);
  }
  return model;
}

MeetingThread::Settings rendezvous_settings(const std::string& key, const Options& options,
                                            std::optional<ZmqServerKeys> keys) {
  if (keys) keys->first_server = kUnassignedClient;
  ZmqLimits limits = zmq_limits(options, membership::kMostMessageBytes);
  // Do not wait for a reconnection, since all peers would stall. A peer that is still alive joins again.
  limits.resume_timeout = {};
  return {Options(full_schema()),
          patience(options, "client.server_timeout_s"),
          {.listen = options.text(key),
           .insecure = options.flag("security.insecure"),
           .keys = std::move(keys),
           .limits = limits}};
}

// Returns the keys for hosting the rendezvous, or nothing if this peer lacks the server's secret key.
std::optional<ZmqServerKeys> rendezvous_host_keys(const Options& options) {
  if (!has_key_folder(options) || options.text("security.clients").empty()) return std::nullopt;
  const auto secret = std::filesystem::path(options.text("security.key_file")) / "server.key";
  if (!std::filesystem::exists(secret)) return std::nullopt;
  return ZmqServerKeys{read_secret_key(secret), options.text("security.clients")};
}

// The extra arguments of gossamer_peer_open_buckets().
struct Bucketing {
  std::size_t bytes;
  Round first_step;
};

PeerSums::Settings settings_of_peer(const Options& options, std::string terms,
                                    std::optional<Bucketing> bucketing) {
  const auto keys = rendezvous_host_keys(options);
  PeerSums::Settings settings{std::move(terms), rendezvous_settings("server.connect", options, keys),
                              keys || options.text("security.key_file").empty(), client_keys(options),
                              peer_keys(options)};
  if (bucketing) settings.first_step = bucketing->first_step;
  settings.needs_majority = !options.given("topology.min_peers");
  return settings;
}

void check_size(std::size_t size, std::size_t expected, const std::string& name) {
  if (size < expected)
    throw wrong_call_error("size = " + std::to_string(size) + "; expected sizeof(" + name + ")");
}

}  // namespace

// Implements gossamer_peer. Checks the order of calls. Only the caller's thread touches the caller's tensors.
class LoopPeer {
 public:
  LoopPeer(Options given, LoopTensors tensors, const char* terms, std::optional<Bucketing> bucketing = {})
      : options_(resolve_peer_options(std::move(given), bucketing.has_value())),
        buckets_(options_, has_local_steps(options_), model_of_loop(tensors),
                 bucketing ? std::optional(bucketing->bytes) : std::nullopt),
        thread_(options_, buckets_.layouts(),
                settings_of_peer(options_,
                                 size_checked_terms(agreed_settings_text(options_) + buckets_.terms() +
                                                    terms_with_newline(terms)),
                                 bucketing)) {
    warn_if_nothing_is_compressed(options_, ParameterLayout(tensors_by_name(tensors)), /*has_own_loop=*/true);
  }

  const gossamer_news& wait(std::int32_t timeout_ms) {
    if (phase_ == Phase::opened) phase_ = Phase::waiting;
    require_phase(Phase::waiting, "gossamer_peer_wait");
    const auto limit = timeout_ms < 0 ? std::chrono::years(100) : std::chrono::milliseconds(timeout_ms);
    news_ = {};
    last_ = thread_.next(PeerSums::Clock::now() + limit);
    std::visit(Overloaded{
                   [](std::monostate) {},
                   [&](PeerThread::Joined) { set_event_and_phase(GOSSAMER_PEER_JOINED, Phase::resting); },
                   [&](PeerThread::Asked) { set_event_and_phase(GOSSAMER_PEER_ASKED, Phase::asked); },
                   [&](PeerThread::Left) { set_event_and_phase(GOSSAMER_PEER_LEFT, Phase::left); },
                   [&](const ElasticAllReduce::Adopted& adopted) {
                     phase_ = Phase::left;  // stays so if the state is invalid and the next line throws
                     const auto bytes = buckets_.loop_bytes_in_state(adopted.state);
                     news_.state = bytes.data();
                     news_.state_size = bytes.size();
                     set_event_and_phase(GOSSAMER_PEER_ADOPTED, Phase::loading);
                   },
                   [&](const ElasticAllReduce::Counted& counted) {
                     summary_ = buckets_.summary(counted.sums);
                     news_.has_gradient = summary_.has_gradient.data();
                     news_.ranks = summary_.ranks.data();
                     news_.is_void = summary_.is_void ? 1 : 0;
                     news_.state = summary_.bytes.data();
                     news_.state_size = summary_.bytes.size();
                     news_.members = counted.members;
                     set_event_and_phase(GOSSAMER_PEER_SUMMED, Phase::loading);
                   },
               },
               last_);
    return news_;
  }

  void start(const gossamer_step& step) {
    require_phase(Phase::resting, "gossamer_peer_start");
    if (!buckets_.is_whole()) throw wrong_call_error("the peer has buckets; expected gossamer_peer_add()");
    check_size(step.size, offsetof(gossamer_step, is_void), "gossamer_step");
    const LoopBuckets::Share share = checked_weight_and_loss(step.weight, step.loss);
    std::string terms;
    if (!has_local_steps(options_))
      terms = size_checked_terms(terms_with_newline(step.terms) + "the checksum of the parameters = " +
                                 std::to_string(buckets_.checksum_of_parameters(step.model)));
    thread_.add(buckets_.add(0, step.model, step.gradients, share));
    end_step({}, step.size >= sizeof step && step.is_void != 0, std::move(terms));
  }

  void add(const gossamer_bucket& bucket) {
    if (phase_ != Phase::adding) require_phase(Phase::resting, "gossamer_peer_add");
    if (buckets_.is_whole())
      throw wrong_call_error("the peer has no buckets; expected gossamer_peer_start()");
    check_size(bucket.size, sizeof bucket, "gossamer_bucket");
    LoopBuckets::Share share = checked_weight_and_loss(bucket.weight, bucket.loss);
    share.scale = static_cast<float>(bucket.scale);
    share.is_overlapped = bucket.is_overlapped != 0;
    if (!std::isnormal(share.scale))
      throw wrong_call_error("scale = " + shortest(bucket.scale) + "; expected a finite number other than 0");
    thread_.add(buckets_.add(static_cast<std::size_t>(bucket.index), bucket.tensors, bucket.tensors, share));
    phase_ = Phase::adding;
  }

  void end(std::span<const std::byte> bytes, bool is_void, const char* terms) {
    require_phase(Phase::adding, "gossamer_peer_end");
    end_step(bytes, is_void, size_checked_terms(terms_with_newline(terms)));
  }

  void drop_state() {
    require_phase(Phase::resting, "gossamer_peer_refresh");
    thread_.drop_state();
    phase_ = Phase::waiting;
  }

  const std::vector<std::int32_t>& bucket_of() const noexcept { return buckets_.bucket_of(); }

  void donate_state(LoopReplica::Data model, std::span<const std::byte> state) {
    require_phase(Phase::asked, "gossamer_peer_give");
    thread_.give(buckets_.pack(model, state));
    phase_ = Phase::waiting;
  }

  void load(LoopReplica::Data model, LoopReplica::Data gradients) {
    require_phase(Phase::loading, "gossamer_peer_load");
    if (const auto* adopted = std::get_if<ElasticAllReduce::Adopted>(&last_)) {
      buckets_.adopt(adopted->state, model);
    } else {
      buckets_.apply(std::get<ElasticAllReduce::Counted>(last_).sums, model, gradients);
    }
    phase_ = Phase::resting;
  }

  std::span<const float> save_moments() { return moments_ = buckets_.moments(); }

  void restore(std::span<const float> moments) {
    require_phase(Phase::opened, "gossamer_peer_restore");
    buckets_.restore(moments);
  }

  const std::string& setting(const std::string& key) const {
    if (options_.schema().find(key) == nullptr) throw ConfigError(key + ": unknown setting");
    return options_.raw(key);
  }

  void leave() {
    if (phase_ == Phase::left) return;
    thread_.leave();
    phase_ = Phase::waiting;
  }

 private:
  enum class Phase : std::uint8_t { opened, waiting, asked, loading, resting, adding, left };

  void require_phase(Phase phase, const std::string& call) const {
    constexpr std::array kNext{"wait", "wait", "give", "load", "start", "end", "close"};
    if (phase_ == phase) return;
    throw wrong_call_error(call + "() is out of order; expected gossamer_peer_" +
                           kNext.at(static_cast<std::size_t>(phase_)) + "()");
  }

  LoopBuckets::Share checked_weight_and_loss(double weight, double loss) const {
    constexpr double kLeastWeight = 1e-9, kMostWeight = 1e12;
    if (weight != 0 && !(weight >= kLeastWeight && weight <= kMostWeight))
      throw wrong_call_error("weight = " + shortest(weight) + "; expected 0, or 1e-9 to 1e12");
    const bool has_loss = std::isfinite(loss);
    if (!has_loss && weight > 0 && compresses_with(options_, UpdateMethod::esgd))
      throw wrong_call_error("compression.up = esgd: needs the training loss, which is missing");
    return {.weight = static_cast<float>(weight), .loss = has_loss ? loss : 0};
  }

  void end_step(std::span<const std::byte> bytes, bool is_void, std::string terms) {
    for (LoopBuckets::Input& input : buckets_.end(bytes, is_void)) thread_.add(std::move(input));
    thread_.end_step(std::move(terms));
    last_ = {};
    phase_ = Phase::waiting;
  }

  void set_event_and_phase(gossamer_event event, Phase next) {
    news_.event = event;
    phase_ = next;
  }

  const Options options_;
  LoopBuckets buckets_;
  PeerThread thread_;  // declared after buckets_, whose inputs it reads
  Phase phase_ = Phase::opened;
  PeerThread::News last_;
  gossamer_news news_{};
  LoopBuckets::Summary summary_;
  FloatBuffer moments_;
};

}  // namespace gossamer

// NOLINTBEGIN(readability-identifier-naming)
struct gossamer_peer : gossamer::ProcessBound<gossamer::LoopPeer> {
  using ProcessBound::ProcessBound;
};
struct gossamer_meeting : gossamer::ProcessBound<gossamer::MeetingThread> {
  using ProcessBound::ProcessBound;
};
// NOLINTEND(readability-identifier-naming)

using gossamer::checked_span;
using gossamer::LoopPeer;
using gossamer::not_null;

namespace {

template <class Call>
gossamer_status with_peer(gossamer_peer* peer, Call call) noexcept {
  return gossamer::catch_as_status([&] { call(gossamer::object_unless_forked(peer, "peer")); });
}

}  // namespace

gossamer_status gossamer_peer_open(const char* const* settings, size_t count, const gossamer_tensor* tensors,
                                   size_t tensor_count, const char* terms, gossamer_peer** peer) {
  return gossamer::catch_as_status([&] {
    *not_null(peer, "peer") = nullptr;
    *peer = std::make_unique<gossamer_peer>(gossamer::parse_c_settings(settings, count),
                                            checked_span(tensors, tensor_count, "tensors"), terms)
                .release();
  });
}

gossamer_status gossamer_peer_open_buckets(const char* const* settings, size_t count,
                                           const gossamer_tensor* tensors, size_t tensor_count,
                                           const char* terms, size_t bucket_bytes, int64_t all_reduces,
                                           gossamer_peer** peer) {
  return gossamer::catch_as_status([&] {
    *not_null(peer, "peer") = nullptr;
    if (all_reduces < 0 || all_reduces >= std::int64_t{1} << 61U)
      throw gossamer::wrong_call_error("all_reduces = " + std::to_string(all_reduces) + "; expected a count");
    *peer = std::make_unique<gossamer_peer>(gossamer::parse_c_settings(settings, count),
                                            checked_span(tensors, tensor_count, "tensors"), terms,
                                            gossamer::Bucketing{bucket_bytes, all_reduces})
                .release();
  });
}

gossamer_status gossamer_peer_buckets(gossamer_peer* peer, const int32_t** buckets) {
  return with_peer(peer, [&](LoopPeer& own) { *not_null(buckets, "buckets") = own.bucket_of().data(); });
}

gossamer_status gossamer_peer_add(gossamer_peer* peer, const gossamer_bucket* bucket) {
  return with_peer(peer, [&](LoopPeer& own) { own.add(*not_null(bucket, "bucket")); });
}

gossamer_status gossamer_peer_end(gossamer_peer* peer, const void* bytes, size_t size, int32_t is_void,
                                  const char* terms) {
  return with_peer(peer, [&](LoopPeer& own) {
    own.end(checked_span(static_cast<const std::byte*>(bytes), size, "bytes"), is_void != 0, terms);
  });
}

gossamer_status gossamer_peer_refresh(gossamer_peer* peer) {
  return with_peer(peer, [](LoopPeer& own) { own.drop_state(); });
}

gossamer_status gossamer_peer_wait(gossamer_peer* peer, int32_t timeout_ms, const gossamer_news** news) {
  return with_peer(peer, [&](LoopPeer& own) {
    *not_null(news, "news") = nullptr;
    *news = &own.wait(timeout_ms);
  });
}

gossamer_status gossamer_peer_start(gossamer_peer* peer, const gossamer_step* step) {
  return with_peer(peer, [&](LoopPeer& own) { own.start(*not_null(step, "step")); });
}

gossamer_status gossamer_peer_give(gossamer_peer* peer, void* const* model, const void* state, size_t size) {
  return with_peer(peer, [&](LoopPeer& own) {
    own.donate_state(model, checked_span(static_cast<const std::byte*>(state), size, "state"));
  });
}

gossamer_status gossamer_peer_load(gossamer_peer* peer, void* const* model, void* const* gradients) {
  return with_peer(peer, [&](LoopPeer& own) { own.load(model, gradients); });
}

gossamer_status gossamer_peer_save(gossamer_peer* peer, const float** state, size_t* count) {
  return with_peer(peer, [&](LoopPeer& own) {
    const std::span<const float> moments = own.save_moments();
    *not_null(state, "state") = moments.data();
    *not_null(count, "count") = moments.size();
  });
}

gossamer_status gossamer_peer_restore(gossamer_peer* peer, const float* state, size_t count) {
  return with_peer(peer, [&](LoopPeer& own) { own.restore(checked_span(state, count, "state")); });
}

gossamer_status gossamer_peer_setting(gossamer_peer* peer, const char* key, const char** value) {
  return with_peer(
      peer, [&](LoopPeer& own) { *not_null(value, "value") = own.setting(not_null(key, "key")).c_str(); });
}

gossamer_status gossamer_peer_leave(gossamer_peer* peer) {
  return with_peer(peer, [](LoopPeer& own) { own.leave(); });
}

void gossamer_peer_close(gossamer_peer* peer) { gossamer::close_unless_forked(peer); }

gossamer_status gossamer_meeting_open(const char* const* settings, size_t count, gossamer_meeting** meeting) {
  return gossamer::catch_as_status([&] {
    *not_null(meeting, "meeting") = nullptr;
    const gossamer::Options options =
        gossamer::resolve_rendezvous_options(gossamer::parse_c_settings(settings, count));
    *meeting = std::make_unique<gossamer_meeting>(
                   gossamer::rendezvous_settings("server.listen", options, gossamer::server_keys(options)))
                   .release();
  });
}

void gossamer_meeting_close(gossamer_meeting* meeting) { gossamer::close_unless_forked(meeting); }
