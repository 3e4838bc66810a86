#include "server/driver/connections.h"

#include <algorithm>
#include <utility>

#include "comms/joining/run_description.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "privacy/privacy_plan.h"
#include "server/admission.h"

namespace gossamer {

Connections::Connections(const Options& options, const ParameterLayout& layout, Transport& transport,
                         Rules rules)
    : options_(options),
      layout_(layout),
      transport_(transport),
      rules_(std::move(rules)),
      run_id_(options.digest()),
      claims_(transport) {}

Connections::News Connections::take(Result<Message> received) {
  if (!received) {
    const Fault& fault = received.fault();
    if (fault.kind == FaultKind::disconnected) {
      flood_.forget(fault.peer);
      return Lost{clients_of(fault.peer), fault.reason, fault.code};
    }
    if (fault.kind != FaultKind::malformed) return {};
    drop_frame("dropped a frame: " + fault.reason);
    return Garbled{clients_of(fault.peer), fault.reason};
  }
  Message& message = received.value();
  const FrameHeader& header = message.frame.header;
  const bool is_admitted = rank_of(header.client) == message.from;
  if (is_flood(message, is_admitted)) {
    drop_frame(std::string("ended a connection: ") + FloodGuard::kReason);
    transport_.disconnect(message.from);
    return Lost{clients_of(message.from), FloodGuard::kReason, FailureCode::flood};
  }
  if (header.type == FrameType::hello) return check_hello(std::move(message));
  if (is_admitted) return std::move(message.frame);
  drop_frame("dropped a frame in the name of client " + std::to_string(header.client) +
             (rank_of(header.client) ? " from somebody else" : ", which has not registered yet"));
  return {};
}

bool Connections::is_flood(const Message& message, bool is_admitted) {
  if (!rules_.guards_floods) return false;
  const FrameHeader& header = message.frame.header;
  if (is_admitted && std::ranges::contains(rules_.answers, header.type))
    return !flood_.admits_answer(header.client);
  if (is_admitted && header.type == rules_.once_per_round && flood_.is_of_new_round(header)) {
    flood_.ask(header.client, 1);
    return false;
  }
  return !flood_.admits_other(message.from, header.payload_bytes, message.arrived);
}

Connections::News Connections::check_hello(Message message) {
  const auto refused = [&](const std::string& reason, FailureCode code = {}) {
    refuse(message.from, reason, code);
    return News{};
  };
  const auto hello = decode_hello(message.frame);
  if (!hello) return refused(hello.fault().reason);
  if (hello.value() == kDescriptionQuestion) return refused(kNoDescription, FailureCode::no_description);
  if (const auto reason = refusal_of(hello.value(), options_, layout_)) return refused(*reason);
  ClientId client = message.frame.header.client;
  if (client == kUnassignedClient && rules_.assigns_ids) {
    client = choose_client_id_for(message.from);
    // It may be the restart of a client whose loss has not been noticed yet, and keeps asking.
    const auto is_silent = [&](const auto& seat) { return !claims_.is_alive(seat.second, message); };
    if (client == kUnassignedClient && std::ranges::any_of(seats_, is_silent)) return {};
    if (client == kUnassignedClient)
      return refused("all data.clients = " + std::to_string(rules_.population) + " ids are taken");
  }
  if (const auto reason = refusal_of_id(client, rules_.population, rules_.children)) return refused(*reason);
  return Applicant{client, hello.value(), std::move(message)};
}

// Returns a free id, or the rank's own id if it repeats its hello.
ClientId Connections::choose_client_id_for(Rank rank) const {
  if (const std::vector<ClientId> known = clients_of(rank); !known.empty()) return known.front();
  const ClientId first = rules_.children.first;
  for (ClientId client = first; client < first + rules_.population; ++client) {
    if (!has(client) && !returning_.is_missing(client)) return client;
  }
  return kUnassignedClient;
}

Connections::Seat Connections::seat(const Applicant& applicant, bool contested) {
  const Claims::Holder newcomer{applicant.message.from, applicant.message.frame.header.sequence};
  const auto [entry, is_first] = seats_.try_emplace(applicant.client, newcomer);
  if (is_first) return Seat::fresh;
  Claims::Holder& holder = entry->second;
  // A repeated hello changes nothing. Several queue up if the server was busy while the client kept asking.
  if (holder.rank == newcomer.rank && holder.attempt == newcomer.attempt) return Seat::same;
  if (holder.rank != newcomer.rank && contested) {
    const Claims::Answer answer = claims_.judge(holder, applicant.message);
    if (answer == Claims::Answer::is_refused)
      refuse(newcomer.rank, "client.id = " + std::to_string(applicant.client) + " is taken by another client",
             FailureCode::id_taken);
    if (answer != Claims::Answer::takes_over) return Seat::none;
  }
  holder = newcomer;
  return Seat::fresh;
}

void Connections::refuse(Rank rank, const std::string& reason, FailureCode code) {
  refused_.warn("refused a client: " + reason);
  if (rules_.board != nullptr) rules_.board->dropped_frame();
  static_cast<void>(transport_.send(rank, encode_text(FrameType::refuse, run_id_, 0, reason, code)));
}

void Connections::drop_frame(const std::string& warning) {
  dropped_.warn(warning);
  if (rules_.board != nullptr) rules_.board->dropped_frame();
}

void Connections::send(ClientId client, const Frame& frame) {
  if (const auto rank = rank_of(client)) static_cast<void>(transport_.send(*rank, frame));
}

std::optional<Rank> Connections::rank_of(ClientId client) const {
  const auto found = seats_.find(client);
  return found == seats_.end() ? std::nullopt : std::optional(found->second.rank);
}

std::vector<ClientId> Connections::clients() const {
  std::vector<ClientId> all;
  all.reserve(seats_.size());
  for (const auto& entry : seats_) all.push_back(entry.first);
  return all;
}

std::vector<ClientId> Connections::clients_of(Rank rank) const {
  std::vector<ClientId> found;
  for (const auto& [client, holder] : seats_) {
    if (holder.rank == rank) found.push_back(client);
  }
  return found;
}

void Connections::wait_in_lobby(std::int64_t needed, const Lobby::IsHere& is_here) {
  const std::int64_t all = rules_.population;
  needed = needed > 0 ? std::min(needed, all) : all;
  const char* const key = "server.start_timeout_s";
  const auto now = Lobby::Clock::now();
  if (const auto late = lobby_.overdue(rules_.children, all, needed, is_here, options_.real(key), now))
    throw RunError(key + (" = " + options_.raw(key)) + " is over, and only " + *late);
  const auto line = lobby_.news(rules_.children, all, needed, is_here, now);
  // Sites of a private or secure run do not tell the server why they stay away.
  const bool are_silent = !rules_.children.are_aggregators &&
                          (privacy_plan(options_).is_private() || has_secure_aggregation(options_));
  if (line) log_info(*line + (are_silent ? "; if a site cannot join, gossamer check there says why" : ""));
}

}  // namespace gossamer
