// `metaStore status`: fetches /-/status.txt from a running node and prints it.
#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstring>

#include "base/text/encodings.h"
#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "cli/subcommands/table.h"
#include "client/socket.h"
#include "net/http_key.h"

namespace metastore::cli {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore status [URL | --port PORT] [connection options]\n"
    "\n"
    "Prints a running node's alarms, members, shards, latency, disk, caches and slow commands.\n"
    "URL names its HTTP port. The user needs the permission for INFO.\n"
    "Exit code 0: no alarm. 1: alarms. 2: no status was received.\n";

constexpr int kExitAlarms = 1;
constexpr int kExitNoStatus = 2;
constexpr size_t kMaxResponseBytes = 1 << 20;

Status Fetch(const client::Endpoint& node, std::string* response) {
  std::string request =
      fmt::format("GET {}.txt HTTP/1.0\r\nHost: {}\r\n", net::kStatusRoute, node.Name());
  if (!node.user.empty() || !node.password.empty()) {
    request += "Authorization: Basic " + EncodeBase64(node.user + ":" + node.password) + "\r\n";
  }
  client::Socket socket(node, nullptr);
  if (const Status connected = socket.Connect(); !connected.ok()) {
    return Status::IoError(connected.message() +
                           "; check that the node runs, that this is its HTTP port, and tls-http");
  }
  // The server ends its response by closing the connection, which Read reports as an error.
  Status status = socket.Write(request + "\r\n");
  while (status.ok() && response->size() < kMaxResponseBytes) {
    char buffer[4096];
    const Result<size_t> size = socket.Read(buffer, sizeof buffer);
    if (size.ok()) response->append(buffer, *size);
    status = size.status();
  }
  if (response->starts_with("HTTP/1.") && response->find("\r\n\r\n") != std::string::npos) {
    return Status::Ok();
  }
  return Status::IoError(fmt::format(
      "no HTTP response ({}); use the node's HTTP port, with https:// and a valid --cert if "
      "tls-http is on",
      status.ok() ? "too much other data" : status.message()));
}

Status PrintStatus(const client::Endpoint& node, bool* has_alarms) {
  std::string response;
  RETURN_IF_ERROR(Fetch(node, &response));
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
    return Status::IoError(fmt::format("{} answered {}: {}", node.Name(), code, why));
  }
  if (!has_header("Content-Length", std::to_string(body.size()) + "\r")) {
    return Status::IoError("the response from " + node.Name() + " is incomplete; try again");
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

int RunStatus(CommandLine* line) {
  std::string port;
  line->Add("--port PORT", Into(&port), "short for the URL 127.0.0.1:PORT").may_be_empty = true;
  ServerFlags server(line, client::Protocol::kHttp);
  line->AddOperand(&server.url);
  if (const auto exit_code = line->Parse()) return *exit_code;
  if (!port.empty() && !server.url.empty()) return line->Refuse("give either a URL or --port");
  if (!port.empty()) server.url = "127.0.0.1:" + port;
  const Result<client::Endpoint> node = server.ResolveOrLocal(/*accepts_expired=*/true);
  if (!node.ok()) return line->Refuse(node.status().message());
  std::signal(SIGPIPE, SIG_IGN);
  // One deadline covers name resolution, the connection, the handshake and the response.
  std::signal(SIGALRM, OnTimeout);
  ::alarm(static_cast<unsigned>(node->timeout_ms / 1000));
  bool has_alarms = false;
  const Status status = PrintStatus(*node, &has_alarms);
  ::alarm(0);
  if (!status.ok()) return line->Finish(status, kExitNoStatus);
  return has_alarms ? kExitAlarms : 0;
}

}  // namespace

const Subcommand kStatus = {"status", "shows the status of a running node", kUsage, RunStatus};

}  // namespace metastore::cli
