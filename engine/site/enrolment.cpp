// gossamer enrol, admit and revoke: a site makes its keys, and its server's operator gets one public line.
#include <zmq.h>

#include <algorithm>
#include <charconv>
#include <set>

#include "comms/security/curve_keys.h"
#include "comms/web/address.h"
#include "comms/zmq/zmq_socket.h"
#include "core/settings/ini.h"
#include "core/settings/pasted_text.h"
#include "core/text/text.h"
#include "engine/fleet/key_folder.h"
#include "engine/fleet/security.h"
#include "engine/site/commands.h"
#include "engine/site/hashes.h"
#include "privacy/secure_sum/key_files.h"
#include "server/driver/revoked_keys.h"

namespace gossamer {
namespace {

namespace fs = std::filesystem;

// A site's public keys. line() is site:ID:CURVE:SIGNING:CHECK, which no shell or e-mail would change.
struct Enrolment {
  ClientId client = 0;
  secure_sum::PublicKey curve{}, signing{};

  std::string line() const {
    const std::string keys = "site:" + std::to_string(client) + ':' + secure_sum::hex_of(curve) + ':' +
                             secure_sum::hex_of(signing) + ':';
    return keys + sha256_of(keys).substr(0, 8);
  }
};

std::optional<ClientId> site_number(const std::string& text) {
  ClientId client = -1;
  std::from_chars(text.data(), text.data() + text.size(), client);
  const bool is_number = client >= 0 && client < kMostKeyedClients && std::to_string(client) == text;
  return is_number ? std::optional(client) : std::nullopt;
}

Enrolment read_enrolment(const std::string& given) {
  std::string line = pasted_text(given);
  std::erase_if(line, [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; });
  std::string listed = line;
  std::ranges::replace(listed, ':', ',');
  std::vector<std::string> parts = split(listed);
  parts.resize(5);
  const Enrolment site{site_number(parts[1]).value_or(0),
                       secure_sum::key_of_hex(parts[2]).value_or(secure_sum::PublicKey{}),
                       secure_sum::key_of_hex(parts[3]).value_or(secure_sum::PublicKey{})};
  if (site.line() != line)
    throw ConfigError(
        "this is not a whole line of gossamer enrol; expected one like site:2:9f...:c4...:7a0b12de");
  return site;
}

// Writes the folder's roster, with `line` in place of this client's line.
void put_into_roster(const KeyFolder& folder, ClientId client, const std::string& line) {
  const fs::path file = roster_file(folder);
  const std::string before = fs::exists(file) ? pasted_text(read_text(file)) + '\n' : "";
  std::string text;
  for (std::size_t begin = 0, end = 0; begin < before.size(); begin = end) {
    end = before.find('\n', begin) + 1;
    const std::string old = before.substr(begin, end - begin);
    const std::size_t first = old.find_first_not_of(" \t");
    if (old != "\n" && site_number(old.substr(first, old.find_first_of(" \t", first) - first)) != client)
      text += old;
  }
  if (const auto roster = secure_sum::Roster::parse(text += line); !roster)
    throw FileError(file.string() + ": " + roster.fault().reason);
  write_atomically(file, text);
}

std::set<ClientId> admitted_sites(const KeyFolder& folder) {
  std::set<ClientId> sites;
  for (const auto& entry : fs::directory_iterator(folder.clients())) {
    const auto client = site_number(entry.path().stem().string());
    if (client && entry.path().extension() == ".pub") sites.insert(*client);
  }
  return sites;
}

void admit_site(const KeyFolder& folder, const Enrolment& site) {
  std::array<char, kCurveKeyCharacters + 1> key{};
  zmq_z85_encode(key.data(), site.curve.data(), site.curve.size());
  for (const ClientId other : admitted_sites(folder)) {
    if ((read_public_key(public_key_file(folder.clients(), other)) == key.data()) != (other == site.client))
      throw ConfigError("site " + std::to_string(other) + " is admitted with " +
                        (other == site.client ? "another" : "this") + " key; revoke it first");
  }
  put_into_roster(folder, site.client,
                  std::to_string(site.client) + ' ' + secure_sum::hex_of(site.signing) + '\n');
  write_atomically(public_key_file(folder.clients(), site.client), std::string(key.data()) + '\n');
  fs::remove(revoked_key_file(folder.clients(), site.client));
}

void list_sites(const KeyFolder& folder, const SiteCommand& command) {
  std::vector<std::string> numbers;
  const std::set<ClientId> sites = admitted_sites(folder);
  numbers.reserve(sites.size());
  for (const ClientId client : sites) numbers.push_back(std::to_string(client));
  command.print("admitted: " +
                (sites.empty() ? "nobody; give each site its number and " + folder.server_public().string()
                               : joined(numbers)));
  command.print("server:   --security.key_file " + folder.server_secret().string() + " --security.clients " +
                folder.clients().string());
  if (command.words.size() > 1)
    command.print("if the study has security.roster: give each site the new " + roster_file(folder).string() +
                  ", and start the server and all sites again");
}

Options with_settings_from_file(const Options& given, const fs::path& file) {
  Options all = given;
  for (const IniEntry& entry : fs::exists(file) ? read_ini(file.string()) : std::vector<IniEntry>()) {
    if (entry.key == "client.id" && given.given(entry.key) && given.raw(entry.key) != entry.value)
      throw ConfigError("client.id = " + given.raw(entry.key) + ": " + file.string() + " is site " +
                        entry.value + "'s; enrol another in a new folder");
    if (given.schema().find(entry.key) == nullptr || !given.given(entry.key)) all.set(entry.key, entry.value);
  }
  return all;
}

// Refuses to replace the site's copy of the server's key if the policy names that file, since the policy
// would then silently permit the new key.
void refuse_replacing_permitted_key(const Options& site, const fs::path& copy, const std::string& key) {
  const fs::path policy = site.text("site.policy");
  if (!fs::exists(policy) || !fs::exists(copy) || read_public_key(copy) == key) return;
  for (const std::string& entry : SitePolicy::of(site).servers.value_or(std::vector<std::string>())) {
    if (std::error_code ignored; fs::equivalent(policy.parent_path() / entry, copy, ignored))
      throw ConfigError("security.server_key: another key than " + copy.string() + ", which " +
                        policy.string() +
                        " permits; to permit this one, first write servers = " + ini_value(key) + " there");
  }
}

// Returns the site's settings with the folder's files. All paths are absolute, so that a service finds them.
std::string settings_of_site(Options site, const KeyFolder& folder, ClientId client) {
  const fs::path top = folder.server_public().parent_path();
  site.set("security.server_key", folder.server_public().string());
  site.set("security.key_file", folder.client_secret(client).string());
  const auto give = [&](const char* key, const fs::path& path) {
    if (!site.given(key)) site.set(key, path.string());
  };
  give("client.state_dir", top / "state");
  give("site.policy", top / "policy.ini");
  give("site.record", top / "record.jsonl");
  if (site.given("security.roster")) give("security.signing_key", signing_key_file(folder, client));
  std::string text;
  for (const OptionSpec& spec : site.schema().specs()) {
    if (!site.given(spec.key)) continue;
    const std::string& value = site.raw(spec.key);
    const bool is_path = spec.file_use != FileUse::none && !value.empty() && !secure_sum::key_of_hex(value);
    text += spec.key + " = " + ini_value(is_path ? fs::absolute(value).lexically_normal().string() : value) +
            '\n';
  }
  for (const auto& [key, value] : site.app()) text += key + " = " + ini_value(value) + '\n';
  return text;
}

}  // namespace

void enrol_command(const SiteCommand& command) {
  const fs::path top = command.words.front(), settings = top / "site.ini";
  const Options given = with_settings_from_file(command.options, settings);
  const ClientId client = given.integer("client.id");
  if (client < 0 || !given.given("server.connect") || !given.given("security.server_key"))
    throw ConfigError(
        "enrol: needs --client.id, --server.connect and --security.server_key, from the server's operator");
  if (const std::string& address = given.text("server.connect"); is_web_address(address)) {
    parse_web_address("server.connect", address);
  } else {
    parse_zmq_address("server.connect", address);
  }
  if (const std::string& file = given.text("security.server_key"); file.ends_with(".key"))
    throw ConfigError("security.server_key = " + file + ": that is a secret key; expected server.pub");
  const std::string server_key = public_key_of_server(given);
  const KeyFolder folder(top);
  refuse_replacing_permitted_key(given, folder.server_public(), server_key);
  const std::string policy = SitePolicy::initial_file_text(given);
  Enrolment site{client};
  site.signing = secure_sum::key_of_hex(make_site_key(folder, client).substr(std::to_string(client).size()))
                     .value_or(secure_sum::PublicKey{});
  zmq_z85_decode(site.curve.data(), folder.make_client_secret(client).public_key.c_str());
  write_atomically(folder.server_public(), server_key + '\n');
  write_atomically(settings, settings_of_site(given, folder, client));
  if (!fs::exists(top / "policy.ini")) write_atomically(top / "policy.ini", policy);
  command.print("# wrote " + settings.string() +
                "; send the next line, which is public, to the server's operator");
  command.print(site.line());
}

void admit_command(const SiteCommand& command) {
  std::vector<Enrolment> sites;
  for (const std::string& line : std::span(command.words).subspan(1)) sites.push_back(read_enrolment(line));
  const KeyFolder folder(command.words.front());
  if (!sites.empty() && !fs::exists(folder.server_public()))
    throw FileError(folder.server_public().string() +
                    " is missing; expected the folder with the server's keys");
  make_keys(folder, 0);
  for (const Enrolment& site : sites) admit_site(folder, site);
  list_sites(folder, command);
}

void revoke_command(const SiteCommand& command) {
  const KeyFolder folder(command.words.front());
  for (const std::string& word : std::span(command.words).subspan(1)) {
    const ClientId client = site_number(word).value_or(-1);
    if (!fs::exists(public_key_file(folder.clients(), client)))
      throw ConfigError(word + ": expected the number of a site with a key in " + folder.clients().string());
    fs::rename(public_key_file(folder.clients(), client), revoked_key_file(folder.clients(), client));
    put_into_roster(folder, client, "");
  }
  list_sites(folder, command);
}

}  // namespace gossamer
