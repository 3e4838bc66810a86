#include "client/participant.h"

#include <algorithm>
#include <limits>

#include "client/intervals.h"
#include "client/trainers/federated_model.h"
#include "datasets/checks/data_changes.h"
#include "models/machine_fault.h"

namespace gossamer {

HostedData hosted_data(const Options& options, const FederatedData& data) {
  return {[&](ClientId client) {
            // The share of a client that asks for a number is not known yet.
            const ClientId owner = options.flag("data.own") && client == kUnassignedClient ? 0 : client;
            return owner < data.clients() ? static_cast<double>(data.examples(owner)) : 0.0;
          },
          [&](ClientId client, Round round) { check_site_data(options, data, client, round); }};
}

Participant::Participant(const Options& options, const FederatedData& data)
    : Participant(options, data, make_federated_model(options, data.shape())) {}

Participant::Participant(const Options& options, const FederatedData& data, std::unique_ptr<Model> model)
    : client_(std::make_unique<Client>(options, data, std::move(model))),
      host_(options, client_->journey(), hosted_data(options, data)) {}

Result<Parcel> Participant::answer(const Parcel& models, std::function<bool()> called_off) {
  auto opened = host_.open(models);
  if (!opened) return opened.fault();
  const auto* const work = std::get_if<Assignment>(&opened.value());
  if (work == nullptr) return std::get<Parcel>(std::move(opened).value());
  return host_.close(*work, client_->replica().train(*work, std::move(called_off)));
}

std::string Participant::serve(Transport& transport, std::vector<ClientId> clients,
                               std::chrono::seconds patience, const std::function<bool()>& stop_requested,
                               const Reach& reach) {
  const bool asks_for_id = clients == std::vector{kUnassignedClient};
  ClientSession session(host_, transport,
                        {std::move(clients), patience, reach, settings_.takes_folders, settings_.attempt,
                         std::exchange(settings_.heard, {}), settings_.opened, settings_.waits});
  while (!session.end()) {
    if (stop_requested()) {
      session.stop("stopped by a signal");
      return "signal";
    }
    const auto work = session.next(Transport::Clock::now() + kPollInterval);
    if (asks_for_id && !session.is_out()) assigned_ = session.clients().front();
    if (!work) continue;
    const auto called_off = [&] { return session.called_off(*work); };
    try {
      if (!session.submit(*work, client_->replica().train(*work, called_off)) || !host_.on_request())
        continue;
      client_->replica().go_on(*work, called_off);
      session.request_model(work->client);
    } catch (const WorkCalledOff&) {
      continue;
    } catch (const std::exception& error) {
      if (machine_fault_line(error)) session.leave("its machine has failed, or lacks memory");
      throw;
    }
  }
  is_out_ = session.is_out();
  return *session.end();
}

void Participant::take_over(std::uint64_t attempt, std::vector<Message> messages) {
  settings_.attempt = attempt;
  settings_.heard = std::move(messages);
}

void Participant::go_on(const FrameHeader& model, std::function<bool()> called_off) {
  const Stopwatch::During training(&host_.stopwatch(), &TimeSpent::train_s);
  client_->go_on(model, host_.states().current(model.client), std::move(called_off));
}

std::optional<FloatBuffer> Participant::personal_layers(ClientId client) {
  const ParameterLayout& layout = *model().layout();
  if (std::ranges::none_of(layout.tensors(), &TensorSpec::personal)) return std::nullopt;
  const ClientState* const state = host_.states().after(client, std::numeric_limits<Round>::max() - 1);
  return state == nullptr ? std::nullopt : personal_part_in(state->training);
}

}  // namespace gossamer
