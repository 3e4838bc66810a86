#include "engine/fleet/security.h"

#include "comms/security/curve_keys.h"
#include "core/error.h"

namespace gossamer {
namespace {

// Returns whether `text` is a key and not a file. Any path of 40 ordinary characters is also a valid key.
bool is_literal_key(const std::string& text) {
  std::error_code error;
  return is_curve_key(text) && !std::filesystem::exists(text, error);
}

std::string read_own_secret_key(const Options& options) {
  const std::string& file = options.text("security.key_file");
  if (is_literal_key(file))  // the message omits the secret, which would be logged
    throw ConfigError("security.key_file: expected the name of a file, not the key itself");
  if (!has_key_folder(options)) return read_secret_key(file);
  const std::int64_t client = options.integer("client.id");
  if (client < 0)
    throw ConfigError("security.key_file = " + file +
                      ": is a folder; name a file in it, or give a client its client.id");
  return read_secret_key(std::filesystem::path(file) / (std::to_string(client) + ".key"));
}

void require_setting(const Options& options, const char* key, const char* beside, const std::string& what) {
  if (options.text(key).empty())
    throw ConfigError(std::string(beside) + " = " + options.text(beside) + ": " + key + " is missing, " +
                      what);
}

}  // namespace

bool has_key_folder(const Options& options) {
  std::error_code error;
  return std::filesystem::is_directory(options.text("security.key_file"), error);
}

std::string public_key_of_server(const Options& options) {
  const std::string& given = options.text("security.server_key");
  // Read a name that ends in .pub as a file even if it is missing, so that a typo does not pass for a key.
  return is_literal_key(given) && !given.ends_with(".pub") ? given : read_public_key(given);
}

std::optional<ZmqServerKeys> server_keys(const Options& options) {
  for (const char* key : {"security.clients", "security.server_key"}) {
    if (!options.text(key).empty())
      require_setting(options, "security.key_file", key, "the file with the server's secret key");
  }
  if (options.text("security.key_file").empty()) return std::nullopt;
  require_setting(options, "security.clients", "security.key_file",
                  "the folder with the public keys of the clients that a server admits");
  return ZmqServerKeys{read_own_secret_key(options), options.text("security.clients"),
                       options.integer("data.clients")};
}

std::optional<ZmqClientKeys> client_keys(const Options& options) {
  if (options.text("security.key_file").empty() && options.text("security.server_key").empty())
    return std::nullopt;
  require_setting(options, "security.key_file", "security.server_key",
                  "the file with this client's secret key");
  require_setting(options, "security.server_key", "security.key_file", "the server's public key");
  return ZmqClientKeys{read_own_secret_key(options), public_key_of_server(options)};
}

TlsFiles tls_files(const Options& options) {
  return {options.text("security.ca_file"), options.text("security.certificate"),
          options.text("security.certificate_key")};
}

ZmqClientSettings client_settings(const Options& options, const ZmqLimits& limits) {
  return {.connect = options.text("server.connect"),
          .keys = client_keys(options),
          .limits = limits,
          .tls = tls_files(options)};
}

std::optional<ZmqServerKeys> peer_keys(const Options& options) {
  return options.text("security.clients").empty() ? std::nullopt : server_keys(options);
}

std::optional<ZmqClientKeys> keys_between_servers(const Options& options) {
  if (options.text("security.key_file").empty()) return std::nullopt;
  const std::string secret = read_own_secret_key(options);
  const bool same = options.text("security.server_key").empty();
  return ZmqClientKeys{secret, same ? curve_pair_of(secret).public_key : public_key_of_server(options)};
}

}  // namespace gossamer
