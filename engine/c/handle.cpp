#include "engine/c/handle.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "core/error.h"
#include "core/logging.h"
#include "core/settings/strategy_rules.h"
#include "core/tensors/mask.h"
#include "engine/c/loop_update.h"
#include "engine/c/lots.h"
#include "engine/c/questions.h"

namespace gossamer {
namespace {

bool needs_answer(gossamer_task task) {
  return task == GOSSAMER_DECLARE || task == GOSSAMER_TRAIN || task == GOSSAMER_EVALUATE ||
         task >= GOSSAMER_PLAN;
}

CallError request_error(std::uint64_t id, const char* what) {
  return wrong_call_error("request " + std::to_string(id) + what);
}

void warn_of_f64_rounding(RunTensors tensors) {
  const auto first = std::ranges::find(tensors, TensorType::f64, &TensorSpec::type);
  if (first == tensors.end()) return;
  log_warning("tensor " + first->name +
              " is F64; the run computes in float32, which keeps 24 of the 53 bits");
}

}  // namespace

template <class Step>
auto LoopHandle::run_and_keep_fatal_error(Step step) {
  if (end_) std::rethrow_exception(end_);
  try {
    return step();
  } catch (const CallError&) {
    throw;
  } catch (...) {
    end_ = std::current_exception();
    throw;
  }
}

void LoopHandle::batch(Batching batching) {
  if (!role_->allows_several_requests()) throw wrong_call_error("only a simulation has batches");
  if (!role_->tensors().empty())
    throw wrong_call_error("the model is declared; call gossamer_batch() before");
  role_->batch(batching);
}

void LoopHandle::use_questions() {
  if (role_->allows_several_requests()) throw wrong_call_error("a simulation has no questions");
  if (shown_.id > 0) throw wrong_call_error("call gossamer_questions() before gossamer_next()");
  role_->use_questions();
}

const gossamer_request& LoopHandle::next(std::int32_t timeout_ms) {
  run_and_keep_fatal_error([&] {
    if (shown_.task == GOSSAMER_FINISHED) return;
    release_last_request();
    const std::chrono::milliseconds wait(timeout_ms < 0 ? 1000 : timeout_ms);
    LoopRequest request;
    do request = role_->next(LoopRole::Clock::now() + wait);
    while (timeout_ms < 0 && request.task == GOSSAMER_IDLE);
    fill_c_request(std::move(request));
  });
  return shown_;
}

void LoopHandle::release_last_request() {
  const auto last = held_.find(shown_.id);
  if (last == held_.end()) return;
  if (const gossamer_task task = last->second.request.task; needs_answer(task)) {
    if (task != GOSSAMER_DECLARE && role_->allows_several_requests()) return;
    if (!called_off(shown_.id))
      throw request_error(shown_.id, " is open; call gossamer_answer() or gossamer_fail()");
  }
  held_.erase(last);
}

void LoopHandle::fill_c_request(LoopRequest request) {
  if (request.task == GOSSAMER_RECORDED) zero_updates_.end_round();
  knows_run_ = knows_run_ || request.task == GOSSAMER_DECLARE;
  const bool shows_model = request.task == GOSSAMER_DECLARE || request.has_model();
  if (shows_model && views_.empty()) {
    views_ = views_with_extras_ = c_tensor_views(role_->tensors());
    std::erase_if(views_,
                  [](const auto& view) { return std::string_view(view.name).starts_with(kExtraPrefix); });
  }
  const std::vector<gossamer_tensor>& views = request.call != nullptr ? views_with_extras_ : views_;
  work_settings_ = std::move(request.settings);
  text_ = std::move(request.text);
  state_ = std::move(request.state);
  if (!request.folder.empty()) folder_ = std::move(request.folder);
  shown_ = {.id = shown_.id + 1,
            .task = request.task,
            .client = request.client,
            .round = request.round,
            .tensors = shows_model ? views.data() : nullptr,
            .tensor_count = shows_model ? views.size() : 0,
            .text = text_.c_str(),
            .learning_rate = request.learning_rate,
            .steps = request.steps,
            .seed = request.seed,
            .state = state_.data(),
            .state_size = state_.size(),
            .last_round = knows_run_ ? role_->options().integer("run.rounds") : 0,
            .folder = folder_.c_str(),
            .mask = request.mask ? request.mask->flags().data() : nullptr,
            .model_checksum = request.model_checksum,
            .batch = request.batch,
            .settings = work_settings_.data(),
            .settings_size = work_settings_.size(),
            .lots = nullptr};
  mask_ = request.mask;
  HeldRequest& held = held_[shown_.id] = {std::move(request)};
  if (!held.request.lots) return;
  held.lots = *held.request.lots;
  shown_.lots = &held.lots;
}

void LoopHandle::load(std::uint64_t id, LoopTensors tensors) {
  require_known_request(id);
  const auto found = held_.find(id);
  if (found == held_.end()) throw request_error(id, " is over, and has no model to load");
  const LoopRequest& request = found->second.request;
  if (!request.has_model())
    throw request_error(id, request.task == GOSSAMER_FINISHED
                                ? " has no model to load; a server sends it after a whole run, by its "
                                  "model.send"
                                : " has no model to load");
  // A cancelled request that only borrowed its model must not be loaded: the run may have freed that memory.
  if (is_stopped_ && !request.model.owner && !request.narrow.owner && called_off(id))
    throw request_error(id, " is cancelled, and has no model to load");
  load_model_of_request(role_->tensors(), request, tensors);
  found->second.is_loaded = true;
}

void LoopHandle::answer(std::uint64_t id, const gossamer_result* given) {
  HeldRequest& held = find_open_request(id);
  if (held.request.call != nullptr) throw request_error(id, " is a strategy's; call gossamer_decide()");
  const gossamer_result result = result_in_current_version(given);
  run_and_keep_fatal_error([&] {
    if ((is_stopped_ || role_->allows_several_requests()) && called_off(id)) return;
    if (held.request.task == GOSSAMER_DECLARE) {
      role_->declare(checked_span(result.tensors, result.tensor_count, "result.tensors"), result.examples);
      return warn_of_f64_rounding(role_->tensors());
    }
    if (!held.is_loaded && held.request.model_checksum == 0)
      throw request_error(id, ": its model was not loaded; call gossamer_load() first");
    const gossamer_lots& made = result.lots != nullptr ? *result.lots : held.lots;
    if (held.request.lots) {
      if (called_off(id)) return;  // the loop may have stopped early
      check_all_lots_done(*held.request.lots, made);
    }
    LoopAnswer answer = answer_from_result(*role_, held.request, result);
    if (const auto* update = std::get_if<Update>(&answer.content); update != nullptr && held.request.lots)
      check_noise_covers_update(made, role_->tensors(), update->values);
    // Do not warn of all-zero updates that may be right: EASGD's first, or any of FedProto, which sends only
    // extras.
    const bool may_be_zero =
        (held.request.round == 1 && strategy_has(role_->options(), "update")) || views_.empty();
    if (std::holds_alternative<Update>(answer.content) && !may_be_zero) {
      zero_updates_.add(held.request, answer.has_change);
      if (!role_->allows_several_requests()) zero_updates_.end_round();
    }
    role_->answer(held.request, std::move(answer));
  });
  held_.erase(id);
}

void LoopHandle::copy_vector(std::uint64_t id, std::int64_t index, std::span<float> values) {
  const LoopRequest& request = strategy_request(id);
  if (!request.has_model() || index < GOSSAMER_MODEL || std::cmp_greater_equal(index, request.call->updates))
    throw request_error(id, " has no vector of this index");
  if (values.size() != request.model.size())
    throw wrong_call_error("count = " + std::to_string(values.size()) + "; expected " +
                           std::to_string(request.model.size()));
  if (index == GOSSAMER_MODEL) {
    std::ranges::copy(request.model.values, values.begin());
  } else {
    request.call->read_update(static_cast<std::size_t>(index), values);
  }
}

void LoopHandle::decide(std::uint64_t id, const gossamer_decision& decision) {
  const LoopRequest& request = strategy_request(id);
  if (decision.size != sizeof decision)
    throw wrong_call_error("decision.size = " + std::to_string(decision.size) +
                           "; expected sizeof(gossamer_decision)");
  request.call->take(decision);
  role_->answer(request, {AcceptedDecision{}});
  held_.erase(id);
}

void LoopHandle::reply(std::uint64_t id, std::span<const std::byte> answer) {
  const LoopRequest& request = find_open_request(id).request;
  if (request.task != GOSSAMER_QUESTION) throw request_error(id, " is no question");
  if (answer.size() > kMostQuestionBytes)
    throw wrong_call_error("the answer has " + std::to_string(answer.size()) +
                           " bytes; expected at most 1 GiB");
  run_and_keep_fatal_error(
      [&] { role_->answer(request, {SharedBytes::of(ByteBuffer(answer.begin(), answer.end()))}); });
  held_.erase(id);
}

const LoopRequest& LoopHandle::strategy_request(std::uint64_t id) {
  const LoopRequest& request = find_open_request(id).request;
  if (request.call == nullptr) throw request_error(id, " is not a strategy's");
  return request;
}

void LoopHandle::fail(std::uint64_t id, const std::string& reason) {
  const LoopRequest& request = find_open_request(id).request;
  if (request.task == GOSSAMER_DECLARE) {
    end_ = std::make_exception_ptr(RunError("the loop has declared no model: " + reason));
  } else {
    run_and_keep_fatal_error([&] { role_->answer(request, {Fault{FaultKind::failed, reason}}); });
  }
  held_.erase(id);
}

void LoopHandle::skip(std::uint64_t id, LoopAnswer answer) {
  const LoopRequest& request = find_open_request(id).request;
  if (request.task == GOSSAMER_DECLARE || request.client < 0)
    throw request_error(id, ": only a client can skip its training or evaluation");
  if (auto& error = std::get<SkipAnswer>(answer.content).error; error && request.task == GOSSAMER_EVALUATE)
    log_warning(with_client_and_round(request.client, request.round, *std::exchange(error, {})) +
                "; it misses this evaluation");
  run_and_keep_fatal_error([&] { role_->answer(request, std::move(answer)); });
  held_.erase(id);
}

bool LoopHandle::called_off(std::uint64_t id) {
  const LoopRequest& request = find_open_request(id).request;
  if (request.task == GOSSAMER_DECLARE) return is_stopped_;
  return run_and_keep_fatal_error([&] { return role_->called_off(request); });
}

void LoopHandle::stop() {
  run_and_keep_fatal_error([&] {
    if (shown_.task != GOSSAMER_FINISHED && !std::exchange(is_stopped_, true)) role_->stop();
  });
}

const std::string& LoopHandle::next_client_state(ClientId& client) {
  if (!role_->allows_several_requests() || shown_.task != GOSSAMER_FINISHED)
    throw wrong_call_error("only a simulation has its clients' states, after GOSSAMER_FINISHED");
  const std::int64_t clients = role_->options().integer("data.clients");
  state_.clear();
  for (client = std::max<ClientId>(client, 0); client < clients; ++client) {
    state_ = role_->state_of_client(client);
    if (!state_.empty()) break;
  }
  return state_;
}

int LoopHandle::descriptor() const {
  if (const std::optional<int> descriptor = role_->descriptor()) return *descriptor;
  throw wrong_call_error("a client has no descriptor; wait with gossamer_next()");
}

const char* LoopHandle::setting(const std::string& key) {
  if (!knows_run_) throw wrong_call_error(key + ": the run's settings are known from GOSSAMER_DECLARE on");
  const Options& options = role_->options();
  if (key == "app.") {
    const nlohmann::json all = options.app();
    return settings_.insert(all.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace))
        .first->c_str();
  }
  if (key == "site.questions") {
    const auto names = role_->permitted_questions();
    const nlohmann::json all = names ? nlohmann::json(*names) : nlohmann::json();
    return settings_.insert(all.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace))
        .first->c_str();
  }
  if (const auto own = options.app().find(key); own != options.app().end())
    return settings_.insert(own->second).first->c_str();
  if (options.schema().find(key) == nullptr)
    throw CallError(GOSSAMER_ERROR_CONFIG,
                    key + ": unknown setting; the nearest known one is " + options.schema().nearest(key));
  return settings_.insert(options.raw(key)).first->c_str();
}

void LoopHandle::require_known_request(std::uint64_t id) const {
  if (end_) std::rethrow_exception(end_);
  if (id == 0 || id > shown_.id) throw request_error(id, ": expected an id from gossamer_next()");
}

LoopHandle::HeldRequest& LoopHandle::find_open_request(std::uint64_t id) {
  require_known_request(id);
  const auto found = held_.find(id);
  if (found == held_.end() || !needs_answer(found->second.request.task))
    throw request_error(id, " has its answer, or needs none");
  return found->second;
}

}  // namespace gossamer
