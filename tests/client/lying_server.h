// Real clients with secure aggregation, and the means of a server that may tell each of them anything.
#pragma once

#include <functional>
#include <optional>

#include "client/session/client_host.h"
#include "client/sums/site_sums.h"
#include "core/files.h"
#include "core/settings/agreed_digest.h"
#include "privacy/secure_sum/key_files.h"
#include "privacy/secure_sum/sum_server.h"
#include "privacy/sum_wire.h"
#include "tests/client/session_support.h"

namespace gossamer::sessions {

struct SummingSite {
  explicit SummingSite(const Keys& keys, std::shared_ptr<const ParameterLayout> tensors = layout())
      : options(options_of(keys)),
        journey(options, std::move(tensors)),
        host(options, journey, {.examples = [](ClientId) { return 10.0; }}) {
    journey.handle(WorkTerms::kScale, {.subject = "a scale",
                                       .takes_model = false,
                                       .answer = [](const Assignment&) { return CompressedUpdate{}; }});
    host.prepare_for_restarts();
  }

  Options options;
  Journey journey;
  ClientHost host;
};

// The parts of a request to train that a server chooses.
struct Order {
  Floats model = kModel;
  SumBounds bounds{};
  WorkTerms terms{};
};

class LyingServer {
 public:
  static constexpr ClientId kClients = 6;
  using SumServer = secure_sum::SumServer;

  LyingServer(std::filesystem::path own_folder, bool has_roster, Keys keys = {})
      : folder(std::move(own_folder)), keys_(std::move(keys)) {
    make_folder(folder);
    keys_.insert({{"privacy.secure_aggregation", "bonawitz"},
                  {"data.clients", std::to_string(kClients)},
                  {"client.state_dir", (folder / "state").string()}});
    if (has_roster) {
      std::string roster;
      for (ClientId client = 0; client < kClients; ++client) {
        const secure_sum::SigningKey key(secure_sum::make_secret_file(signing_key_in(folder, client)));
        roster += std::to_string(client) + ' ' + secure_sum::hex_of(key.public_key()) + '\n';
      }
      write_atomically(folder / "roster", roster);
      keys_.insert(
          {{"security.roster", (folder / "roster").string()}, {"security.signing_key", folder.string()}});
    }
    restart_all();
  }

  void restart(ClientId client, Keys own = {}, std::shared_ptr<const ParameterLayout> tensors = layout()) {
    own.insert(keys_.begin(), keys_.end());
    sites_[client].reset();
    sites_[client] = std::make_unique<SummingSite>(own, std::move(tensors));
  }
  void restart_all() {
    for (ClientId client = 0; client < kClients; ++client) restart(client);
  }
  SummingSite& site(ClientId client) { return *sites_.at(client); }

  secure_sum::Terms terms(secure_sum::SumId id, std::vector<ClientId> cohort = {0, 1, 2, 3, 4, 5}) {
    const Options& options = site(kClients - 1).options;
    return secure_sum::settings_of(options)
        ->context(agreed_digest(options), id, std::move(cohort), encoding()->shape({}))
        .value()
        .terms();
  }
  SumServer begin(const secure_sum::Terms& terms) {
    return SumServer(secure_sum::Context::of(terms).value(), secure_sum::roster_of(site(0).options));
  }
  // A sum whose clients wait for their models.
  SumServer prepare(const secure_sum::Terms& terms) {
    SumServer sum = begin(terms);
    EXPECT_TRUE(step(sum) && step(sum));
    for (const ClientId client : sum.asked()) EXPECT_TRUE(ask(sum, client).empty());
    return sum;
  }

  Parcel request_of(ClientId client, Round round, const WorkTerms& terms, SharedBytes payload) const {
    return {encode_model(7, round, client, 0, {kModel.size(), std::move(payload)}, terms), {}};
  }
  secure_sum::Bytes ask(ClientId client, Round round, const secure_sum::Bytes& question) {
    const WorkTerms terms{.task = WorkTerms::kSum, .steps = ++polls_};
    return bytes_in(answer_in(site(client).host.open(request_of(client, round, terms, {nullptr, question}))));
  }
  secure_sum::Bytes ask(const SumServer& sum, ClientId client) {
    return ask(client, sum.context().terms().id.round, sum.question(client));
  }
  // Asks all, and returns whether the sum goes on.
  bool step(SumServer& sum) {
    for (const ClientId client : sum.asked()) static_cast<void>(sum.take(client, ask(sum, client)));
    return !sum.close_step();
  }

  Result<Opened> open(ClientId client, Round round, const Order& order = {}) {
    const SumRequest request{content_of(order.model).payload, {}, order.bounds};
    return site(client).host.open(request_of(client, round, order.terms, request.encode()));
  }
  Parcel train(ClientId client, Round round, const Floats& update, const Order& order = {}) {
    Opened opened = open(client, round, order).value();
    const auto* const work = std::get_if<Assignment>(&opened);
    return work == nullptr ? std::get<Parcel>(opened)
                           : site(client).host.close(*work, update_of(update)).value();
  }
  // Only client 0 has an update, so the sum would show it. `victim` is its order. A vector is passed off as
  // one for the others' model. Returns how many clients have declined.
  int mask(SumServer& sum, const Order& victim = {}, std::optional<ClientId> left_out = {}) {
    std::map<ClientId, secure_sum::Bytes> vectors;
    for (const ClientId client : sum.asked()) {
      vectors[client] = bytes_in(train(client, sum.context().terms().id.round,
                                       client == 0 ? kStep : Floats(4), client == 0 ? victim : Order{}));
    }
    const auto declined =
        std::erase_if(vectors, [](const auto& one) { return reason_of_decline(one.second); });
    if (vectors.empty()) return static_cast<int>(declined);
    secure_sum::Digest model;
    std::memcpy(model.data(), &vectors.rbegin()->second[sizeof(secure_sum::Header)], model.size());
    sum.expect_model(model);
    for (auto& [client, vector] : vectors) {
      std::memcpy(&vector[sizeof(secure_sum::Header)], model.data(), model.size());
      if (client != left_out) static_cast<void>(sum.take(client, vector));
    }
    static_cast<void>(sum.close_step());
    return static_cast<int>(declined);
  }
  // Runs the remaining steps, and returns whether the sum is the update of client 0.
  bool reads_update(SumServer& sum) {
    while (sum.is_open()) step(sum);
    if (sum.step() != secure_sum::Step::done) return false;
    const secure_sum::Terms& terms = sum.context().terms();
    const auto size = static_cast<std::uint32_t>(terms.cohort.size());
    const SumRound round{terms.id.round, size, terms.colluding, terms.lost};
    // A first sum has its values in the totals, after those of weights and losses.
    constexpr std::size_t kCounts = 4;
    const EncodedUpdate own = encoding()->encode(kStep, update_of().info, round);
    return std::ranges::equal(std::span(sum.sum().totals).subspan(kCounts),
                              std::span(own.totals).subspan(kCounts));
  }

  const std::filesystem::path folder;  // of the sites

 private:
  std::unique_ptr<RoundEncoding> encoding() {
    return make_round_encoding(site(0).options, site(kClients - 1).journey.layout());
  }

  Keys keys_;
  std::map<ClientId, std::unique_ptr<SummingSite>> sites_;
  std::int64_t polls_ = 0;
};

}  // namespace gossamer::sessions
