#include "engine/changed_course.h"

#include <algorithm>
#include <cctype>
#include <ranges>
#include <set>
#include <string>

#include "client/state/numbered_states.h"
#include "client/state/saved_states.h"
#include "compression/replaced_residual.h"
#include "core/checkpoint.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/course.h"
#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"
#include "core/settings/stored_values.h"
#include "core/text/parsing.h"
#include "core/text/text.h"
#include "engine/defaults/defaults.h"
#include "engine/simulate.h"
#include "peers/changed_peers.h"
#include "pipeline/plan.h"
#include "server/keeper/changed_keys.h"

namespace gossamer {
namespace {

bool has_part(const std::vector<ChangedKey>& changed, CoursePart part) {
  return std::ranges::any_of(changed, [&](const ChangedKey& one) { return course_part_of(one.key) == part; });
}

// Returns `options` with the course of the checkpoint.
Options with_stored_course(Options options, const std::vector<IniEntry>& stored) {
  for (const OptionSpec& spec : options.schema().specs()) {
    if (!course_part_of(spec.key)) continue;
    options.unset(spec.key);
    const auto found = std::ranges::find(stored, spec.key, &IniEntry::key);
    if (found != stored.end()) options.set(spec.key, found->value);
  }
  return options;
}

// A value that only a rule has changed is not what the user wants. config.ini may be ahead of the checkpoint.
bool is_wanted(const Options& options, const ConfigFile& config, const ChangedKey& change) {
  const std::optional<CoursePart> part = course_part_of(change.key);
  const bool is_stretched = change.key == "client.lr_schedule.cosine.rounds" &&
                            options.integer("run.rounds") > parse_number<std::int64_t>(change.before);
  return part &&
         (is_stretched || is_given_anew(options, config, *part) || config.find(change.key) == change.now);
}

void check_changes(const RunSetup& setup, const RunFolder& folder, const std::vector<ChangedKey>& changed,
                   bool is_same_run) {
  const Options& options = setup.options;
  const ConfigFile config = stored_config(options).value_or(ConfigFile());
  std::vector<ChangedKey> unwanted = changed;
  std::erase_if(unwanted, [&](const ChangedKey& change) { return is_wanted(options, config, change); });
  if (!unwanted.empty() || !is_same_run) throw ConfigError(refusal_to_resume(options, folder, unwanted));
  const char* reason = why_course_is_fixed(options, setup.place);
  if (reason == nullptr && has_part(changed, CoursePart::compressor) &&
      (is_pipelined(options) || is_split_learning(options)))
    reason = "pipelines and split learning keep their compressor";
  if (reason != nullptr) throw ConfigError(refusal_to_resume(options, folder, changed, reason));
}

// Returns whether the section has a vector of a client or peer: `owner`, a number, and perhaps a name.
bool is_vector_of(std::string_view owner, std::string_view name) {
  return name.starts_with(owner) && name.size() > owner.size() &&
         std::isdigit(static_cast<unsigned char>(name[owner.size()])) != 0;
}

// Replaces the checkpoint by one that the run could have written with its new settings. Calls `record`
// once nothing can refuse the change; the next start completes a change that config.ini has.
void convert_checkpoint(const RunSetup& setup, const RunFolder& folder, Round round,
                        const CheckpointReader& checkpoint, Options before,
                        const std::vector<ChangedKey>& changed,
                        const std::function<std::int64_t(ClientId)>& examples_of_peers,
                        const std::function<void()>& record) {
  const Options& options = setup.options;
  const bool has_new_compressor = has_part(changed, CoursePart::compressor);
  CheckpointWriter writer;
  std::set<std::string> replaced{kSettingsSection};
  writer.add_text(kSettingsSection, identity_text(options));
  if (has_new_compressor) replaced.insert("method choice");

  const ParameterLayout& layout = *setup.initial->layout;
  StoredPeers peers;
  if (examples_of_peers && (has_new_compressor || has_part(changed, CoursePart::batch_size))) {
    peers = read_peer_states(checkpoint, before, layout);
    convert_peer_states(peers, round, before, options, layout, has_new_compressor, examples_of_peers);
  }
  for (const auto& [peer, state] : peers) save_peer_state(writer, peer, views_of(state));
  if (!peers.empty() && !is_gossip_run(before)) {
    writer.add_floats("model", peers.begin()->second.at(Kept::model));
    replaced.insert("model");
  }

  ClientStates states = client_states_in(folder, options);
  const bool converts_states = has_new_compressor && !examples_of_peers;
  if (converts_states) {
    before.set("server.shards", stored_value(options, "server.shards").value_or("1"));
    const ReplacedResidual replacing(before, layout);
    for (const ClientId client :
         load_all_states(before, layout, checkpoint, folder.checkpoint_dir(), round, states)) {
      ClientState& state = states.borrow(client);
      if (FloatBuffer residual = replacing.extract(std::exchange(state.compression, {})); !residual.empty())
        state.training[Kept::replaced_residual] = std::move(residual);
      states.release(client);
    }
    states.save(writer);
    replaced.insert({"clients", kVectorCountsSection});
  }

  // One section at a time, since the clients' states may not fit into memory.
  for (const std::string& name : checkpoint.names()) {
    if (replaced.contains(name) || (converts_states && is_vector_of("client ", name)) ||
        (!peers.empty() && is_vector_of("peer ", name)))
      continue;
    writer.add_stream(name, checkpoint.section(name).size(), [&, name](const CheckpointWriter::Sink& sink) {
      sink(checkpoint.section(name));
      checkpoint.forget(name);
    });
    checkpoint.forget(name);
  }
  // A checkpoint without its settings needs the old config.ini.
  if (checkpoint.has(kSettingsSection)) record();
  writer.commit(checkpoint_path(folder.checkpoint_dir(), round));
  if (!checkpoint.has(kSettingsSection)) record();
}

}  // namespace

void change_course(const RunSetup& setup, const RunFolder& folder,
                   const std::function<std::int64_t(ClientId)>& examples_of_peers) {
  const Options& options = setup.options;
  if (!options.flag("run.resume")) return;
  const std::optional<Round> round = latest_checkpoint(folder.checkpoint_dir());
  if (!round) return write_changes(folder.path(), {});
  const CheckpointReader checkpoint(checkpoint_path(folder.checkpoint_dir(), *round));
  std::vector<SettingChange> changes = read_changes(folder.path());
  // A damaged checkpoint takes the run back.
  std::erase_if(changes, [&](const SettingChange& change) { return change.after_round > *round; });
  const std::vector<IniEntry> stored = stored_identity(folder, &checkpoint);
  // The record is written first, so a kill may have left changes in it that have not taken effect.
  const auto is_void = [&](const SettingChange& change) {
    if (change.after_round != *round) return false;
    if (!course_part_of(change.setting)) return stored_value(options, change.setting) == change.before;
    const auto kept = std::ranges::find(stored, change.setting, &IniEntry::key);
    return kept == stored.end() || kept->value == change.before;
  };
  std::set<std::string> later;
  for (std::size_t i = changes.size(); i-- > 0;) {
    if (later.insert(changes[i].setting).second && is_void(changes[i]))
      changes.erase(changes.begin() + static_cast<std::ptrdiff_t>(i));
  }
  for (const char* key : {"run.rounds", "data.clients"}) {
    const std::string before = stored_value(options, key).value_or(options.raw(key));
    if (before != options.raw(key) && why_course_is_fixed(options, setup.place) == nullptr)
      changes.push_back({*round, key, before, options.raw(key)});
  }
  if (has_identity_of(options, checkpoint)) return write_changes(folder.path(), changes);
  const std::vector<ChangedKey> changed = keys_changed_since(options, stored);
  const Options before = with_stored_course(options, stored);
  check_changes(setup, folder, changed, has_identity_of(before, checkpoint));
  for (const auto& [key, now, earlier] : changed) changes.push_back({*round, key, earlier, now});
  convert_checkpoint(setup, folder, *round, checkpoint, before, changed, examples_of_peers, [&] {
    write_changes(folder.path(), changes);
    folder.write_config(options);
  });
}

void announce_changes(const RunFolder& folder, Round resumed) {
  const auto at_same_round = [](const auto& a, const auto& b) { return a.after_round == b.after_round; };
  const std::vector<SettingChange> changes = read_changes(folder.path());
  for (const auto together : changes | std::views::chunk_by(at_same_round)) {
    std::vector<std::string> named;
    for (const SettingChange& change : together)
      named.push_back(change.setting + " = " + change.value + " in place of " + change.before);
    const Round round = together.front().after_round;
    log_info((round == resumed ? "run.resume: from now on, "
                               : "run.resume: since round " + std::to_string(round + 1) + ", ") +
             joined(named));
  }
}

}  // namespace gossamer
