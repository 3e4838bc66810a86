// gossamer_simulate(): runs simulate() with clients or peers whose work becomes the loop's requests.
#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/state/loop_state.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/metrics/site_report.h"
#include "core/notes/skip.h"
#include "engine/c/hosting_role.h"
#include "engine/c/loop_clients.h"
#include "engine/coordinators.h"
#include "engine/defaults/defaults.h"
#include "engine/simulate.h"
#include "engine/tensors/tensor_server.h"

namespace gossamer {
namespace {

class LoopPeers final : public VirtualPeers {
 public:
  LoopPeers(const RunSetup& setup, LoopWork& loop, ClientStates& states)
      : loop_(loop), states_(states), journey_(setup.options, setup.initial->layout) {}

  std::int64_t examples(ClientId client) const override { return loop_.examples(client); }

  void begin(const PeerProtocol::Train& work) override {
    Assignment assignment{.client = work.client, .round = work.round, .model = work.model};
    assignment.terms.model_round = work.model_round;
    const RequestQueue::Ticket ticket = loop_.ask(assignment, states_);
    // Release the model, since the peer changes it in place only if nobody shares it.
    if (!loop_.attack_needs_model()) assignment.model = {};
    begun_[work.client] = {std::move(assignment), ticket};
  }

  bool may_report_samples() const override { return loop_.may_report_samples(); }
  std::int64_t reported_samples(ClientId client) override {
    return loop_.reported_samples(begun_.at(client).second);
  }

  Result<PrivateUpdate> outcome(ClientId client) override {
    const auto [assignment, ticket] = std::move(begun_.extract(client).mapped());
    LoopAnswer answer = loop_.wait(ticket, assignment);
    loop_.attack(assignment, answer, states_);
    if (answer.state) {
      ClientState state;
      set_loop_state(state.training, *answer.state);
      states_.put(client, std::move(state));
    }
    Result<Update> update = take_update(answer);
    // The other peers wait for this one, so a skip becomes an update of zeros with the weight 0.
    if (!update && is_skip(update.fault())) update = zeros_for(update.fault(), journey_.layout().size());
    return journey_.privatize(assignment, std::move(update));
  }

 private:
  LoopWork& loop_;
  ClientStates& states_;
  Journey journey_;
  std::map<ClientId, std::pair<Assignment, RequestQueue::Ticket>> begun_;
};

void set_clients_from_examples(Options& options, const std::vector<std::int64_t>& examples) {
  if (examples.empty()) throw ConfigError("examples: there is no client; expected one number per client");
  const auto invalid = std::ranges::find_if(
      examples, [](std::int64_t count) { return count < 0 || count > SiteReport::kMostExamples; });
  if (invalid != examples.end())
    throw ConfigError("examples[" + std::to_string(invalid - examples.begin()) +
                      "] = " + std::to_string(*invalid) + ": expected 0 to 2^32 - 1");
  if (std::ranges::max(examples) == 0) throw ConfigError("examples: all are 0; some client needs examples");
  const std::string clients = std::to_string(examples.size());
  if (!adopt_fact(options, "data.clients", clients, "the clients of the simulation"))
    throw ConfigError("data.clients = " + options.raw("data.clients") + ": examples has the numbers of " +
                      clients + " clients; leave it out");
}

RunResult simulate_with_loop(RunSetup& setup, RequestQueue& queue, std::span<const std::int64_t> examples,
                             ClientStates& states) {
  if (setup.options.changed("server.status_listen"))
    log_warning("server.status_listen: not used, since only the gossamer program has that page");
  RunFolder folder = RunFolder::create(setup.options);
  queue.attach_run_folder(folder.path().string());
  LoopWork loop(setup.options, queue, examples);
  states = client_states_in(folder, setup.options);
  // Fail if no client has trained. A private run's server cannot tell that, since the noise changes the
  // model.
  const auto if_trained = [&](RunResult result) {
    if (loop.has_nobody_trained() && result.summary.epsilon && result.summary.stopped_by != "signal")
      throw RunError("no client has trained, so the model has only noise");
    return result;
  };
  if (are_peers(setup.options)) {
    LoopPeers peers(setup, loop, states);
    return if_trained(simulate(setup, std::move(folder), peers, &states));
  }
  LoopClients clients(setup, loop, std::move(states));
  RunResult result = simulate(setup, std::move(folder), clients, {.has_loop_states = true});
  states = std::move(clients.states());
  return if_trained(std::move(result));
}

}  // namespace

std::unique_ptr<LoopRole> make_simulation_role(Options given, bool evaluates,
                                               std::vector<std::int64_t> examples) {
  set_clients_from_examples(given, examples);
  HostedRun hosted;
  hosted.set_up = [](RunSetup& setup) { set_up_tensor_server(setup, RunsIn::simulation); };
  const auto states = std::make_shared<ClientStates>();
  const auto has_states = std::make_shared<bool>(true);
  hosted.state_of_client = [states, has_states](ClientId client) {
    if (!*has_states)
      throw CallError(GOSSAMER_ERROR_FILE, "the finished run has no checkpoint of its last round");
    return loop_state(states->copy_training(client));
  };
  hosted.run = [examples = std::move(examples), states, has_states](RunSetup& setup, RequestQueue& queue) {
    RunResult result = simulate_with_loop(setup, queue, examples, *states);
    *has_states = result.has_client_states;
    return std::optional(std::move(result));
  };
  hosted.allows_several = true;
  hosted.stop_calls_off = false;
  return make_hosting_role(std::move(given), evaluates, std::move(hosted));
}

}  // namespace gossamer
