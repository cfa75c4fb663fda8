#include "server/commands/tls_options.h"

#include "base/log.h"
#include "base/mutex.h"

namespace metastore::server {
namespace {

// All who load the files take turns, so that the credentials always match the options.
Mutex turn;

}  // namespace

Status SetTlsOptions(Server* server, const std::vector<Config::Pair>& all,
                     const std::vector<Config::Pair>& own) {
  const MutexLock lock(turn);
  const Result<Settings> wanted = server->config().Preview(all);
  RETURN_IF_ERROR(wanted.status());
  if (const Status loaded = server->ReloadTls(*wanted); !loaded.ok()) {
    log::warn("the TLS configuration is unchanged: {}", loaded.message());
    return SetError(own.empty() ? "tls-auth-clients" : own[0].first,
                    "Unable to update TLS configuration. Check server logs.");
  }
  return server->config().Set(own);
}

Status ReloadTlsFiles(Server* server) {
  const MutexLock lock(turn);
  return server->ReloadTls(*server->settings());
}

}  // namespace metastore::server
