#pragma once

namespace torch::jit {
struct Graph;
}

namespace gossamer {

// Takes the arguments of aten::lstm, and falls back to it if they do not fit LstmStack.
inline constexpr const char* kScriptLstm = "gossamer::lstm";

// Puts it in place of each aten::lstm of an inlined graph, except for packed sequences. Returns whether there
// was one.
bool replace_lstms(torch::jit::Graph& graph);

}  // namespace gossamer
