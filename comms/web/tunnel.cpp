#include "comms/web/tunnel.h"

#include <fcntl.h>

#include <boost/asio/write.hpp>

namespace gossamer {
namespace {

// Shuts the socket down before closing it, since a fork of this process may have the descriptor too.
void shut_down_socket(Tcp::socket& socket) {
  NetError ignored;
  socket.shutdown(Tcp::socket::shutdown_both, ignored);
  socket.close(ignored);
}

}  // namespace

Tunnel::Tunnel(Tcp::socket outer, Tcp::socket local)
    : web_(std::move(outer)), local_(std::move(local)), timer_(local_.get_executor()) {
  web_.binary(true);
  web_.auto_fragment(false);
  web_.write_buffer_bytes(sizeof(Buffer));  // the buffer in which a client masks its frames
  web_.read_message_max(0);                 // messages are passed on in pieces
}

Tunnel::~Tunnel() { close(); }

void Tunnel::start_forwarding() {
  timer_.expires_at(asio::steady_timer::time_point::max());
  for (Tcp::socket* socket : {&stream().socket(), &local_}) {
    NetError ignored;
    socket->set_option(Tcp::no_delay(true), ignored);
    close_on_exec(socket->native_handle());
  }
  inward_ = std::make_unique_for_overwrite<Buffer>();
  outward_ = std::make_unique_for_overwrite<Buffer>();
  forward_inward();
  forward_outward();
}

void Tunnel::close() {
  shut_down_socket(stream().socket());
  shut_down_socket(local_);
}

void Tunnel::close_after(std::chrono::seconds time) {
  timer_.expires_after(time);
  timer_.async_wait([weak = weak_from_this()](NetError) {
    const auto self = weak.lock();
    if (!self || self->timer_.expiry() > asio::steady_timer::clock_type::now()) return;
    shut_down_socket(self->stream().socket());
    if (self->is_forwarding()) shut_down_socket(self->local_);
  });
}

// Both directions read on after a failed write: closing with unread bytes would destroy those in flight.
void Tunnel::forward_inward() {
  const TlsStream::Done pass_on = [this, self = shared_from_this()](NetError error, std::size_t bytes) {
    if (error) return end_writing(local_);
    asio::async_write(local_, asio::buffer(*inward_, bytes), [this, self](NetError failure, std::size_t) {
      if (failure) end_writing(local_);
      forward_inward();
    });
  };
  web_.async_read_some(asio::buffer(*inward_), pass_on);
}

void Tunnel::forward_outward() {
  const TlsStream::Done pass_on = [this, self = shared_from_this()](NetError error, std::size_t bytes) {
    if (error) return end_writing(stream().socket());
    bytes_sent_ += bytes;
    web_.async_write(asio::buffer(*outward_, bytes), [this, self](NetError failure, std::size_t) {
      if (failure) end_writing(stream().socket());
      forward_outward();
    });
  };
  local_.async_read_some(asio::buffer(*outward_), pass_on);
}

void Tunnel::end_writing(Tcp::socket& socket) {
  NetError ignored;
  socket.shutdown(Tcp::socket::shutdown_send, ignored);
  if (!std::exchange(is_ending_, true)) close_after(std::chrono::seconds(5));
}

void close_on_exec(int descriptor) { fcntl(descriptor, F_SETFD, FD_CLOEXEC); }

}  // namespace gossamer
