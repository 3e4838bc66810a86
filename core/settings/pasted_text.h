#pragma once

#include <string>

namespace gossamer {

// Like plain_text(), for keys, numbers and setting names pasted from mail or web pages: also drops zero-width
// characters, and turns typographic spaces into plain ones.
std::string pasted_text(std::string bytes);

}  // namespace gossamer
