// The functions of gossamer.h for data-parallel peers and their meeting point.
#include <array>
#include <cmath>
#include <filesystem>

#include "comms/curve_keys.h"
#include "core/error.h"
#include "core/overloaded.h"
#include "core/text.h"
#include "engine/c/peer_options.h"
#include "engine/c/tensors.h"
#include "engine/configuration.h"
#include "engine/limits.h"
#include "engine/rules/notices.h"
#include "engine/security.h"
#include "peers/data_parallel/loop_replica.h"
#include "peers/data_parallel/peer_thread.h"

namespace gossamer {
namespace {

std::string checked_terms(std::string terms) {
  if (terms.size() > membership::kMostTermsBytes)
    throw wrong_call("terms of " + std::to_string(terms.size()) + " bytes; expected at most " +
                     std::to_string(membership::kMostTermsBytes));
  return terms;
}

std::string lines_of(const char* terms) { return terms == nullptr ? "" : terms + std::string("\n"); }

LoopReplica::Model model_of_loop(LoopTensors tensors) {
  LoopReplica::Model model{tensors_by_name(tensors), frozen_checksum(tensors)};  // each name comes once
  for (const gossamer_tensor& tensor : tensors) {
    model.indices.emplace(tensor.name, model.data.size());
    model.data.push_back(tensor.data);
  }
  return model;
}

MeetingThread::Settings meeting_at(const std::string& key, const Options& options,
                                   std::optional<ZmqServerKeys> keys) {
  if (keys) keys->first_server = kUnassignedClient;
  ZmqLimits limits = zmq_limits(options, membership::kMostMessageBytes);
  // All wait for a killed peer until it is missed. One whose connection has only broken joins again.
  limits.resume_timeout = {};
  return {Options(full_schema()),
          patience(options, "client.server_timeout_s"),
          {.listen = options.text(key),
           .insecure = options.flag("security.insecure"),
           .keys = std::move(keys),
           .limits = limits}};
}

// With keys only a peer that has the server's secret can host.
std::optional<ZmqServerKeys> keys_of_host(const Options& options) {
  if (!has_key_folder(options) || options.text("security.clients").empty()) return std::nullopt;
  const auto secret = std::filesystem::path(options.text("security.key_file")) / "server.key";
  if (!std::filesystem::exists(secret)) return std::nullopt;
  return ZmqServerKeys{read_secret_key(secret), options.text("security.clients")};
}

PeerSums::Settings settings_of_peer(const Options& options, std::string terms) {
  const auto keys = keys_of_host(options);
  return {std::move(terms), meeting_at("server.connect", options, keys),
          keys || options.text("security.key_file").empty(), client_keys(options), peer_keys(options)};
}

}  // namespace

// Checks the order of calls, and keeps the loop's memory on the loop's thread.
class LoopPeer {
 public:
  LoopPeer(Options given, LoopTensors tensors, const char* terms)
      : options_(options_of_peer(std::move(given))),
        replica_(options_, has_local_steps(options_), model_of_loop(tensors)),
        thread_(options_, replica_.layout(),
                settings_of_peer(
                    options_, checked_terms(terms_of_keys(options_) + replica_.terms() + lines_of(terms)))) {
    announce_uncompressed(options_, replica_.layout());
  }

  const gossamer_news& wait(std::int32_t timeout_ms) {
    if (phase_ == Phase::opened) phase_ = Phase::waiting;
    expect(Phase::waiting, "gossamer_peer_wait");
    const auto limit = timeout_ms < 0 ? std::chrono::years(100) : std::chrono::milliseconds(timeout_ms);
    news_ = {};
    last_ = thread_.next(PeerSums::Clock::now() + limit);
    std::visit(Overloaded{
                   [](std::monostate) {},
                   [&](PeerThread::Joined) { announce(GOSSAMER_PEER_JOINED, Phase::resting); },
                   [&](PeerThread::Asked) { announce(GOSSAMER_PEER_ASKED, Phase::asked); },
                   [&](PeerThread::Left) { announce(GOSSAMER_PEER_LEFT, Phase::left); },
                   [&](const ElasticAllReduce::Adopted& adopted) {
                     phase_ = Phase::left;  // if the state is invalid
                     const auto bytes = replica_.loop_bytes_in(adopted.state);
                     news_.state = bytes.data();
                     news_.state_size = bytes.size();
                     announce(GOSSAMER_PEER_ADOPTED, Phase::loading);
                   },
                   [&](const ElasticAllReduce::Counted& counted) {
                     has_gradient_ = replica_.gradients_in(counted.sum);
                     news_.has_gradient = has_gradient_.data();
                     news_.members = counted.members;
                     announce(GOSSAMER_PEER_SUMMED, Phase::loading);
                   },
               },
               last_);
    return news_;
  }

  void start(const gossamer_step& step) {
    constexpr double kLeastWeight = 1e-9, kMostWeight = 1e12;
    expect(Phase::resting, "gossamer_peer_start");
    if (step.size < sizeof step)
      throw wrong_call("size = " + std::to_string(step.size) + "; expected sizeof(gossamer_step)");
    if (step.weight != 0 && !(step.weight >= kLeastWeight && step.weight <= kMostWeight))
      throw wrong_call("weight = " + shortest(step.weight) + "; expected 0, or 1e-9 to 1e12");
    const bool has_loss = std::isfinite(step.loss);
    if (options_.text("compression.up") == "esgd" && !has_loss && step.weight > 0)
      throw wrong_call("compression.up = esgd: needs the training loss, which is missing");
    const auto weight = static_cast<float>(step.weight);
    std::string terms;
    if (!has_local_steps(options_))
      terms = checked_terms(lines_of(step.terms) + "the checksum of the parameters = " +
                            std::to_string(replica_.checksum_of_parameters(step.model)));
    thread_.start({replica_.input(step.model, step.gradients, weight),
                   replica_.is_plain() ? std::nullopt : std::optional(weight), has_loss ? step.loss : 0,
                   std::move(terms)});
    last_ = {};
    phase_ = Phase::waiting;
  }

  void give(LoopReplica::Data model, std::span<const std::byte> state) {
    expect(Phase::asked, "gossamer_peer_give");
    thread_.give(replica_.pack(model, state));
    phase_ = Phase::waiting;
  }

  void load(LoopReplica::Data model, LoopReplica::Data gradients) {
    expect(Phase::loading, "gossamer_peer_load");
    if (const auto* adopted = std::get_if<ElasticAllReduce::Adopted>(&last_)) {
      replica_.adopt(adopted->state, model);
    } else {
      replica_.apply(std::get<ElasticAllReduce::Counted>(last_).sum, model, gradients);
    }
    phase_ = Phase::resting;
  }

  std::span<const float> save() { return moments_ = replica_.moments(); }

  void restore(std::span<const float> moments) {
    expect(Phase::opened, "gossamer_peer_restore");
    replica_.restore(moments);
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
  enum class Phase : std::uint8_t { opened, waiting, asked, loading, resting, left };

  void expect(Phase phase, const std::string& call) const {
    constexpr std::array kNext{"wait", "wait", "give", "load", "start", "close"};
    if (phase_ == phase) return;
    throw wrong_call(call + "() is out of order; expected gossamer_peer_" +
                     kNext.at(static_cast<std::size_t>(phase_)) + "()");
  }

  void announce(gossamer_event event, Phase next) {
    news_.event = event;
    phase_ = next;
  }

  const Options options_;
  LoopReplica replica_;
  PeerThread thread_;  // after the replica, whose input it reads
  Phase phase_ = Phase::opened;
  PeerThread::News last_;
  gossamer_news news_{};
  std::vector<std::uint8_t> has_gradient_;
  FloatBuffer moments_;
};

}  // namespace gossamer

// NOLINTBEGIN(readability-identifier-naming)
struct gossamer_peer : gossamer::OfOneProcess<gossamer::LoopPeer> {
  using OfOneProcess::OfOneProcess;
};
struct gossamer_meeting : gossamer::OfOneProcess<gossamer::MeetingThread> {
  using OfOneProcess::OfOneProcess;
};
// NOLINTEND(readability-identifier-naming)

using gossamer::array_of;
using gossamer::LoopPeer;
using gossamer::not_null;

namespace {

template <class Call>
gossamer_status with_peer(gossamer_peer* peer, Call call) noexcept {
  return gossamer::status_of([&] { call(gossamer::own_object(peer, "peer")); });
}

}  // namespace

gossamer_status gossamer_peer_open(const char* const* settings, size_t count, const gossamer_tensor* tensors,
                                   size_t tensor_count, const char* terms, gossamer_peer** peer) {
  return gossamer::status_of([&] {
    *not_null(peer, "peer") = nullptr;
    *peer = std::make_unique<gossamer_peer>(gossamer::options_of(settings, count),
                                            array_of(tensors, tensor_count, "tensors"), terms)
                .release();
  });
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
    own.give(model, array_of(static_cast<const std::byte*>(state), size, "state"));
  });
}

gossamer_status gossamer_peer_load(gossamer_peer* peer, void* const* model, void* const* gradients) {
  return with_peer(peer, [&](LoopPeer& own) { own.load(model, gradients); });
}

gossamer_status gossamer_peer_save(gossamer_peer* peer, const float** state, size_t* count) {
  return with_peer(peer, [&](LoopPeer& own) {
    const std::span<const float> moments = own.save();
    *not_null(state, "state") = moments.data();
    *not_null(count, "count") = moments.size();
  });
}

gossamer_status gossamer_peer_restore(gossamer_peer* peer, const float* state, size_t count) {
  return with_peer(peer, [&](LoopPeer& own) { own.restore(array_of(state, count, "state")); });
}

gossamer_status gossamer_peer_setting(gossamer_peer* peer, const char* key, const char** value) {
  return with_peer(
      peer, [&](LoopPeer& own) { *not_null(value, "value") = own.setting(not_null(key, "key")).c_str(); });
}

gossamer_status gossamer_peer_leave(gossamer_peer* peer) {
  return with_peer(peer, [](LoopPeer& own) { own.leave(); });
}

void gossamer_peer_close(gossamer_peer* peer) { gossamer::close_own(peer); }

gossamer_status gossamer_meeting_open(const char* const* settings, size_t count, gossamer_meeting** meeting) {
  return gossamer::status_of([&] {
    *not_null(meeting, "meeting") = nullptr;
    const gossamer::Options options = gossamer::options_of_meeting(gossamer::options_of(settings, count));
    *meeting = std::make_unique<gossamer_meeting>(
                   gossamer::meeting_at("server.listen", options, gossamer::server_keys(options)))
                   .release();
  });
}

void gossamer_meeting_close(gossamer_meeting* meeting) { gossamer::close_own(meeting); }
