#include "client/state/loop_state.h"

#include <algorithm>
#include <cstring>

#include "core/error.h"

namespace gossamer {
namespace {

// A loop's state is one vector: this mark, one byte with the padding's length, the loop's bytes, the padding.
constexpr std::string_view kLoopStateMark = "GOSSLOOP";
constexpr std::size_t kLoopStateHead = kLoopStateMark.size() + 1;

}  // namespace

std::string loop_state(const ClientState& state) {
  if (state.training.empty()) return {};
  const FloatBuffer& stored = state.training.front();
  const std::string_view bytes(reinterpret_cast<const char*>(stored.data()), stored.size() * sizeof(float));
  if (state.training.size() == 1 && bytes.size() >= kLoopStateHead && bytes.starts_with(kLoopStateMark)) {
    const std::size_t padding = static_cast<unsigned char>(bytes[kLoopStateMark.size()]);
    if (padding <= bytes.size() - kLoopStateHead)
      return std::string(bytes.substr(kLoopStateHead, bytes.size() - kLoopStateHead - padding));
  }
  throw RunError("the client's stored state belongs to Gossamer's own training loop; use another folder");
}

void set_loop_state(ClientState& state, std::string_view bytes) {
  state.training.clear();
  if (bytes.empty()) return;
  const std::size_t used = kLoopStateHead + bytes.size();
  FloatBuffer& stored = state.training.emplace_back((used + sizeof(float) - 1) / sizeof(float), 0.0F);
  char* next = std::ranges::copy(kLoopStateMark, reinterpret_cast<char*>(stored.data())).out;
  *next++ = static_cast<char>(stored.size() * sizeof(float) - used);
  std::memcpy(next, bytes.data(), bytes.size());
}

}  // namespace gossamer
