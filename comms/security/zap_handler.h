#pragma once

#include <zmq.hpp>

#include "comms/security/admitted_keys.h"
#include "comms/security/throttled_warning.h"
#include "comms/zmq/zmq_transport.h"

namespace gossamer {

// Decides who may connect to the CURVE servers of a context. libzmq asks for each handshake over an inproc
// address of the context (ZAP, RFC 27), and admits every key if nobody is bound there. So the handler is made
// before a socket binds and destroyed after it. One thread, that of the socket.
class ZapHandler {
 public:
  // Throws like the constructor of AdmittedKeys.
  ZapHandler(zmq::context_t& context, const ZmqServerKeys& keys);

  // Answers all waiting handshakes. An admitted peer's messages carry its public key as the property
  // "User-Id".
  void answer();
  // Returns the socket to poll, which is readable while a handshake waits.
  zmq::socket_t& socket() noexcept { return socket_; }
  AdmittedKeys& keys() noexcept { return keys_; }
  // Returns the throttled log of refusals, which strangers can cause at any rate.
  ThrottledWarning& refusals() noexcept { return refusals_; }

 private:
  AdmittedKeys keys_;
  ThrottledWarning refusals_;
  zmq::socket_t socket_;
};

}  // namespace gossamer
