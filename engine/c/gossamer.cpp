// The functions of gossamer.h that open and use a handle.
#include "engine/c/gossamer.h"

#include "engine/c/handle.h"

struct gossamer_handle
    : gossamer::ProcessBound<gossamer::LoopHandle> {  // NOLINT(readability-identifier-naming)
  using ProcessBound::ProcessBound;
};

namespace gossamer {
namespace {

LoopHandle& checked_handle(gossamer_handle* handle) { return object_unless_forked(handle, "handle"); }

template <class MakeRole>
gossamer_status open_handle(MakeRole make_role, const char* const* settings, std::size_t count,
                            std::uint32_t flags, gossamer_handle** handle) noexcept {
  return catch_as_status([&] {
    *not_null(handle, "handle") = nullptr;
    if (flags > GOSSAMER_EVALUATES)
      throw wrong_call_error("flags = " + std::to_string(flags) + "; expected 0 or GOSSAMER_EVALUATES");
    auto role = make_role(parse_c_settings(settings, count), flags == GOSSAMER_EVALUATES);
    *handle = std::make_unique<gossamer_handle>(std::move(role)).release();
  });
}

}  // namespace
}  // namespace gossamer

using gossamer::catch_as_status;
using gossamer::checked_handle;
using gossamer::checked_span;
using gossamer::not_null;

int32_t gossamer_interface_version(void) {
  return GOSSAMER_INTERFACE_MAJOR * 1000 + GOSSAMER_INTERFACE_MINOR;
}

gossamer_status gossamer_join(const char* const* settings, size_t count, uint32_t flags,
                              gossamer_handle** handle) {
  return gossamer::open_handle(gossamer::make_client_role, settings, count, flags, handle);
}

gossamer_status gossamer_serve(const char* const* settings, size_t count, uint32_t flags,
                               gossamer_handle** handle) {
  return gossamer::open_handle(gossamer::make_server_role, settings, count, flags, handle);
}

gossamer_status gossamer_simulate(const char* const* settings, size_t count, uint32_t flags,
                                  const int64_t* examples, size_t clients, gossamer_handle** handle) {
  const auto make_role = [&](gossamer::Options given, bool evaluates) {
    const auto sizes = checked_span(examples, clients, "examples");
    return gossamer::make_simulation_role(std::move(given), evaluates, {sizes.begin(), sizes.end()});
  };
  return gossamer::open_handle(make_role, settings, count, flags, handle);
}

gossamer_status gossamer_next(gossamer_handle* handle, int32_t timeout_ms, const gossamer_request** request) {
  return catch_as_status([&] {
    *not_null(request, "request") = nullptr;
    *request = &checked_handle(handle).next(timeout_ms);
  });
}

gossamer_status gossamer_load(gossamer_handle* handle, uint64_t request, const gossamer_tensor* tensors,
                              size_t count) {
  return catch_as_status(
      [&] { checked_handle(handle).load(request, checked_span(tensors, count, "tensors")); });
}

gossamer_status gossamer_answer(gossamer_handle* handle, uint64_t request, const gossamer_result* result) {
  return catch_as_status([&] { checked_handle(handle).answer(request, not_null(result, "result")); });
}

gossamer_status gossamer_answer_all(gossamer_handle* handle, const uint64_t* requests,
                                    const gossamer_result* const* results, size_t count, size_t* answered) {
  return catch_as_status([&] {
    size_t& done = *not_null(answered, "answered") = 0;
    const auto ids = checked_span(requests, count, "requests");
    for (const gossamer_result* result : checked_span(results, count, "results")) {
      checked_handle(handle).answer(ids[done], not_null(result, "result"));
      ++done;
    }
  });
}

gossamer_status gossamer_fail(gossamer_handle* handle, uint64_t request, const char* reason) {
  return catch_as_status([&] { checked_handle(handle).fail(request, not_null(reason, "reason")); });
}

gossamer_status gossamer_skip(gossamer_handle* handle, uint64_t request, const char* error, const void* state,
                              size_t state_size) {
  return catch_as_status([&] {
    const auto bytes = checked_span(static_cast<const char*>(state), state_size, "state");
    gossamer::LoopAnswer answer{gossamer::SkipAnswer{}};
    if (error != nullptr) answer.content = gossamer::SkipAnswer{error};
    if (state != nullptr) answer.state.emplace(bytes.begin(), bytes.end());
    checked_handle(handle).skip(request, std::move(answer));
  });
}

gossamer_status gossamer_called_off(gossamer_handle* handle, uint64_t request, int32_t* called_off) {
  return catch_as_status([&] {
    *not_null(called_off, "called_off") = 0;
    *called_off = checked_handle(handle).called_off(request) ? 1 : 0;
  });
}

gossamer_status gossamer_setting(gossamer_handle* handle, const char* key, const char** value) {
  return catch_as_status([&] {
    *not_null(value, "value") = nullptr;
    *value = checked_handle(handle).setting(not_null(key, "key"));
  });
}

gossamer_status gossamer_batch(gossamer_handle* handle, size_t size, size_t open) {
  return catch_as_status([&] { checked_handle(handle).batch({size, open}); });
}

gossamer_status gossamer_strategy(gossamer_handle* handle, uint32_t parts, const gossamer_tensor* extras,
                                  size_t extra_count) {
  return catch_as_status(
      [&] { checked_handle(handle).use_strategy(parts, checked_span(extras, extra_count, "extras")); });
}

gossamer_status gossamer_vector(gossamer_handle* handle, uint64_t request, int64_t index, float* values,
                                size_t count) {
  return catch_as_status([&] {
    checked_handle(handle).copy_vector(request, index, {not_null(values, "values"), count});
  });
}

gossamer_status gossamer_decide(gossamer_handle* handle, uint64_t request,
                                const gossamer_decision* decision) {
  return catch_as_status([&] { checked_handle(handle).decide(request, *not_null(decision, "decision")); });
}

gossamer_status gossamer_questions(gossamer_handle* handle) {
  return catch_as_status([&] { checked_handle(handle).use_questions(); });
}

gossamer_status gossamer_reply(gossamer_handle* handle, uint64_t request, const void* answer, size_t size) {
  return catch_as_status([&] {
    checked_handle(handle).reply(request,
                                 checked_span(static_cast<const std::byte*>(answer), size, "answer"));
  });
}

gossamer_status gossamer_next_state(gossamer_handle* handle, int64_t* client, const void** state,
                                    size_t* size) {
  return catch_as_status([&] {
    const std::string& found = checked_handle(handle).next_client_state(*not_null(client, "client"));
    *not_null(state, "state") = found.data();
    *not_null(size, "size") = found.size();
  });
}

gossamer_status gossamer_descriptor(gossamer_handle* handle, int32_t* descriptor) {
  return catch_as_status([&] {
    *not_null(descriptor, "descriptor") = -1;
    *descriptor = checked_handle(handle).descriptor();
  });
}

gossamer_status gossamer_stop(gossamer_handle* handle) {
  return catch_as_status([&] { checked_handle(handle).stop(); });
}

void gossamer_close(gossamer_handle* handle) { gossamer::close_unless_forked(handle); }
