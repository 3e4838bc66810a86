#pragma once

#include <string>

namespace gossamer {

// PEM files, for wss://.
struct TlsFiles {
  std::string ca_file{};  // the CAs that a client trusts; empty: the system's certificates
  std::string certificate{};
  std::string certificate_key{};
};

}  // namespace gossamer
