#include "tests/engine/simulated_loop.h"

#include <deque>
#include <fstream>
#include <memory>
#include <random>

namespace gossamer::testing {
namespace {

constexpr std::array<std::int64_t, 2> kLoopShape{15, 20};

gossamer_tensor tensor_of(Weights& weights) {
  return {"w", GOSSAMER_F32, GOSSAMER_PARAMETER, kLoopShape.size(), kLoopShape.data(), weights.data()};
}

std::vector<const char*> texts_of(const Settings& settings) {
  std::vector<const char*> texts;
  texts.reserve(settings.size());
  for (const std::string& setting : settings) texts.push_back(setting.c_str());
  return texts;
}

gossamer_result result_with(const gossamer_tensor& tensor) {
  gossamer_result result{};
  result.size = sizeof result;
  result.tensors = &tensor;
  result.tensor_count = 1;
  return result;
}

}  // namespace

gossamer_status TestLoop::simulate(const Settings& settings) {
  gossamer_handle* handle = nullptr;
  const gossamer_status opened = gossamer_simulate(texts_of(settings).data(), settings.size(), flags,
                                                   examples.data(), examples.size(), &handle);
  return run(opened, handle);
}

gossamer_status TestLoop::serve(const Settings& settings) {
  gossamer_handle* handle = nullptr;
  const gossamer_status opened = gossamer_serve(texts_of(settings).data(), settings.size(), flags, &handle);
  return run(opened, handle);
}

gossamer_status TestLoop::join(const Settings& settings, std::int64_t client) {
  gossamer_handle* handle = nullptr;
  const gossamer_status opened = gossamer_join(texts_of(settings).data(), settings.size(), flags, &handle);
  return run(opened, handle, examples.at(static_cast<std::size_t>(client)));
}

void TestLoop::step(const Asked& asked, Weights& weights) {
  std::mt19937_64 draws(asked.seed);
  for (std::size_t i = 0; i < weights.size(); ++i) {
    const auto target = static_cast<float>((i + static_cast<std::size_t>(asked.client)) % 5);
    weights[i] += 0.25F * (target - weights[i]) + static_cast<float>(draws() % 100) / 1000 +
                  static_cast<float>(asked.state.size()) / 100;
  }
}

nlohmann::json TestLoop::summary() const {
  return nlohmann::json::parse(std::ifstream(folder / "summary.json"));
}

gossamer_status TestLoop::run(gossamer_status opened, gossamer_handle* handle, std::int64_t own_examples) {
  const std::unique_ptr<gossamer_handle, decltype(&gossamer_close)> closer(handle, gossamer_close);
  std::deque<Asked> open;
  bool hangs = false;
  gossamer_status status = opened;
  while (status == GOSSAMER_OK) {
    if (open.empty() || order == Order::newest) {
      const gossamer_request* request = nullptr;
      status = gossamer_next(handle, open.empty() ? -1 : 0, &request);
      if (status == GOSSAMER_OK) status = take(handle, *request, own_examples);
      if (status != GOSSAMER_OK || request->task == GOSSAMER_FINISHED) break;
      if (!hangs && (request->task == GOSSAMER_TRAIN || request->task == GOSSAMER_EVALUATE)) {
        const auto* const state = static_cast<const char*>(request->state);
        open.push_back({request->id, request->task, request->client, request->round, request->seed,
                        std::string(state, state + request->state_size)});
      }
      if (request->task != GOSSAMER_IDLE) continue;
    }
    const Asked asked = std::move(open.back());
    open.pop_back();
    const Reaction reaction = react(asked);
    if (reaction == Reaction::close) break;
    hangs = reaction == Reaction::stop_and_hang;
    if (hangs || reaction == Reaction::stop) status = gossamer_stop(handle);
    if (hangs) open.clear();
    if (hangs || status != GOSSAMER_OK) continue;
    status = reaction == Reaction::fail ? gossamer_fail(handle, asked.id, "no data") : answer(handle, asked);
  }
  if (status != GOSSAMER_OK) ended_by = gossamer_last_error();
  return status;
}

gossamer_status TestLoop::take(gossamer_handle* handle, const gossamer_request& request,
                               std::int64_t own_examples) {
  const gossamer_tensor tensor = tensor_of(model);
  folder = request.folder;
  if (request.task == GOSSAMER_LISTENING) listening(request.text);
  if (request.task == GOSSAMER_RECORDED) records.push_back(nlohmann::json::parse(request.text));
  if (request.task == GOSSAMER_FINISHED) {
    ended_by = request.text;
    if (request.tensor_count > 0) return gossamer_load(handle, request.id, &tensor, 1);
  }
  if (request.task != GOSSAMER_DECLARE) return GOSSAMER_OK;
  gossamer_result result = result_with(tensor);
  result.examples = own_examples;
  return gossamer_answer(handle, request.id, &result);
}

gossamer_status TestLoop::answer(gossamer_handle* handle, const Asked& asked) {
  Weights weights{};
  const gossamer_tensor tensor = tensor_of(weights);
  if (const gossamer_status status = gossamer_load(handle, asked.id, &tensor, 1)) return status;
  gossamer_result result = result_with(tensor);
  result.loss = 1;
  const std::string state = asked.state + std::to_string(asked.round) + ' ';
  const gossamer_metric metric{"client", static_cast<double>(asked.client), 1};
  if (asked.task == GOSSAMER_EVALUATE) {
    result.examples = 10;
    result.accuracy = asked.client < 0 ? 0.5 : static_cast<double>(asked.client) / 10;
  } else {
    step(asked, weights);
    result.metrics = &metric;
    result.metric_count = sends_metrics ? 1 : 0;
    result.state = keeps_state ? state.data() : nullptr;
    result.state_size = keeps_state ? state.size() : 0;
  }
  answered.push_back(asked);
  return gossamer_answer(handle, asked.id, &result);
}

}  // namespace gossamer::testing
