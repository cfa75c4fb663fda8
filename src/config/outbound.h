// How the options configure a node's connections to other servers, for REPLICAOF and MIGRATE.
#pragma once

#include "client/endpoint.h"
#include "config/settings.h"

namespace metastore::server {

// An endpoint without an address.
inline client::Endpoint OutboundDefaults(const Settings& options) {
  client::Endpoint endpoint;
  endpoint.user = options.masteruser;
  endpoint.password = options.masterauth;
  endpoint.timeout_ms = options.repl_timeout_s * 1000;
  endpoint.uses_tls =
      options.outbound_tls == "auto" ? options.tls_cluster : options.outbound_tls == "yes";
  client::TlsOptions& tls = endpoint.tls;
  const bool has_own_ca = !options.outbound_ca_cert_file.empty();
  tls.ca_file = has_own_ca ? options.outbound_ca_cert_file : options.tls_ca_cert_file;
  tls.ca_directory = has_own_ca ? "" : options.tls_ca_cert_dir;
  const bool has_own_cert = !options.outbound_cert_file.empty();
  tls.certificate_file = has_own_cert ? options.outbound_cert_file : options.tls_cert_file;
  tls.key_file = has_own_cert ? options.outbound_key_file : options.tls_key_file;
  tls.key_password = options.tls_key_file_pass;
  return endpoint;
}

// For links to other shards. They are part of the cluster, so they use TLS as peers do, and the
// options for foreign servers do not apply.
inline client::Endpoint ShardLinkDefaults(const Settings& options) {
  client::Endpoint endpoint;
  endpoint.uses_tls = options.tls_cluster;
  endpoint.tls = {.ca_file = options.tls_ca_cert_file,
                  .ca_directory = options.tls_ca_cert_dir,
                  .certificate_file = options.tls_cert_file,
                  .key_file = options.tls_key_file,
                  .key_password = options.tls_key_file_pass,
                  .server_name = {}};
  return endpoint;
}

}  // namespace metastore::server
