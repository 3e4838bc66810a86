#pragma once

#include <string>

namespace gossamer {

// A checksum of a TorchScript module's code, constants and attributes. The file's name and the values of
// parameters and statistics, which a server sends, do not count. Empty if the module cannot be loaded.
// `with_loss`: its method loss() counts too.
std::string module_checksum(const std::string& path, bool with_loss);

}  // namespace gossamer
