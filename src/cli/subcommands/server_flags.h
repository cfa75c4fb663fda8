// ServerFlags: the flags with which every subcommand names a server and its credentials.
#pragma once

#include <string>

#include "cli/subcommands/command_line.h"
#include "client/endpoint.h"

namespace metastore::cli {

class ServerFlags {
 public:
  // Adds the flags to *line as a group of their own. With a `side` such as "source", they are
  // --source-url, --source-user and so on.
  explicit ServerFlags(CommandLine* line, client::Protocol protocol = client::Protocol::kResp,
                       const std::string& side = "");
  ServerFlags(const ServerFlags&) = delete;
  ServerFlags& operator=(const ServerFlags&) = delete;

  // After CommandLine::Parse. Resolve also reads the password file and REDISCLI_AUTH.
  bool IsGiven() const { return is_given_; }
  Result<client::Endpoint> Resolve() const;
  // Without any flag it names this machine's node, with the TLS files and the password that the
  // variables or the configuration file give that node.
  Result<client::Endpoint> ResolveOrLocal(bool accepts_expired = false) const;

  std::string url;  // public, so that an operand can set it too

 private:
  CommandLine* const line_;
  const client::Protocol protocol_;
  const std::string prefix_;
  bool is_given_ = false;
  std::string user_;
  std::string password_file_;
  std::string timeout_;
  client::TlsOptions tls_;
};

// By the rules of METASTORE_REQUIREPASS_FILE, but the file may be a pipe.
Status ReadPassword(const std::string& path, std::string* password);

TakeValue IntoPeerUrl(std::string* url);

}  // namespace metastore::cli
