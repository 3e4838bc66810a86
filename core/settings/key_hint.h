#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// The closest of `known` to `word` by edit distance; empty if there is none.
std::string nearest_word(std::string_view word, const std::vector<std::string>& known);

// Which of the known keys (section.name) is meant by one that is unknown. The last part counts first, also
// under the names that other frameworks have for it: `learning_rate` means `client.lr`.
std::string nearest_key(std::string_view key, const std::vector<std::string>& known);

}  // namespace gossamer
