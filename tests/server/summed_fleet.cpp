#include "tests/server/summed_fleet.h"

#include <cmath>
#include <cstring>
#include <stdexcept>

#include "client/sums/site_sums.h"
#include "client/updates/update_encoder.h"
#include "comms/codec.h"
#include "core/files.h"
#include "engine/fleet/second_link.h"
#include "engine/settings/configuration.h"
#include "privacy/secure_sum/key_files.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

Options summed_options(std::int64_t clients, SumKeys keys, const std::filesystem::path& folder) {
  keys.insert({{"privacy.secure_aggregation", "bonawitz"},
               {"data.clients", std::to_string(clients)},
               {"cohort.fraction", "1"},
               {"run.out", (folder / "run").string()}});
  if (keys.contains("privacy.signed")) {
    secure_sum::Roster roster;
    for (ClientId client = 0; client < clients; ++client) {
      const secure_sum::SigningKey key(secure_sum::make_secret_file(signing_key_in(folder, client)));
      if (roster.add(client, key.public_key())) throw std::logic_error("a key twice");
    }
    write_atomically(folder / "roster.txt", roster.text());
    keys.insert(
        {{"security.roster", (folder / "roster.txt").string()}, {"security.signing_key", folder.string()}});
  }
  Options options(full_schema());
  for (const auto& [key, value] : keys) options.set(key, value);
  resolve(options, RunsIn::simulation);
  return options;
}

}  // namespace

Turn turn_of(const Frame& question) {
  const std::int64_t task = question.header.notes.get_or_default<WorkTerms>().task;
  if (task != WorkTerms::kSum) return task == WorkTerms::kScale ? Turn::brief : Turn::request;
  const auto step = std::to_integer<std::uint8_t>(question.payload.bytes[1]);
  return static_cast<Turn>(step <= static_cast<std::uint8_t>(Turn::boxes) ? step : step + 1);
}

SummedSites::SummedSites(std::int64_t clients, SumKeys keys)
    : options(summed_options(clients, std::move(keys), folder / "")),
      initial(model_of(std::vector<float>(static_cast<std::size_t>(clients) + 1))),
      second_server(second_server_link(options)),
      encoding_(make_round_encoding(options, *initial->layout)) {}

Update SummedSites::own_update(const Assignment& work) const {
  Update update{{{}, FloatBuffer(initial->values.size(), 0.0F)}};
  update.values[static_cast<std::size_t>(work.client)] = 1;
  update.values.back() =
      std::sin(static_cast<float>(7 * work.client + work.round)) - work.model.values.back() / 2;
  update.info.weight = static_cast<double>(10 + work.client);
  update.info.samples = 4 * (1 + work.client);
  update.info.train_loss = static_cast<double>(work.client);
  return update;
}

Frame SummedSites::answer(const Frame& question) {
  const ClientId client = question.header.client;
  if (!sites_.contains(client)) restart(client, false);
  ClientHost& host = *sites_.at(client).host;
  const Result<Opened> opened = host.open({question, {}});
  if (!opened) return encode_text(FrameType::leave, 0, client, opened.fault().reason);
  if (const auto* given = std::get_if<Parcel>(&opened.value())) return given->first;
  const auto& work = std::get<Assignment>(opened.value());
  Update update = train(work);
  update.info.client = client;
  sums_[work.round] = work.sum->round;
  encoded_[{work.round, client}] = encoding_->encode(update.values, update.info, work.sum->round);
  return host.close(work, std::move(update)).value().first;
}

void SummedSites::restart(ClientId client, bool keeps_secrets) {
  Site& site = sites_[client];
  if (!keeps_secrets) {
    site.host.reset();
    site.journey = std::make_unique<Journey>(options, initial->layout);
    for (const auto& [task, handler] : handlers) site.journey->handle(task, handler);
  }
  if (!site.journey) return restart(client, false);
  site.host = std::make_unique<ClientHost>(options, *site.journey);
}

FloatBuffer SummedSites::mean_of(Round round, const std::set<ClientId>& clients) const {
  const SumRound& sum = sums_.at(round);
  const secure_sum::Shape shape = encoding_->shape(sum.bounds);
  secure_sum::Residues all = secure_sum::Residues::zeros(shape);
  for (const ClientId client : clients) {
    const EncodedUpdate& one = encoded_.at({round, client});
    for (std::size_t i = 0; i < all.values.size(); ++i) all.values[i] += one.values[i];
    for (std::size_t i = 0; i < all.totals.size(); ++i) all.totals[i] += one.totals[i];
  }
  secure_sum::reduce(all, shape.bits);
  return encoding_->decode(all.values, all.totals, static_cast<std::uint32_t>(clients.size()), sum)
      .value()
      .values;
}

SummedFleet::SummedFleet(std::int64_t clients, SumKeys keys, PhaseInputs inputs)
    : sites(clients, std::move(keys)), models{sites.initial}, inputs_(std::move(inputs)) {
  coordinator = make_coordinator();
}

std::unique_ptr<Coordinator> SummedFleet::make_coordinator() const {
  return make_server_coordinator(sites.options, sites.initial, {},
                                 make_round_phases(sites.options, *sites.initial->layout, inputs_));
}

void SummedFleet::join_all() {
  for (ClientId client = 0; client < coordinator->population(); ++client) tell(Joined{client});
}

void SummedFleet::tell(Event event) {
  for (std::vector<Event> events{std::move(event)}; !events.empty() && !end;) {
    const Event next = std::move(events.back());
    events.pop_back();
    // After a checkpoint the roll call stands for the Committed.
    if (!std::holds_alternative<Committed>(next) || !checkpoints()) {
      journal_.emplace_back(next, now);
    } else {
      CheckpointWriter writer;
      coordinator->save(writer);
      checkpoint_ = writer.encode();
      journal_.clear();
      for (Event& call : coordinator->roll_call()) journal_.emplace_back(std::move(call), now);
    }
    for (const Action& action : coordinator->handle(next, now)) perform(action, events);
  }
}

void SummedFleet::perform(const Action& action, std::vector<Event>& following) {
  if (const auto* work = std::get_if<SendModel>(&action)) {
    if (!is_for_second_server(*work)) return send(*work);
    following.emplace_back(ask_second_server(*work, sites.second_server));
  } else if (const auto* commit = std::get_if<Commit>(&action)) {
    commits.push_back(*commit);
    models.push_back(coordinator->model());
    following.emplace_back(Committed{std::nullopt});
  } else if (const auto* refusal = std::get_if<Refuse>(&action)) {
    refusals.push_back(*refusal);
  } else if (const auto* scaled = std::get_if<Scaled>(&action)) {
    scale = scaled->scale;
  } else if (const auto* finish = std::get_if<Finish>(&action)) {
    end = *finish;
  }
}

void SummedFleet::send(const SendModel& work) {
  if (work.deadline) deadline_ = {work.round, *work.deadline};
  for (const ClientId client : work.clients)
    frames.push_back(encode_model(0, work.round, client, work.base(), work.model, work.terms));
}

bool SummedFleet::deliver(std::size_t index) {
  if (frames.empty()) return false;
  const Frame frame = std::move(frames[index]);
  frames.erase(frames.begin() + static_cast<std::ptrdiff_t>(index));
  const ClientId client = frame.header.client;
  if (frame.header.type == FrameType::update) {
    tell(Arrived{decode_update(frame).value()});
  } else if (frame.header.type == FrameType::leave) {
    tell(Left{client, decode_text(frame).value()});
    tell(Joined{client});
  } else if (on_question(frame)) {
    frames.push_back(sites.answer(frame));
  }
  return true;
}

bool SummedFleet::pass_deadline() {
  if (!deadline_) return false;
  const auto [round, time] = *std::exchange(deadline_, std::nullopt);
  now = std::max(now, time);
  tell(Deadline{round});
  return true;
}

void SummedFleet::run() {
  while (!end && (deliver() || pass_deadline())) {
  }
}

void SummedFleet::restart_server() {
  coordinator = make_coordinator();
  if (!checkpoint_.empty()) coordinator->restore(CheckpointReader(checkpoint_, "the last checkpoint"));
  if (!has_journal) {
    journal_.clear();
    commits.resize(static_cast<std::size_t>(coordinator->version()));
    models.resize(commits.size() + 1);
  }
  for (const auto& [event, time] : journal_) coordinator->handle(event, time);
}

std::set<ClientId> SummedFleet::clients_in(Round round) const {
  const FloatBuffer& after = models.at(static_cast<std::size_t>(round))->values;
  const FloatBuffer& before = models.at(static_cast<std::size_t>(round) - 1)->values;
  std::set<ClientId> clients;
  for (std::size_t i = 0; i + 1 < after.size(); ++i) {
    if (after[i] != before[i]) clients.insert(static_cast<ClientId>(i));
  }
  return clients;
}

bool SummedFleet::is_exact(Round round, const std::set<ClientId>& clients) const {
  FloatBuffer expected = sites.mean_of(round, clients);
  const FloatBuffer& before = models.at(static_cast<std::size_t>(round) - 1)->values;
  for (std::size_t i = 0; i < expected.size(); ++i) expected[i] += before[i];
  return expected == models.at(static_cast<std::size_t>(round))->values;
}

}  // namespace gossamer
