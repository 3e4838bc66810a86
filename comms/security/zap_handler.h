#pragma once

#include <zmq.hpp>

#include "comms/security/admitted_keys.h"
#include "comms/security/throttled_warning.h"
#include "comms/zmq_transport.h"

namespace gossamer {

// Decides who may connect to the CURVE servers of a context. libzmq asks for each handshake over an inproc
// address of the context (ZAP, RFC 27), and admits every key if nobody is bound there. So the handler is made
// before a socket binds and destroyed after it. One thread, that of the socket.
class ZapHandler {
 public:
  // Throws as AdmittedKeys does.
  ZapHandler(zmq::context_t& context, const ZmqServerKeys& keys);

  // Answers all who wait. Those that are admitted have their public key as the property "User-Id" of each
  // message.
  void answer();
  // Readable while somebody waits.
  zmq::socket_t& socket() noexcept { return socket_; }
  AdmittedKeys& keys() noexcept { return keys_; }
  // For the log: others decide how often.
  ThrottledWarning& refusals() noexcept { return refusals_; }

 private:
  AdmittedKeys keys_;
  ThrottledWarning refusals_;
  zmq::socket_t socket_;
};

}  // namespace gossamer
