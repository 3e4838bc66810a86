#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace gossamer {

struct StatusResponse {
  std::string type;  // the MIME type, such as text/html
  std::string body;
};

// Answers HTTP GET requests on a thread of its own until it is destroyed. It is meant for a status page, and
// so allows few connections at a time and small requests, each with a deadline.
class StatusServer {
 public:
  // Returns the response for a path, or nothing if the path is unknown. Called on the server's thread.
  using PathHandler = std::function<std::optional<StatusResponse>(std::string_view path)>;

  // Listens at HOST:PORT; port 0 is any free one. Throws ConfigError if the address is invalid, in use, or
  // beyond loopback without `insecure`, since anybody who reaches it can read the page.
  StatusServer(const std::string& address, bool insecure, PathHandler answer);
  ~StatusServer();
  StatusServer(const StatusServer&) = delete;
  StatusServer& operator=(const StatusServer&) = delete;

  std::string url() const;

 private:
  class State;
  std::unique_ptr<State> state_;
};

}  // namespace gossamer
