#include "comms/web/tls_stream.h"

#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <boost/asio/post.hpp>
#include <cstdlib>
#include <filesystem>

#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"

namespace gossamer {
namespace {

TlsContext make_tls_context(const SSL_METHOD* method) {
  TlsContext context(SSL_CTX_new(method), SSL_CTX_free);
  if (!context) throw TransportError("OpenSSL cannot be started");
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_read_ahead(context.get(), 1);
  SSL_CTX_set_default_read_buffer_len(context.get(), 1 << 16);
  // Supply no password, so that an encrypted key fails to load instead of prompting on the terminal.
  SSL_CTX_set_default_passwd_cb(context.get(), [](char*, int, int, void*) { return 0; });
  return context;
}

void require_tls_file_loaded(int result, const std::string& key, const std::string& file,
                             const char* expected) {
  ERR_clear_error();
  if (result == 1) return;
  static_cast<void>(InputFile(file));  // throws with the reason if the file cannot be read
  throw FileError(key + " = " + file + ": expected " + expected);
}

// Loads the system's CA certificates. A wheel's OpenSSL knows only the folder of its own distribution.
void load_system_certificates(SSL_CTX* context) {
  SSL_CTX_set_default_verify_paths(context);
  std::error_code ignored;
  if (std::getenv("SSL_CERT_FILE") != nullptr ||
      std::filesystem::exists(X509_get_default_cert_dir(), ignored))
    return;
  for (const char* file : {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
                           "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"}) {
    if (SSL_CTX_load_verify_locations(context, file, nullptr) == 1) break;
  }
  ERR_clear_error();
}

}  // namespace

TlsContext client_tls(const TlsFiles& files) {
  TlsContext context = make_tls_context(TLS_client_method());
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  // A trusted certificate need not be a root.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context.get()), X509_V_FLAG_PARTIAL_CHAIN);
  if (files.ca_file.empty()) {
    load_system_certificates(context.get());
  } else {
    require_tls_file_loaded(SSL_CTX_load_verify_locations(context.get(), files.ca_file.c_str(), nullptr),
                            "security.ca_file", files.ca_file,
                            "certificates in PEM; openssl x509 converts others");
  }
  return context;
}

TlsContext server_tls(const TlsFiles& files) {
  if (files.certificate.empty() || files.certificate_key.empty())
    throw ConfigError(
        "server.listen = wss://: needs security.certificate and security.certificate_key; behind an ingress "
        "that ends TLS, use ws://");
  TlsContext context = make_tls_context(TLS_server_method());
  require_tls_file_loaded(SSL_CTX_use_certificate_chain_file(context.get(), files.certificate.c_str()),
                          "security.certificate", files.certificate,
                          "the server's certificate and its chain, in PEM");
  SSL_CTX_use_PrivateKey_file(context.get(), files.certificate_key.c_str(), SSL_FILETYPE_PEM);
  require_tls_file_loaded(SSL_CTX_check_private_key(context.get()), "security.certificate_key",
                          files.certificate_key,
                          "the key of security.certificate, in PEM and without a password");
  if (X509_cmp_current_time(X509_get0_notAfter(SSL_CTX_get0_certificate(context.get()))) < 0)
    log_warning("security.certificate = " + files.certificate +
                ": has expired, so sites refuse it; a renewed file is read without a restart");
  return context;
}

ServerTls::ServerTls(TlsFiles files)
    : files_(std::move(files)), times_(read_file_times()), context_(server_tls(files_)) {}

const TlsContext& ServerTls::context() {
  if (const FileTimes now = read_file_times(); std::exchange(times_, now) != now) {
    try {
      context_ = server_tls(files_);
    } catch (const Error& error) {
      log_warning(std::string(error.what()) + "; the earlier certificate stays in use");
    }
  }
  return context_;
}

ServerTls::FileTimes ServerTls::read_file_times() const {
  std::error_code ignored;
  return {std::filesystem::last_write_time(files_.certificate, ignored),
          std::filesystem::last_write_time(files_.certificate_key, ignored)};
}

void TlsStream::start_tls(const TlsContext& context, const std::string& host, Done done) {
  ssl_.reset(SSL_new(context.get()));
  NetError error;
  socket_.non_blocking(true, error);
  bool is_ready = ssl_ && !error && SSL_set_fd(ssl_.get(), socket_.native_handle()) == 1;
  if (is_ready && !host.empty() &&
      X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl_.get()), host.c_str()) != 1) {
    SSL_set_hostflags(ssl_.get(), X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    is_ready = SSL_set1_host(ssl_.get(), host.c_str()) == 1 &&
               SSL_set_tlsext_host_name(ssl_.get(), host.c_str()) == 1;
  }
  if (!is_ready) socket_.close(error);
  retry_until_done(
      [this, call = host.empty() ? SSL_accept : SSL_connect](std::size_t&) { return call(ssl_.get()); },
      std::move(done));
}

void TlsStream::read(asio::mutable_buffer into, Done done) {
  if (!ssl_) return socket_.async_read_some(into, std::move(done));
  const auto records = [this, into](std::size_t& bytes) {
    for (std::size_t more = 0; bytes < into.size(); bytes += more) {
      const int result = SSL_read_ex(ssl_.get(), (into + bytes).data(), into.size() - bytes, &more);
      if (result != 1) return bytes > 0 ? 1 : result;
    }
    return 1;
  };
  retry_until_done(records, std::move(done));
}

void TlsStream::write(asio::const_buffer bytes, Done done) {
  if (!ssl_) return socket_.async_write_some(bytes, std::move(done));
  // Cork the socket: OpenSSL writes each record separately, and each packet would wake the receiver.
  const auto cork = [this](int is_on) {
    setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_CORK, &is_on, sizeof is_on);
  };
  const auto records = [this, bytes, cork](std::size_t& written) {
    cork(1);
    const int result = SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &written);
    cork(0);
    return result;
  };
  retry_until_done(records, std::move(done));
}

void TlsStream::retry_until_done(SslCall call, Done done) {
  ERR_clear_error();
  std::size_t bytes = 0;
  int status = SSL_ERROR_SYSCALL;
  // Do not call OpenSSL on a closed socket: its descriptor may belong to another file by now.
  if (socket_.is_open()) {
    const int result = call(bytes);
    status = result == 1 ? SSL_ERROR_NONE : SSL_get_error(ssl_.get(), result);
  }
  if (status == SSL_ERROR_WANT_READ || status == SSL_ERROR_WANT_WRITE) {
    return socket_.async_wait(
        status == SSL_ERROR_WANT_READ ? Tcp::socket::wait_read : Tcp::socket::wait_write,
        [this, call = std::move(call), done = std::move(done)](NetError) mutable {
          retry_until_done(std::move(call), std::move(done));
        });
  }
  const NetError error = status == SSL_ERROR_NONE ? NetError() : asio::error::connection_aborted;
  asio::post(socket_.get_executor(), [done = std::move(done), error, bytes] { done(error, bytes); });
}

}  // namespace gossamer
