#include "features/migration/node/options.h"

namespace metastore::migration {
namespace {

using enum server::OptionType;
using server::kAny;
using server::kAtRunTime;
using server::kOwn;
using server::OneOf;
using server::Range;

constexpr server::OptionSpec kRows[] = {
    {"outbound-tls", kChoice, kOwn<&OptionValues::outbound_tls>, "auto", OneOf("auto no yes"),
     kAtRunTime,
     "Whether REPLICAOF and MIGRATE connect with TLS; auto means the value of tls-cluster."},
    {"outbound-ca-cert-file", kText, kOwn<&OptionValues::outbound_ca_cert_file>, "", kAny,
     kAtRunTime,
     "CA certificates for REPLICAOF and MIGRATE; empty means the node's CAs, or else the "
     "system's."},
    {"outbound-cert-file", kText, kOwn<&OptionValues::outbound_cert_file>, "", kAny, kAtRunTime,
     "Client certificate for REPLICAOF and MIGRATE; empty means tls-cert-file."},
    {"outbound-key-file", kText, kOwn<&OptionValues::outbound_key_file>, "", kAny, kAtRunTime,
     "Private key of outbound-cert-file (PEM)."},
    {"masteruser", kText, kOwn<&OptionValues::masteruser>, "", kAny, kAtRunTime,
     "User for the source of REPLICAOF; empty means its default user."},
    {"masterauth", kText, kOwn<&OptionValues::masterauth>, "", kAny, kAtRunTime,
     "Password for the source of REPLICAOF."},
    {"repl-timeout", kInteger, kOwn<&OptionValues::repl_timeout_s>, "60",
     Range(1, INT32_MAX, "seconds"), kAtRunTime,
     "Drop a silent link to the source of REPLICAOF or to a standby after this time.",
     server::OptionTier::kAdvanced},
    {"standby-target", kChoice, kOwn<&OptionValues::standby_target>, "redis-7.0",
     OneOf("redis-7.0 redis-7.2 redis-7.4 redis-8.6 redis-8.8 valkey-8 valkey-9"), kAtRunTime,
     "The oldest server that follows this node; redis-8.8 also suits another metaStore cluster."},
    {"standby-modules", kBool, kOwn<&OptionValues::standby_modules>, "no", kAny, kAtRunTime,
     "Whether the standbys can hold JSON documents and Bloom filters; Redis exits on one if not."},
    {"standby-backlog", kMemory, kOwn<&OptionValues::standby_backlog_bytes>, "1gb",
     Range(1 << 20, int64_t{1} << 40, "bytes"), kAtRunTime,
     "Disk space for writes that a standby lacks; one that falls further behind starts again.",
     server::OptionTier::kAdvanced},
};

}  // namespace

constinit const server::OptionGroup kOptionGroup = {
    "Connections to other servers (REPLICAOF, MIGRATE and standbys)", kRows};

}  // namespace metastore::migration
