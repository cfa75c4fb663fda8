#include "cli/stand_in/stand_in.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <iterator>

#include "base/log.h"
#include "base/parse.h"
#include "base/redis_version.h"
#include "base/version.h"
#include "cli/repair/restart.h"
#include "cli/subcommands/configuration.h"
#include "config/flags.h"
#include "config/options.h"
#include "disk/file.h"
#include "machine/shards/copy.h"
#include "raft/membership.h"

namespace metastore::stand_in {
namespace {

constexpr char kUsage[] =
    "Usage: {0} [REDIS_CONF] [--option value] ... [-]\n"
    "       {0} --version\n\n"
    "This is metaStore {1}, standing in for {0}. It takes the same options, and with\n"
    "\"-\" also reads them from standard input. Data is kept in DIR/metastore-PORT. With\n"
    "--save \"\" --appendonly no, the store is temporary. --http-port opens the HTTP port.\n"
    "`metaStore --help` lists the options.\n";

// A file cannot do this, because its author may rely on a replica or on SAVE instead.
bool TurnsPersistenceOff(const std::vector<server::Directive>& flags) {
  bool saves = true, appends = true;
  for (const auto& [name, words] : flags) {
    if (name == "save")
      saves = std::ranges::any_of(
          words, [](const auto& word) { return !word.empty() && word != "\"\"" && word != "''"; });
    if (name == "appendonly") appends = words.size() != 1 || !EqualsIgnoreCase(words[0], "no");
  }
  return !saves && !appends;
}

// Only the child returns. It inherits the lock of a temporary store.
Status Daemonize() {
  const pid_t child = ::fork();
  if (child < 0) return engine::ErrnoStatus("start", "the daemon", errno);
  if (child > 0) std::_Exit(0);
  ::setsid();
  const int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::dup2(null, stream);
  ::close(null);
  return Status::Ok();
}

}  // namespace

std::unique_ptr<StandIn> StandIn::For(std::string_view program) {
  const std::string name = std::filesystem::path(program).filename();
  if (name != "redis-server" && name != "valkey-server") return nullptr;
  return std::make_unique<StandIn>(name == "valkey-server");
}

StandIn::~StandIn() {
  if (store_.is_temporary) (void)engine::RemoveTree(store_.path);  // or the next start does it
}

std::optional<int> StandIn::ReadConfiguration(std::vector<std::string> args,
                                              std::unique_ptr<server::Config>* config) {
  const std::string first = args.empty() ? "" : args.front();
  if (first == "--version" || first == "-v") {
    fmt::print("{} server v={} sha=00000000:0 malloc=jemalloc bits=64 build=metaStore-{}\n",
               is_valkey_ ? "Valkey" : "Redis",
               is_valkey_ ? kScriptValkeyVersion.text : kRedisVersion, kVersion);
    return 0;
  }
  const bool reads_input = first == "-" || (!args.empty() && args.back() == "-");
  if (reads_input) args.erase(first == "-" ? args.begin() : args.end() - 1);
  server::Flags flags = server::ParseFlags(args, server::Dialect::kRedis);
  if (!flags.text.empty()) {
    fmt::print(kUsage, is_valkey_ ? "valkey-server" : "redis-server", kVersion);
    return 0;
  }
  flags.obeys_daemonize = true;
  const bool is_temporary = TurnsPersistenceOff(flags.directives);
  if (HasRestartedItself() && (reads_input || is_temporary)) {
    return cli::RefuseConfiguration(Status::IoError(
        "the node cannot restart itself without its standard input or temporary store"));
  }
  if (reads_input) flags.input.assign(std::istreambuf_iterator<char>(std::cin), {});
  auto read = server::Config::FromParsedFlags(
      std::move(flags), server::ProcessVariables(),
      [&](server::Loaded* loaded) { return Adjust(is_temporary, loaded); });
  if (!read.ok()) return cli::RefuseConfiguration(read.status());
  *config = std::move(*read);
  if (!(*config)->loaded().daemonize || HasRestartedItself()) return std::nullopt;
  const Status forked = Daemonize();
  return forked.ok() ? std::nullopt : std::optional(cli::RefuseConfiguration(forked));
}

Status StandIn::Adjust(bool is_temporary, server::Loaded* loaded) {
  const auto is_given = [loaded](std::string_view name) {
    return loaded->given.contains(server::FindOption(name));
  };
  server::Settings& settings = loaded->settings;
  if (!is_given("http-port")) settings.http_port = -1;
  // Protected mode keeps other hosts out until there is a password, as in Redis.
  if (!is_given("bind")) settings.bind = {"*", "-::*"};
  // An emptied member of a cluster would need a repair after each restart.
  if (is_temporary && (is_given("cluster") || settings.joins())) {
    return Status::InvalidArgument(
        "a member of a cluster cannot have a temporary store; remove --appendonly no");
  }
  // A mistyped name must not look like a server that has lost its data.
  if (const std::string& dir = loaded->redis_dir; !dir.empty() && ::access(dir.c_str(), F_OK) != 0)
    return engine::ErrnoStatus("use the dir", dir, errno);
  Result<Store> store = is_temporary ? ClaimTemporaryStore() : FindLastingStore(loaded);
  RETURN_IF_ERROR(store.status());
  store_ = std::move(*store);
  settings.data_dir = store_.path;
  loaded->is_temporary = is_temporary;
  return Status::Ok();
}

void StandIn::LogStore() const {
  if (!store_.is_temporary) return;
  log::warn("the store is temporary, because of --save \"\" --appendonly no: {} is deleted at exit",
            store_.path);
}

void StandIn::AnnounceReadiness(const server::Settings& settings) const {
  if (settings.redis_port != 0) log::info("Ready to accept connections tcp");
  if (!settings.unixsocket.empty()) {
    log::info("Ready to accept connections unix");
    // Fixtures that were written for Redis 7.0 or older wait for this one.
    log::info("The server is now ready to accept connections at {}", settings.unixsocket);
  }
  if (settings.tls_port != 0) log::info("Ready to accept connections tls");
}

bool IsAlone(raft::NodeId id, const engine::LogStore& log, const engine::View& state) {
  const Result<raft::Membership> changed = log.LastMembershipAfter(log.start().index);
  const raft::Membership members = changed.ok() ? *changed : log.start_membership();
  return raft::IsOnlyVoter(members, id) && members.learners.empty() &&
         shards::CopyRoleOf(state) == shards::CopyRole::kUnsharded;
}

}  // namespace metastore::stand_in
