#include "comms/web/dialer.h"

#include <openssl/evp.h>

#include <algorithm>
#include <boost/asio/write.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/read.hpp>
#include <string>
#include <utility>
#include <vector>

#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr std::chrono::seconds kAddressTimeout{5}, kStepTimeout{20};

std::string encode_base64(const std::string& text) {
  std::vector<unsigned char> letters(text.size() / 3 * 4 + 5);
  const int length = EVP_EncodeBlock(letters.data(), reinterpret_cast<const unsigned char*>(text.data()),
                                     static_cast<int>(text.size()));
  return {letters.begin(), letters.begin() + length};
}

// Opens a WebSocket in asynchronous steps. Each step ends by starting the next one, or in fail().
class Dialer : public std::enable_shared_from_this<Dialer> {
 public:
  Dialer(Route& route, std::shared_ptr<Tunnel> tunnel, std::function<void(std::optional<LinkFailure>)> done)
      : route_(route),
        first_(route.proxy ? route.proxy->address : route.server),
        server_(route.server.authority()),
        tunnel_(std::move(tunnel)),
        done_(std::move(done)),
        resolver_(tunnel_->stream().get_executor()) {}

  void resolve() {
    const auto resolved = [this, self = shared_from_this()](NetError error,
                                                            const Tcp::resolver::results_type& all) {
      if (error && route_.proxy)
        return fail(LinkStep::proxy, "the proxy's name " + first_.host + " is unknown; check HTTPS_PROXY");
      if (error)
        return fail(LinkStep::name, "the name " + first_.host + " is unknown; check its spelling, and set " +
                                        "HTTPS_PROXY if this network has a proxy");
      addresses_.assign(all.begin(), all.end());
      connect(addresses_.size());
    };
    resolver_.async_resolve(first_.host, first_.port, Tcp::resolver::numeric_service, resolved);
  }

 private:
  void fail(LinkStep step, std::string reason, bool is_lasting = false) {
    done_(LinkFailure{step, std::move(reason), is_lasting});
  }

  void connect(std::size_t untried) {
    const auto connected = [this, self = shared_from_this(), untried](NetError error) {
      if (!error) return route_.proxy ? send_proxy_request() : start_tls();
      ++route_.first_address;
      if (untried > 1 && tunnel_->local_socket().is_open()) return connect(untried - 1);
      const std::string cause =
          error == asio::error::operation_aborted ? "no answer" : in_lower_case(error.message());
      if (route_.proxy)
        return fail(LinkStep::proxy,
                    "the proxy at " + first_.authority() + ": " + cause + "; check HTTPS_PROXY");
      fail(LinkStep::connection,
           server_ + ": " + cause + "; check that the server runs, the port, and the firewall");
    };
    NetError ignored;
    tunnel_->stream().socket().close(ignored);
    tunnel_->close_after(kAddressTimeout);
    tunnel_->stream().socket().async_connect(addresses_[route_.first_address % addresses_.size()], connected);
  }

  void send_proxy_request() {
    tunnel_->close_after(kStepTimeout);
    request_ = "CONNECT " + server_ + " HTTP/1.1\r\nHost: " + server_ + "\r\n";
    if (const std::string& credentials = route_.proxy->credentials; !credentials.empty())
      request_ += "Proxy-Authorization: Basic " + encode_base64(credentials) + "\r\n";
    request_ += "\r\n";
    answer_.skip(true);
    const TlsStream::Done answered = [self = shared_from_this()](NetError error, std::size_t) {
      self->read_proxy_answer(error);
    };
    asio::async_write(tunnel_->stream().socket(), asio::buffer(request_),
                      [this, answered](NetError, std::size_t) {
                        http::async_read_header(tunnel_->stream(), received_, answer_, answered);
                      });
  }

  bool lacks_basic_authentication() const {
    const auto [first, end] = answer_.get().equal_range(http::field::proxy_authenticate);
    return first != end && std::none_of(first, end, [](const auto& offer) {
             return in_lower_case(std::string(offer.value())).contains("basic");
           });
  }

  void read_proxy_answer(NetError error) {
    const std::string proxy = "the proxy at " + first_.authority();
    if (error) return fail(LinkStep::proxy, proxy + " does not answer like an HTTP proxy; check HTTPS_PROXY");
    const unsigned status = answer_.get().result_int();
    if (status / 100 == 2) return start_tls();
    if (status == 407 && lacks_basic_authentication())
      return fail(LinkStep::proxy,
                  proxy +
                      " does not offer Basic authentication; NTLM and Kerberos need a local proxy such as Px "
                      "or Cntlm",
                  true);
    // Some proxies answer a wrong password with 401.
    if (status == 407 || status == 401)
      return fail(
          LinkStep::proxy,
          proxy +
              (route_.proxy->credentials.empty() ? " needs a password" : " refuses the user or password") +
              "; set HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT, for Basic authentication",
          true);
    const std::string answer = proxy + " answers " + std::to_string(status) + " for " + server_;
    if (status / 100 == 4)
      return fail(LinkStep::proxy, answer + "; ask its operator to allow that host and port");
    fail(LinkStep::connection, answer + "; check the name and the port, and that the server runs");
  }

  void start_tls() {
    tunnel_->close_after(kStepTimeout);
    if (route_.server.scheme == "tcp") return done_(std::nullopt);
    if (!route_.tls) return upgrade_to_websocket();
    tunnel_->stream().start_tls(route_.tls, route_.server.name(),
                                [self = shared_from_this()](NetError error, std::size_t) {
                                  error ? self->fail_with_tls_error() : self->upgrade_to_websocket();
                                });
  }

  void fail_with_tls_error() {
    constexpr const char* kGiveCa =
        "; give the certificate of its CA, or of an inspecting proxy's, as security.ca_file";
    const std::string certificate = "the certificate of " + route_.server.host;
    switch (const auto verdict = tunnel_->stream().verify_result()) {
      case X509_V_OK:
        return fail(LinkStep::tls, server_ +
                                       " does not complete a TLS handshake; check the port, and whether "
                                       "the server listens on ws:// or tcp://");
      case X509_V_ERR_CERT_HAS_EXPIRED:
        return fail(LinkStep::tls, certificate + " has expired; ask its operator to renew it", true);
      case X509_V_ERR_CERT_NOT_YET_VALID:
        return fail(LinkStep::tls, certificate + " is not yet valid; check this machine's clock", true);
      case X509_V_ERR_HOSTNAME_MISMATCH:
      case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return fail(LinkStep::tls, certificate + " is for another name; use that name in the address", true);
      case X509_V_ERR_INVALID_PURPOSE:
        return fail(LinkStep::tls,
                    certificate + " is not for a TLS server; ask its operator for one with serverAuth", true);
      case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
      case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
        return fail(LinkStep::tls,
                    certificate + " is not from a known CA, or the server omits its chain" + kGiveCa, true);
      case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        return fail(LinkStep::tls, certificate + " is not from a known CA" + kGiveCa, true);
      default:
        return fail(
            LinkStep::tls,
            certificate + " is invalid (" + X509_verify_cert_error_string(verdict) + "); tell its operator",
            true);
    }
  }

  void upgrade_to_websocket() {
    const bool is_default = route_.server.port == (route_.tls ? "443" : "80");
    const std::string host = is_default ? server_.substr(0, server_.rfind(':')) : server_;
    tunnel_->web_socket().async_handshake(
        upgraded_, host, route_.server.target, [self = shared_from_this()](NetError error) {
          error ? self->fail_with_upgrade_error(error) : self->done_(std::nullopt);
        });
  }

  void fail_with_upgrade_error(NetError error) {
    if (error != beast::websocket::error::upgrade_declined)
      return fail(
          LinkStep::websocket,
          server_ + " does not open a WebSocket; check the port, and whether it expects wss:// or tcp://");
    const unsigned status = upgraded_.result_int();
    const std::string answer = "a web server at " + server_ + " answers " + std::to_string(status);
    fail(LinkStep::websocket,
         answer + (status / 100 == 5
                       ? "; check that the server behind it runs"
                       : "; check the path, and that the ingress passes on WebSocket's Upgrade"));
  }

  Route& route_;
  const WebAddress& first_;  // the proxy, or else the server
  std::string server_;
  std::shared_ptr<Tunnel> tunnel_;
  std::function<void(std::optional<LinkFailure>)> done_;
  Tcp::resolver resolver_;
  std::vector<Tcp::endpoint> addresses_;
  std::string request_;
  beast::flat_buffer received_;
  http::response_parser<http::empty_body> answer_;
  beast::websocket::response_type upgraded_;
};

}  // namespace

Route::Route(WebAddress address, const TlsFiles& files)
    : server(std::move(address)),
      proxy(proxy_for(server)),
      tls(server.scheme == "wss" ? client_tls(files) : nullptr) {}

void dial(Route& route, std::shared_ptr<Tunnel> tunnel,
          std::function<void(std::optional<LinkFailure>)> done) {
  std::make_shared<Dialer>(route, std::move(tunnel), std::move(done))->resolve();
}

}  // namespace gossamer
