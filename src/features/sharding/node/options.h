// The options for slot moves, and for the links to other shards.
#pragma once

#include <cstdint>
#include <string>

#include "client/endpoint.h"
#include "config/options.h"

namespace metastore::sharding {

struct OptionValues {
  int64_t shard_move_batch_bytes = 0;
  int64_t shard_move_bytes_per_s = 0;
};

extern const server::OptionGroup kOptionGroup;

// For links to other shards. They are part of the cluster, so they use TLS as peers do, and the
// options for foreign servers do not apply.
inline client::Endpoint ShardLinkDefaults(const server::Settings& options) {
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

}  // namespace metastore::sharding
