#pragma once

#include <string>

namespace gossamer {

// plain_text() for keys, numbers and names of settings, which are copied from mail and web pages: characters
// without width are dropped, and typographic blanks become plain ones.
std::string pasted_text(std::string bytes);

}  // namespace gossamer
