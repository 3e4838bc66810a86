#include "cli/site_model.h"

#include <unistd.h>

#include <algorithm>

#include "cli/model_files.h"
#include "cli/security.h"
#include "cli/zmq_limits.h"
#include "client/intervals.h"
#include "client/models/described_model.h"
#include "client/trainers/personal_layers.h"
#include "comms/codec.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"

namespace gossamer {
namespace {

bool sends_final_model(const Options& options) {
  const std::string& whom = options.text("model.send");
  return whom == "all" ||
         (whom == "sites" && (options.flag("data.own") || !options.text("model.personal").empty()));
}

std::filesystem::path default_site_file(const Options& options, ClientId client) {
  if (const std::string& out = options.text("run.out"); !out.empty()) {
    make_folder(out);
    return RunFolder(out).client_model(client);
  }
  const RunFolder folder(new_run_folder(options.text("run.name") + "-client-" + std::to_string(client)));
  return RunFolder::described(folder.model());
}

}  // namespace

ModelOutbox outbox_of_root(const Federation& federation, Transport& transport) {
  const Options& options = federation.options;
  std::optional<Frame> first_layers;
  if (!options.text("model.initial").empty() && !options.text("model.personal").empty()) {
    first_layers = encode_first_layers(
        options.digest(),
        SharedFloats::of(personal_part(*federation.initial->layout, federation.initial->values)));
  }
  const auto final_model = [&federation]() -> std::optional<Frame> {
    if (!sends_final_model(federation.options)) return std::nullopt;
    try {
      return encode_final_model(federation.options.digest(), federation.current_model());
    } catch (const RunError&) {
      return std::nullopt;  // a shard is lost, which the saving of the model reports
    }
  };
  return {transport, [first_layers] { return first_layers; }, final_model};
}

std::chrono::seconds time_for_final_models(const Federation& federation) {
  constexpr double kSlowLine = 125'000;  // bytes per second
  constexpr double kLongest = 600;
  if (!sends_final_model(federation.options)) return {};
  const double bytes = static_cast<double>(federation.options.integer("data.clients")) *
                       static_cast<double>(federation.initial->values.size() * sizeof(float));
  return std::chrono::seconds(static_cast<std::int64_t>(std::min(bytes / kSlowLine, kLongest)));
}

void check_model_out(const Options& options) {
  const std::filesystem::path out = options.text("model.out");
  if (out.empty()) return;
  const auto fault = [&](const std::string& why) {
    return ConfigError("model.out = " + out.string() + ": " + why);
  };
  if (out.extension() != ".safetensors") throw fault("expected a name that ends with .safetensors");
  if (options.integer("client.processes") > 1)
    throw fault("one file for several clients; give a folder in run.out instead");
  const std::filesystem::path folder = out.has_parent_path() ? out.parent_path() : ".";
  std::error_code ignored;
  if (std::filesystem::is_directory(out, ignored)) throw fault("that is a folder; expected a file");
  if (!std::filesystem::is_directory(folder, ignored) || ::access(folder.c_str(), W_OK) != 0)
    throw fault("expected a file in a folder that exists and can be written");
  if (std::filesystem::equivalent(std::filesystem::path(out).replace_extension(".pt"),
                                  options.text("model.file"), ignored))
    throw fault("the module beside it would replace model.file; give another name");
}

void keep_final_model(const Federation& federation, Model& model, const ModelInbox& inbox, ClientId client,
                      const std::optional<FloatBuffer>& personal) {
  const Options& options = federation.options;
  std::filesystem::path path = options.text("model.out");
  const bool is_asked_for = !path.empty();
  if (!inbox.final_model()) {
    if (is_asked_for)
      log_warning(
          "model.out = " + path.string() +
          " is not written: the server has sent no model; it does so at the end of a whole run, by its "
          "model.send");
    return;
  }
  if (options.text("model.send") == "none" && !is_asked_for) return;
  const auto received = decode_final_model(*inbox.final_model(), model.layout()->size());
  if (!received) throw RunError("the server's final model is invalid: " + received.fault().reason);
  if (client >= options.integer("data.clients")) {
    log_warning("the run was over before this client had a number, so it keeps no model; give client.id");
    return;
  }
  try {
    if (!is_asked_for) path = default_site_file(options, client);
    save_client_model(federation, model, received.value(), client, personal, path);
  } catch (const RunError& error) {
    if (is_asked_for) throw;
    log_warning(std::string("the final model is not kept: ") + error.what() +
                "; model.out names another file");
    return;
  }
  log_info("the final model is in " + path.string());
  announce_lacks(for_release(federation, describe_model(federation, client), std::nullopt), path);
  if (!options.text("model.personal").empty() && !personal)
    log_warning(path.string() +
                ": this client has not trained its layers of model.personal, or has lost them");
}

std::optional<std::vector<std::string>> ask_for_settings(const Options& options) {
  constexpr std::size_t kMostAnswers = 16;
  StopSignal stop;
  ZmqClientSettings connection;
  connection.connect = options.text("server.connect");
  connection.keys = client_keys(options);
  connection.limits.max_payload_bytes = kMaxTextBytes;
  const auto transport = make_zmq_client(connection);
  const auto timeout = std::chrono::ceil<std::chrono::seconds>(patience(options, "client.server_timeout_s"));
  const std::int64_t id = options.integer("client.id");
  // A hello without a model is refused, and a refusal begins with the settings.
  const Frame hello = encode_hello(0, id < 0 ? kUnassignedClient : id, Hello{}, first_attempt());
  const auto end = Transport::Clock::now() + timeout;
  Transport::Clock::time_point next_hello{};
  std::vector<std::string> settings;
  for (auto now = Transport::Clock::now(); now < end; now = Transport::Clock::now()) {
    if (stop.requested()) return std::nullopt;
    if (now >= next_hello) {
      static_cast<void>(transport->send(0, hello));
      next_hello = now + kRegistrationInterval;
    }
    const auto message = transport->receive(now + kPollInterval);
    if (!message || message.value().frame.header.type != FrameType::refuse) continue;
    if (!is_setting(message.value().frame) || settings.size() == kMostAnswers) return settings;
    settings.push_back(decode_text(message.value().frame).value_or(""));
  }
  throw RunError("no word from the server at " + transport->endpoint() + " for " +
                 std::to_string(timeout.count()) + " s; it was asked for data.classes");
}

}  // namespace gossamer
