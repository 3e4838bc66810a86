#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace gossamer {

struct StatusResponse {
  std::string type;  // text/html, ...
  std::string body;
};

// Answers GET requests over HTTP on a thread of its own until it is destroyed. For one page and its like: few
// connections at a time, small requests, a deadline for each.
class StatusServer {
 public:
  // What a path has to show; not set if there is nothing under it. Called on the server's thread.
  using Answer = std::function<std::optional<StatusResponse>(std::string_view path)>;

  // `address`: HOST:PORT; port 0 is any free one. Throws ConfigError for one that is malformed, in use, or
  // beyond loopback without `insecure`: whoever reaches it reads the page.
  StatusServer(const std::string& address, bool insecure, Answer answer);
  ~StatusServer();
  StatusServer(const StatusServer&) = delete;
  StatusServer& operator=(const StatusServer&) = delete;

  std::string url() const;

 private:
  class State;
  std::unique_ptr<State> state_;
};

}  // namespace gossamer
