#include "server/commands/tls_options.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/mutex.h"
#include "base/parse.h"
#include "config/config.h"
#include "server/commands/state_reply.h"

namespace metastore::server {
namespace {

// All who load the files take turns, so that the credentials always match the options.
Mutex turn;

bool IsTlsOption(std::string_view name) { return EqualsIgnoreCase(name.substr(0, 4), "tls-"); }

// `words` is a CONFIG SET with at least one tls- option.
Status SetTlsOptions(Server* server, const std::vector<std::string>& words, CheckOptions check) {
  std::vector<std::pair<std::string_view, std::string_view>> all;
  std::vector<std::pair<std::string_view, std::string_view>> tls;
  for (size_t i = 2; i < words.size(); i += 2) {
    all.emplace_back(words[i], words[i + 1]);
    if (IsTlsOption(words[i])) tls.push_back(all.back());
  }
  const MutexLock lock(turn);
  // Config is locked during Set, so this call only validates and the files are read afterwards.
  std::optional<Settings> wanted;
  const Status refusal =
      server->config().Set(all, [&wanted, check](const Settings& before, const Settings& now) {
        RETURN_IF_ERROR(check(before, now));
        wanted = now;
        return Status(Code::kBusy);
      });
  if (!wanted) return refusal;
  if (const Status loaded = server->ReloadTls(*wanted); !loaded.ok()) {
    log::warn("the TLS configuration is unchanged: {}", loaded.message());
    return SetError(tls[0].first, "Unable to update TLS configuration. Check server logs.");
  }
  return server->config().Set(tls, nullptr);
}

}  // namespace

Status ReloadTlsFiles(Server* server) {
  const MutexLock lock(turn);
  return server->ReloadTls(*server->config().settings());
}

Status WithTlsOptions(LocalContext& ctx, commands::Args args, const engine::SettingValues& changes,
                      CheckOptions check, SetOptions set, resp::Writer& reply) {
  std::vector<std::string> rest(args.begin(), args.begin() + 2);
  for (size_t i = 2; i < args.size(); i += 2) {
    if (IsTlsOption(args[i])) continue;
    rest.emplace_back(args[i]);
    rest.emplace_back(args[i + 1]);
  }
  if (rest.size() == args.size() || !ctx.config().settings()->UsesTls()) {
    return set(ctx, args, changes, reply);
  }
  return AfterDiskWork(
      ctx,
      [server = &ctx.server(), words = std::vector<std::string>(args.begin(), args.end()), check] {
        return SetTlsOptions(server, words, check);
      },
      [rest, changes, set](LocalContext& later, const Status& loaded, resp::Writer& out) {
        RETURN_IF_ERROR(loaded);
        return set(later, std::vector<std::string_view>(rest.begin(), rest.end()), changes, out);
      });
}

}  // namespace metastore::server
