#include "cli/status_command.h"

#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <map>
#include <memory>

#include "base/check.h"
#include "base/status.h"
#include "machine/membership_change.h"
#include "net/http_key.h"

namespace metastore {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore status [URL | --port PORT] [--user NAME] [--password-file FILE]\n"
    "                        [--cacert FILE] [--cert FILE --key FILE]\n"
    "\n"
    "Prints a running node's alarms, members, latency, disk, caches and slow commands.\n"
    "URL names its HTTP port: http://127.0.0.1:12380 by default, https://... with tls-http.\n"
    "The user needs the permission for INFO. The password can also be set in REDISCLI_AUTH.\n"
    "Exit code 0: no alarm. 1: alarms. 2: no status was received.\n";

constexpr int kExitAlarms = 1;
constexpr int kExitNoStatus = 2;
constexpr unsigned kTimeoutS = 10;
constexpr size_t kMaxResponseBytes = 1 << 20;

struct Options {
  std::string url;
  std::string user;
  std::string password_file;
  std::string ca_file;
  std::string certificate_file;
  std::string key_file;
  // Parts of the URL.
  bool uses_tls = false;
  std::string authority;
  std::string host;
};

using BioPointer = std::unique_ptr<BIO, decltype(&BIO_free_all)>;

Status ParseUrl(Options* options) {
  std::string& url = options->url;
  if (url.find("://") == std::string::npos) {
    const bool has_tls_flags = !options->ca_file.empty() || !options->certificate_file.empty();
    url.insert(0, has_tls_flags ? "https://" : "http://");
  }
  options->uses_tls = !url.starts_with("http://");
  options->authority = net::SplitTarget(url).authority;
  uint16_t port = 0;
  if (replica::SplitUrl("http://" + options->authority, &options->host, &port)) return Status::Ok();
  return Status::InvalidArgument("the URL must be http://HOST:PORT or https://HOST:PORT");
}

Status ParseArguments(const std::vector<std::string>& args, Options* options) {
  std::string port;
  const std::map<std::string, std::string*> flags = {
      {"--port", &port},
      {"--user", &options->user},
      {"--password-file", &options->password_file},
      {"--cacert", &options->ca_file},
      {"--cert", &options->certificate_file},
      {"--key", &options->key_file},
  };
  for (size_t i = 0; i < args.size(); ++i) {
    if (flags.contains(args[i]) && i + 1 < args.size()) {
      *flags.at(args[i]) = args[i + 1];
      ++i;
    } else if (!args[i].starts_with('-') && options->url.empty()) {
      options->url = args[i];
    } else {
      return Status::InvalidArgument("bad option " + args[i] + "; see metaStore status --help");
    }
  }
  if (options->url.empty()) {
    options->url = "127.0.0.1:" + (port.empty() ? "12380" : port);
  } else if (!port.empty()) {
    return Status::InvalidArgument("give either a URL or --port");
  }
  return ParseUrl(options);
}

Status MakeRequest(const Options& options, std::string* request) {
  const char* from_environment = std::getenv("REDISCLI_AUTH");
  std::string password = from_environment != nullptr ? from_environment : "";
  if (!options.password_file.empty()) {
    std::ifstream file(options.password_file);
    if (!std::getline(file, password)) {
      return Status::IoError("--password-file " + options.password_file +
                             " is unreadable or empty");
    }
    if (password.ends_with('\r')) password.pop_back();
  }
  *request =
      fmt::format("GET {}.txt HTTP/1.0\r\nHost: {}\r\n", net::kStatusRoute, options.authority);
  if (!options.user.empty() || !password.empty()) {
    const std::string pair = options.user + ":" + password;
    std::vector<unsigned char> base64((pair.size() + 2) / 3 * 4 + 1);
    EVP_EncodeBlock(base64.data(), reinterpret_cast<const unsigned char*>(pair.data()),
                    static_cast<int>(pair.size()));
    request->append("Authorization: Basic ")
        .append(base64.begin(), base64.end() - 1)
        .append("\r\n");
  }
  request->append("\r\n");
  return Status::Ok();
}

Status OpenSslError(const std::string& what, std::string_view remedy) {
  const char* detail = "";
  const unsigned long error = ERR_peek_error_data(&detail, nullptr);
  const char* reason = ERR_reason_error_string(error);
  if (ERR_GET_LIB(error) == ERR_LIB_BIO && *detail != '\0') reason = detail;  // from the resolver
  if (ERR_SYSTEM_ERROR(error)) reason = std::strerror(ERR_GET_REASON(error));
  return Status::IoError(
      fmt::format("{}: {}; {}", what, reason != nullptr ? reason : "connection closed", remedy));
}

Status StartTls(const Options& options, BioPointer* connection) {
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> owner(SSL_CTX_new(TLS_client_method()),
                                                                &SSL_CTX_free);
  SSL_CTX* context = owner.get();
  CHECK(context != nullptr);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  if (options.ca_file.empty()) {
    SSL_CTX_set_default_verify_paths(context);
  } else if (SSL_CTX_load_verify_file(context, options.ca_file.c_str()) != 1) {
    return OpenSslError("cannot load " + options.ca_file, "check --cacert");
  }
  if (!options.certificate_file.empty() &&
      (SSL_CTX_use_certificate_chain_file(context, options.certificate_file.c_str()) != 1 ||
       SSL_CTX_use_PrivateKey_file(context, options.key_file.c_str(), SSL_FILETYPE_PEM) != 1)) {
    return OpenSslError("cannot load the client certificate", "check --cert and --key");
  }
  BIO* tls = BIO_new_ssl(context, /*client=*/1);
  CHECK(tls != nullptr);
  connection->reset(BIO_push(tls, connection->release()));
  SSL* ssl = nullptr;
  BIO_get_ssl(tls, &ssl);
  if (SSL_set1_host(ssl, options.host.c_str()) == 1 && BIO_do_handshake(tls) == 1) {
    return Status::Ok();
  }
  return OpenSslError("the TLS handshake with " + options.url + " failed",
                      "check tls-http, --cacert, and that the certificate names this host");
}

Status Fetch(const Options& options, std::string* response) {
  std::string request;
  RETURN_IF_ERROR(MakeRequest(options, &request));
  BioPointer connection(BIO_new_connect(options.authority.c_str()), &BIO_free_all);
  if (connection == nullptr || BIO_do_connect(connection.get()) != 1) {
    return OpenSslError("cannot connect to " + options.url,
                        "check that the node runs and that this is its HTTP port");
  }
  if (options.uses_tls) RETURN_IF_ERROR(StartTls(options, &connection));
  // A failed write shows as a missing response.
  BIO_write(connection.get(), request.data(), static_cast<int>(request.size()));
  char buffer[4096];
  size_t size = 0;
  while (response->size() < kMaxResponseBytes &&
         BIO_read_ex(connection.get(), buffer, sizeof buffer, &size) == 1) {
    response->append(buffer, size);
  }
  if (response->starts_with("HTTP/1.") && response->find("\r\n\r\n") != std::string::npos) {
    return Status::Ok();
  }
  return OpenSslError(
      "no HTTP response from " + options.url,
      "use the node's HTTP port, with https:// and a valid --cert if tls-http is on");
}

Status PrintStatus(const std::vector<std::string>& args, bool* has_alarms) {
  Options options;
  RETURN_IF_ERROR(ParseArguments(args, &options));
  std::string response;
  RETURN_IF_ERROR(Fetch(options, &response));
  const std::string head = response.substr(0, response.find("\r\n\r\n") + 4);
  const std::string body = response.substr(head.size());
  const std::string code = head.substr(std::strlen("HTTP/1.1 "), 3);
  const auto has_header = [&head](std::string_view name, const std::string& value) {
    return ::strcasestr(head.c_str(), fmt::format("\n{}: {}", name, value).c_str()) != nullptr;
  };
  if (!has_header(net::kAlarmsHeader, "")) {
    std::string why = "it is not a metaStore node with a status page";
    if (code == "401") why = "the password is missing or wrong; use --user and --password-file";
    if (code == "403" || code == "503") why = body.substr(0, body.find('\n'));
    return Status::IoError(fmt::format("{} answered {}: {}", options.url, code, why));
  }
  if (!has_header("Content-Length", std::to_string(body.size()) + "\r")) {
    return Status::IoError("the response from " + options.url + " is incomplete; try again");
  }
  *has_alarms = !has_header(net::kAlarmsHeader, "0");
  std::fputs(body.c_str(), stdout);
  return Status::Ok();
}

void OnTimeout(int /*signal*/) {
  constexpr std::string_view kMessage =
      "metaStore status: timed out; check that the node runs and its HTTP port is reachable\n";
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, kMessage.data(), kMessage.size());
  ::_exit(kExitNoStatus);
}

}  // namespace

int StatusMain(const std::vector<std::string>& args) {
  if (std::find(args.begin(), args.end(), "--help") != args.end()) {
    std::fputs(kUsage, stdout);
    return 0;
  }
  std::signal(SIGPIPE, SIG_IGN);
  // One deadline covers name resolution, the connection, the handshake and the response.
  std::signal(SIGALRM, OnTimeout);
  ::alarm(kTimeoutS);
  bool has_alarms = false;
  const Status status = PrintStatus(args, &has_alarms);
  ::alarm(0);
  if (status.ok()) return has_alarms ? kExitAlarms : 0;
  std::fprintf(stderr, "metaStore status: %s\n", status.message().c_str());
  return kExitNoStatus;
}

}  // namespace metastore
