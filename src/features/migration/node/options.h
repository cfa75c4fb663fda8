// The options for a node's connections to other servers, by REPLICAOF and MIGRATE.
#pragma once

#include <cstdint>
#include <string>

#include "client/endpoint.h"
#include "config/options.h"

namespace metastore::migration {

struct OptionValues {
  std::string masteruser;
  std::string masterauth;
  int64_t repl_timeout_s = 0;
  std::string outbound_tls;
  std::string outbound_ca_cert_file;
  std::string outbound_cert_file;
  std::string outbound_key_file;
  std::string standby_target;
  bool standby_modules = false;
  int64_t standby_backlog_bytes = 0;
};

extern const server::OptionGroup kOptionGroup;

// An endpoint without an address.
inline client::Endpoint OutboundDefaults(const server::Settings& options) {
  const auto& own = options.Of<OptionValues>();
  client::Endpoint endpoint;
  endpoint.user = own.masteruser;
  endpoint.password = own.masterauth;
  endpoint.timeout_ms = own.repl_timeout_s * 1000;
  endpoint.uses_tls = own.outbound_tls == "auto" ? options.tls_cluster : own.outbound_tls == "yes";
  client::TlsOptions& tls = endpoint.tls;
  const bool has_own_ca = !own.outbound_ca_cert_file.empty();
  tls.ca_file = has_own_ca ? own.outbound_ca_cert_file : options.tls_ca_cert_file;
  tls.ca_directory = has_own_ca ? "" : options.tls_ca_cert_dir;
  const bool has_own_cert = !own.outbound_cert_file.empty();
  tls.certificate_file = has_own_cert ? own.outbound_cert_file : options.tls_cert_file;
  tls.key_file = has_own_cert ? own.outbound_key_file : options.tls_key_file;
  tls.key_password = options.tls_key_file_pass;
  return endpoint;
}

}  // namespace metastore::migration
