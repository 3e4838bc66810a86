#pragma once

#include <boost/asio/steady_timer.hpp>
#include <boost/beast/core/bind_handler.hpp>
#include <boost/beast/websocket/stream.hpp>
#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>

#include "comms/web/tls_stream.h"

namespace gossamer {

namespace beast = boost::beast;
namespace http = beast::http;

// Beast calls these two at the end of a WebSocket. The tunnel closes its sockets itself.
inline void beast_close_socket(TlsStream& /*stream*/) {}
template <class Handler>
void async_teardown(beast::role_type /*role*/, TlsStream& stream, Handler&& handler) {
  asio::post(stream.get_executor(), beast::bind_front_handler(std::forward<Handler>(handler), NetError()));
}

// Forwards bytes both ways between a WebSocket and a connection on loopback. It lives as long as one of its
// operations is pending. Used by the relay's thread.
class Tunnel : public std::enable_shared_from_this<Tunnel> {
 public:
  Tunnel(Tcp::socket outer, Tcp::socket local);
  ~Tunnel();
  Tunnel(const Tunnel&) = delete;
  Tunnel& operator=(const Tunnel&) = delete;

  beast::websocket::stream<TlsStream, false>& web_socket() noexcept { return web_; }
  TlsStream& stream() noexcept { return web_.next_layer(); }
  Tcp::socket& local_socket() noexcept { return local_; }

  // Starts forwarding once both sides are connected. Cancels close_after().
  void start_forwarding();
  void close();
  // Closes the tunnel after `time`; before start_forwarding(), only its outer connection. Replaces an earlier
  // call.
  void close_after(std::chrono::seconds time);

  bool is_forwarding() const noexcept { return inward_ != nullptr; }
  std::uint64_t bytes_sent() const noexcept { return bytes_sent_; }

 private:
  using Buffer = std::array<char, std::size_t{1} << 18U>;

  void forward_inward();
  void forward_outward();
  void end_writing(Tcp::socket& socket);

  beast::websocket::stream<TlsStream, false> web_;
  Tcp::socket local_;
  asio::steady_timer timer_;
  std::unique_ptr<Buffer> inward_, outward_;
  std::uint64_t bytes_sent_ = 0;
  bool is_ending_ = false;
};

// Sets FD_CLOEXEC, without which Asio's descriptors would outlive an exec().
void close_on_exec(int descriptor);

}  // namespace gossamer
