#include "client/state/client_states.h"

#include <cmath>
#include <functional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "client/state/numbered_states.h"

namespace gossamer {
namespace {

std::string vector_name(ClientId client, std::string_view name) {
  return "client " + std::to_string(client) + ' ' + std::string(name);
}

}  // namespace

std::uint64_t client_state_budget(const Options& options) {
  const double megabytes = options.real("run.client_state_mb");
  return megabytes > 0 ? static_cast<std::uint64_t>(std::llround(megabytes * 1e6)) : ClientStates::kNoLimit;
}

ClientState ClientStates::copy(ClientId client) {
  const auto found = entries_.find(client);
  if (found == entries_.end()) return {};
  Entry& entry = found->second;
  if (entry.place == Place::spilled) return spill_->read(client);
  if (entry.place == Place::resting) recent_.splice(recent_.end(), recent_, entry.recent);
  return entry.state;
}

TrainingState ClientStates::copy_training(ClientId client) const {
  const auto found = entries_.find(client);
  if (found == entries_.end()) return {};
  if (found->second.place != Place::spilled) return found->second.state.training;
  const bool has_only_residual = spill_->lengths(client).front().first == Kept::residual;
  return has_only_residual ? TrainingState() : spill_->read(client).training;
}

void ClientStates::put(ClientId client, ClientState state) {
  Entry& entry = entries_[client];
  take_out(client, entry);
  entry.state = std::move(state);
  rest(client, entry);
}

ClientState& ClientStates::borrow(ClientId client) {
  Entry& entry = entries_[client];
  if (entry.place == Place::spilled) entry.state = spill_->read(client);
  take_out(client, entry);
  entry.place = Place::borrowed;
  return entry.state;
}

void ClientStates::release(ClientId client) { rest(client, entries_.at(client)); }

// From wherever it is counted.
void ClientStates::take_out(ClientId client, Entry& entry) {
  if (entry.place == Place::resting) {
    recent_.erase(entry.recent);
    resident_ -= entry.bytes;
  }
  if (entry.place == Place::spilled) spill_->drop(client);
  entry.place = Place::empty;
}

void ClientStates::rest(ClientId client, Entry& entry) {
  entry.bytes = bytes_of(entry.state);
  entry.place = entry.bytes > 0 ? Place::resting : Place::empty;
  if (entry.place == Place::empty) return;
  entry.recent = recent_.insert(recent_.end(), client);
  resident_ += entry.bytes;
  keep_to_the_budget();
}

void ClientStates::keep_to_the_budget() {
  while (resident_ > budget_) {
    const ClientId client = recent_.front();
    Entry& entry = entries_.at(client);
    if (!spill_) spill_ = std::make_unique<StateSpill>(path_);
    spill_->put(client, entry.state);
    take_out(client, entry);
    entry.state = {};
    entry.place = Place::spilled;
  }
}

void ClientStates::save(CheckpointWriter& writer) const {
  std::vector<ClientId> ids;
  for (const auto& [client, entry] : entries_) {
    ids.push_back(client);
    const auto section = [&](Kept name) { return vector_name(client, kKeptNames[std::to_underlying(name)]); };
    entry.state.for_each_vector(
        [&](Kept name, const FloatBuffer& values) { writer.add_floats(section(name), values); });
    for (std::size_t i = 0; entry.place == Place::spilled && i < spill_->lengths(client).size(); ++i) {
      const auto [name, floats] = spill_->lengths(client)[i];
      writer.add_stream(section(name), floats * sizeof(float),
                        [this, client, i](const auto& sink) { spill_->stream(client, i, sink); });
    }
  }
  writer.add_text("clients", {reinterpret_cast<const char*>(ids.data()), ids.size() * sizeof(ClientId)});
}

void ClientStates::drop_file() {
  written_before_ = spilled_bytes();
  spill_.reset();
  std::erase_if(entries_, [](const auto& entry) { return entry.second.place == Place::spilled; });
}

void ClientStates::load(const CheckpointReader& reader, const Options& options,
                        const ParameterLayout& layout) {
  drop_file();
  entries_.clear();
  recent_.clear();
  resident_ = 0;
  if (reader.has(kVectorCountsSection))
    return read_numbered_states(reader, options, layout, std::bind_front(&ClientStates::put, this));
  for (const ClientId client : reader.array<ClientId>("clients")) {
    ClientState state;
    for (const auto [number, name] : std::views::enumerate(kKeptNames)) {
      if (const std::string section = vector_name(client, name); reader.has(section))
        state.vector(static_cast<Kept>(number)) = reader.read_floats(section);
    }
    put(client, std::move(state));
  }
}

}  // namespace gossamer
