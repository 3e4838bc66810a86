#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <random>
#include <vector>

#include "privacy/secure_sum/sum_client.h"
#include "privacy/secure_sum/sum_server.h"

namespace gossamer::secure_sum {

// Honest clients with known vectors. Their ids are not their positions.
struct Fleet {
  Fleet(std::uint32_t count, std::uint32_t colluding, std::uint32_t lost, Threat threat,
        Shape shape = {37, 13, 2}) {
    terms = {Scheme::bonawitz, threat, rules.run, {1, 0}, {}, colluding, lost, shape};
    if (threat == Threat::lying) roster = std::make_shared<Roster>();
    std::mt19937_64 random(count);
    for (ClientId id = 5; terms.cohort.size() < count; id += 3) {
      terms.cohort.push_back(id);
      if (roster) roster->add(id, keys.emplace(id, SigningKey(random_key())).first->second.public_key());
      Residues& vector = vectors[id] = Residues::zeros(shape);
      for (std::uint32_t& value : vector.values) value = static_cast<std::uint32_t>(random());
      for (std::uint64_t& total : vector.totals) total = random();
      clients.emplace(id, new_client(id));
    }
  }

  ClientId id(Position position) const { return terms.cohort.at(position); }
  Context context() const { return Context::of(terms).value(); }

  SumClient new_client(ClientId client) const {
    if (!roster) return {client, rules};
    return {client, rules, Identity{keys.at(client), roster}};
  }
  void restart(ClientId client) {
    SumClient restarted = new_client(client);
    restarted.restore(clients.at(client).save());
    clients.at(client) = std::move(restarted);
  }
  SumServer new_server() const {
    SumServer server(context(), roster);
    server.expect_model(model);
    return server;
  }
  void next_round() {
    ++terms.id.round;
    model = model_digest(0, bytes_of(terms.id), {});
  }

  Contribution contribution(ClientId client) const {
    const Residues& vector = vectors.at(client);
    return {other_models.contains(client) ? other_models.at(client) : model, vector.values, terms.shape.bits,
            vector.totals, fresh_noise};
  }
  Result<Bytes> ask(ClientId client, ByteSpan question) {
    SumClient& asked = clients.at(client);
    return Cursor(question).get<Header>().step == Step::mask ? asked.mask(question, contribution(client))
                                                             : asked.answer(question);
  }

  // Runs the steps before `end`. A client is silent from its step in `lost` on. Returns the first fault.
  std::optional<Fault> run(SumServer& server, Step end = Step::done,
                           const std::map<ClientId, Step>& lost = {}) {
    while (server.step() < end) {
      for (const ClientId client : server.asked()) {
        if (lost.contains(client) && lost.at(client) <= server.step()) continue;
        const Result<Bytes> answer = ask(client, server.question(client));
        if (!answer) return answer.fault();
        if (auto fault = server.take(client, answer.value())) return fault;
      }
      if (auto fault = server.close_step()) return fault;
    }
    return std::nullopt;
  }

  Residues plain_sum(const std::vector<ClientId>& survivors) const {
    Residues sum = Residues::zeros(terms.shape);
    for (const ClientId client : survivors) {
      const Residues& vector = vectors.at(client);
      for (std::size_t i = 0; i < sum.values.size(); ++i)
        sum.values[i] = (std::uint64_t{sum.values[i]} + vector.values[i]) % (1ULL << terms.shape.bits);
      for (std::size_t i = 0; i < sum.totals.size(); ++i) sum.totals[i] += vector.totals[i];
    }
    return sum;
  }

  SiteRules rules{.run = 77};
  Terms terms;
  Digest model = model_digest(0, {}, {});
  std::map<ClientId, Digest> other_models;
  bool fresh_noise = false;
  std::shared_ptr<Roster> roster;
  std::map<ClientId, SigningKey> keys;
  std::map<ClientId, Residues> vectors;
  std::map<ClientId, SumClient> clients;
};

inline bool holds_bytes(ByteSpan bytes, ByteSpan part) {
  return std::search(bytes.begin(), bytes.end(), part.begin(), part.end()) != bytes.end();
}

inline std::string reason_of(const std::optional<Fault>& fault) { return fault ? fault->reason : ""; }
template <class T>
std::string reason_of(const Result<T>& result) {
  return result ? "" : result.fault().reason;
}

}  // namespace gossamer::secure_sum
