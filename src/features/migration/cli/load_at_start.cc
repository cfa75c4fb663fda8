#include "features/migration/cli/load_at_start.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>

#include "base/log.h"
#include "base/os/thread.h"
#include "commands/core/command_table.h"
#include "config/loader.h"
#include "config/memory_total.h"
#include "disk/layout.h"
#include "disk/stream_files.h"
#include "features/migration/cli/shell_word.h"
#include "features/migration/cli/transfer/first_state.h"
#include "features/migration/node/redis_files.h"
#include "net/listener.h"
#include "replica/peers/known_peers.h"

namespace metastore::migration {
namespace {

namespace fs = std::filesystem;

constexpr int kLoadPollMs = 10;

struct RedisData {
  std::string path;   // empty: there is none
  std::string doubt;  // why it may not be what the operator means
};

// A path that cannot be examined counts, so that the attempt to read it reports the cause.
bool MayExist(const std::string& path) {
  struct stat about = {};
  return ::lstat(path.c_str(), &about) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

// Like Redis, it prefers a manifest to an AOF of Redis 6. Parts without their manifest are damage.
std::string FindAof(const server::Loaded& loaded, const fs::path& directory) {
  const fs::path stem = directory / loaded.appenddirname / loaded.appendfilename;
  std::string manifest = stem.string() + ".manifest";
  if (MayExist(manifest)) return manifest;
  const fs::path single = directory / loaded.appendfilename;
  std::error_code error;
  if (MayExist(single) && fs::file_size(single, error) != 0) return single;
  for (const fs::directory_entry& part : fs::directory_iterator(stem.parent_path(), error)) {
    if (part.path().string().starts_with(stem.string() + ".")) return manifest;
  }
  return "";
}

RedisData FindDataIn(const server::Loaded& loaded, const fs::path& directory, bool finds_others) {
  const bool has_redis_conf = loaded.dialect == server::Dialect::kRedis;
  const std::string aof = FindAof(loaded, directory);
  std::string rdb = directory / loaded.dbfilename;
  if (loaded.dbfilename.empty() || !MayExist(rdb)) rdb.clear();
  if (aof.empty() && rdb.empty()) {
    // A redis.conf says which files are this server's, so any others are not its data.
    const auto others =
        has_redis_conf || !finds_others ? std::vector<std::string>() : FindRedisFiles(directory);
    return {others.empty() ? "" : others.front(), "no option names it"};
  }
  if (has_redis_conf || loaded.appendonly) {
    const bool uses_aof = loaded.appendonly.value_or(false);
    if (!(uses_aof ? aof : rdb).empty()) return {uses_aof ? aof : rdb, ""};
    return {uses_aof ? rdb : aof,
            fmt::format("Redis would ignore it with appendonly {}", uses_aof ? "yes" : "no")};
  }
  if (aof.empty() || rdb.empty()) return {aof.empty() ? rdb : aof, ""};
  return {aof, "there is also " + rdb + ", and no --appendonly yes or no chooses between them"};
}

RedisData FindData(const server::Config& config) {
  const server::Loaded& loaded = config.loaded();
  // Without `dir`, Redis keeps its files in the working directory.
  if (loaded.dialect == server::Dialect::kRedis || loaded.settings.data_dir.empty()) {
    RedisData data = FindDataIn(loaded, loaded.redis_dir.empty() ? "." : loaded.redis_dir,
                                /*finds_others=*/false);
    if (!data.path.empty()) return data;
  }
  return FindDataIn(loaded, config.settings()->data_dir, /*finds_others=*/true);
}

// The operator's shell may be in another directory than the node.
std::string PathForShell(const std::string& path) {
  std::error_code error;
  const fs::path absolute = fs::absolute(path, error);
  return ShellWord(error ? path : absolute.string());
}

Status RefuseWithPeers(const RedisData& data) {
  if (data.path.empty()) return Status::Ok();
  return Status::InvalidArgument(fmt::format(
      "{0} holds data of Redis, which a node with peers does not load. Give this node a directory "
      "without it (dir, or data-dir). If the cluster lacks that data, load it before clients "
      "connect: metaStore import {0} --url HOST:PORT",
      PathForShell(data.path)));
}

// A Redis that still has the port will change its files, and this node would never look again.
Status CheckPortsAreFree(const server::Settings& settings) {
  for (const int64_t wanted : {settings.redis_port, settings.tls_port, settings.http_port}) {
    int port = static_cast<int>(wanted);
    if (port <= 0) continue;
    const Result<std::vector<int>> sockets = net::OpenListeningSockets(settings.bind, &port, 1);
    if (!sockets.ok()) {
      return Status::IoError(sockets.status().message() + "; if Redis is running, stop it first");
    }
    for (const int fd : *sockets) ::close(fd);
  }
  return Status::Ok();
}

Status Load(const ImportOptions& options, const NewNode& node, StartupWait* wait) {
  log::info("loading {}", options.path);
  Result<std::string> summary = Status::NotFound();
  std::atomic<bool> is_done = false;
  os::Thread loader([&] {
    summary = ImportFirstState(options, node);
    is_done = true;
  });
  while (!is_done && wait->Sleep(kLoadPollMs)) continue;
  if (wait->interrupted()) SetInterrupted();
  loader.Join();
  if (summary.ok()) log::info("{}; later starts ignore {}", *summary, options.path);
  return wait->interrupted() ? Status(Code::kUnavailable, "interrupted") : summary.status();
}

}  // namespace

Status RefuseRedisFilesWithPeers(const server::Config& config) {
  const server::Settings& settings = *config.settings();
  // A member that is being repaired has had data, and so has one that has lost only its identity.
  for (const auto part :
       {engine::Part::kIdentity, engine::Part::kLogSize, engine::Part::kReplacing}) {
    if (MayExist(PathOf(settings.data_dir, part))) return Status::Ok();
  }
  const bool has_peers = settings.joins() || settings.cluster.size() > 1;
  return has_peers && settings.restore_from.empty() ? RefuseWithPeers(FindData(config))
                                                    : Status::Ok();
}

Status LoadRedisFiles(const server::Config& config, engine::Engine* engine, engine::LogStore* log,
                      StartupWait* wait) {
  const NewNode node = {config.settings()->data_dir, engine, log,
                        server::OfferedCommandBytes(*config.settings())};
  if (!node.IsEmpty() || log->GetRecord(replica::kJoinedRecord)) return Status::Ok();
  const RedisData data = FindData(config);
  if (!node.IsAlone()) return RefuseWithPeers(data);
  if (data.path.empty() && config.loaded().dialect != server::Dialect::kRedis) return Status::Ok();
  RETURN_IF_ERROR(CheckPortsAreFree(*config.settings()));
  if (data.path.empty()) return Status::Ok();
  ImportOptions options;
  options.path = data.path;
  options.temp_dir = PathOf(node.directory, engine::Part::kImportScratch);
  options.find_command = server::FindCommandSpec;
  options.allow_cut_short = config.loaded().aof_load_truncated;
  options.refuses_one_shard = true;
  options.refuses_databases = config.settings()->cluster_enabled;
  const Status loaded =
      data.doubt.empty() ? Load(options, node, wait) : Status::InvalidArgument(data.doubt);
  if (loaded.ok()) return loaded;
  // As kCorruption, it would pass for damage to the node's own files.
  return Status::InvalidArgument(fmt::format(
      "cannot load {0}: {1}. To start without this data, move it away. To load it, correct the "
      "cause, or run this command as the node's user, with any option named above, and start the "
      "node again: metaStore import {0} --data-dir {2}",
      PathForShell(data.path), loaded.message(), PathForShell(node.directory)));
}

}  // namespace metastore::migration
