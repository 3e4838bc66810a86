// The program's commands without models or data, as functions of gossamer.h.
#include <array>
#include <nlohmann/json.hpp>

#include "comms/security/curve_keys.h"
#include "core/error.h"
#include "core/settings/listing.h"
#include "core/text/plain_text.h"
#include "engine/c/calls.h"
#include "engine/fleet/key_folder.h"
#include "engine/settings/configuration.h"
#include "engine/settings/foreign_loop.h"
#include "engine/site/commands.h"
#include "privacy/accountants/account.h"

namespace gossamer {
namespace {

using Json = nlohmann::ordered_json;

// Sets *json to the text of make(). The text is thread-local per instantiation, so calls of different C
// functions do not overwrite each other's results.
template <class Make>
gossamer_status return_json(const char** json, Make make) noexcept {
  return catch_as_status([&] {
    thread_local std::string text;
    *not_null(json, "json") = nullptr;
    redirect_log_to_host();
    text = make().dump();
    *json = text.c_str();
  });
}

Json privacy_account_as_json(std::span<const char* const> settings) {
  std::map<std::string, std::string> flags;
  for (const char* const setting : settings) {
    const auto [name, value] = key_and_value_of(setting);
    flags[name] = value;
  }
  const AccountAnswer answer = account(flags);
  return {{"epsilon", answer.epsilon},  // infinity becomes null
          {"delta", answer.delta},
          {"noise_multiplier", answer.noise},
          {"steps", answer.steps},
          {"explanation", answer.explanation}};
}

Json make_keys_as_json(const std::string& path, std::int64_t clients) {
  if (path.empty() || !is_utf8(path))
    throw ConfigError("folder = \"" + path + "\": expected a path in UTF-8");
  if (clients < 1 || clients > kMostKeyedClients)
    throw ConfigError("clients = " + std::to_string(clients) + ": expected 1 to " +
                      std::to_string(kMostKeyedClients));
  const KeyFolder folder(path);
  Json keys;
  keys["made"] = make_keys(folder, clients).pairs;
  keys["roster"] = roster_file(folder).string();
  keys["server"] = {{"security.key_file", folder.server_secret().string()},
                    {"security.clients", folder.clients().string()}};
  for (ClientId client = 0; client < clients; ++client) {
    keys["signing_keys"].push_back(signing_key_file(folder, client).string());
    keys["clients"].push_back({{"client.id", client},
                               {"security.key_file", folder.client_secret(client).string()},
                               {"security.server_key", folder.server_public().string()}});
  }
  return keys;
}

Json list_with_loop_support() {
  constexpr std::array kUses{"honoured", "advice", "built_in",
                             "limited"};  // in the order of EffectInForeignLoop
  const auto schema = full_schema();
  Json all = Json::parse(list_as_json(*schema, all_methods()));
  for (Json& key : all["keys"]) {
    const auto use = effect_in_foreign_loop(*schema, *schema->find(key["key"].get<std::string>()));
    key["use"] = kUses.at(static_cast<std::size_t>(use.value_or(EffectInForeignLoop::built_in)));
  }
  all["version"] = GOSSAMER_VERSION;
  return all;
}

}  // namespace
}  // namespace gossamer

gossamer_status gossamer_command(const char* name, const char* const* words, size_t word_count,
                                 const char* const* settings, size_t count, const char** output) {
  using namespace gossamer;
  return catch_as_status([&] {
    thread_local std::string text;
    text.clear();
    *not_null(output, "output") = text.c_str();
    const auto print = [&](const std::string& line) { *output = text.append(line).append("\n").c_str(); };
    SiteCommand command{{}, parse_c_settings(settings, count), print};
    for (const char* const word : checked_span(words, word_count, "words"))
      command.words.emplace_back(not_null(word, "a word"));
    run_site_command(not_null(name, "name"), command, {});
  });
}

gossamer_status gossamer_account(const char* const* settings, size_t count, const char** json) {
  using namespace gossamer;
  return return_json(json,
                     [&] { return privacy_account_as_json(checked_span(settings, count, "settings")); });
}

gossamer_status gossamer_keygen(const char* folder, int64_t clients, const char** json) {
  using namespace gossamer;
  return return_json(json, [&] { return make_keys_as_json(not_null(folder, "folder"), clients); });
}

gossamer_status gossamer_list(const char** json) {
  return gossamer::return_json(json, [] { return gossamer::list_with_loop_support(); });
}
