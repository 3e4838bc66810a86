#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// Returns the entry of `known` with the least edit distance to `word`; empty if there is none.
std::string nearest_word(std::string_view word, const std::vector<std::string>& known);

// Returns the known setting (section.name) that the unknown `key` most likely means. The name counts before
// the section, and other frameworks' names are recognised: `learning_rate` means `client.lr`.
std::string nearest_key(std::string_view key, const std::vector<std::string>& known);

}  // namespace gossamer
