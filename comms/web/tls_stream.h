#pragma once

#include <openssl/ssl.h>

#include <array>
#include <boost/asio/ip/tcp.hpp>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "comms/web/tls_files.h"

namespace gossamer {

namespace asio = boost::asio;
using Tcp = asio::ip::tcp;
using NetError = boost::system::error_code;
using TlsContext = std::shared_ptr<SSL_CTX>;

// Create TLS contexts. Both throw FileError, and ConfigError if a server's file is not named.
TlsContext client_tls(const TlsFiles& files);
TlsContext server_tls(const TlsFiles& files);

// A server's TLS context, reloaded whenever its files have changed.
class ServerTls {
 public:
  explicit ServerTls(TlsFiles files);
  const TlsContext& context();

 private:
  using FileTimes = std::array<std::filesystem::file_time_type, 2>;
  FileTimes read_file_times() const;

  TlsFiles files_;
  FileTimes times_;
  TlsContext context_;
};

// A TCP connection with optional TLS, as a stream for Beast. Unlike Asio's, it is one type for both, which
// halves the compile time, and it moves many records at once, which gives a tenth more bytes per second.
class TlsStream {
 public:
  using executor_type = Tcp::socket::executor_type;  // NOLINT(readability-identifier-naming)
  using Done = std::function<void(NetError, std::size_t)>;

  explicit TlsStream(Tcp::socket socket) : socket_(std::move(socket)) {}

  executor_type get_executor() noexcept { return socket_.get_executor(); }
  Tcp::socket& socket() noexcept { return socket_; }

  // Starts the TLS handshake. `host` is the name that a client expects in the certificate; empty at a server.
  void start_tls(const TlsContext& context, const std::string& host, Done done);
  // Returns X509_V_OK, or why the certificate was refused. Call after a client's start_tls().
  long verify_result() const { return SSL_get_verify_result(ssl_.get()); }  // NOLINT(google-runtime-int)

  template <class Buffers, class Handler>
  void async_read_some(const Buffers& buffers, Handler&& handler) {
    read(first_buffer<asio::mutable_buffer>(buffers), copyable_handler(std::forward<Handler>(handler)));
  }

  template <class Buffers, class Handler>
  void async_write_some(const Buffers& buffers, Handler&& handler) {
    auto bytes = first_buffer<asio::const_buffer>(buffers);
    // Gather short buffers, so that a WebSocket frame's header is not sent alone.
    if (bytes.size() < gathered_.size())
      bytes = asio::buffer(gathered_, asio::buffer_copy(asio::buffer(gathered_), buffers));
    write(bytes, copyable_handler(std::forward<Handler>(handler)));
  }

 private:
  // An OpenSSL call, which returns 1 on success and adds the bytes that it moved to its argument.
  using SslCall = std::function<int(std::size_t&)>;

  template <class Buffer, class Buffers>
  static Buffer first_buffer(const Buffers& buffers) {
    for (auto at = asio::buffer_sequence_begin(buffers); at != asio::buffer_sequence_end(buffers); ++at) {
      if (const Buffer buffer(*at); buffer.size() > 0) return buffer;
    }
    return {};
  }

  template <class Handler>
  static Done copyable_handler(Handler&& handler) {
    return [held = std::make_shared<std::decay_t<Handler>>(std::forward<Handler>(handler))](
               NetError error, std::size_t bytes) { (*held)(error, bytes); };
  }

  void read(asio::mutable_buffer into, Done done);
  void write(asio::const_buffer bytes, Done done);
  void retry_until_done(SslCall call, Done done);

  Tcp::socket socket_;
  std::unique_ptr<SSL, decltype(&SSL_free)> ssl_{nullptr, SSL_free};
  std::array<char, 4096> gathered_{};
};

}  // namespace gossamer
