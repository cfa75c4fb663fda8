#include "features/migration/cli/transfer/server_copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "base/algorithms/crc64.h"
#include "cli/subcommands/progress.h"
#include "client/remote.h"
#include "client/server_info.h"
#include "features/migration/cli/cutover/info_text.h"
#include "features/migration/cli/transfer/export.h"
#include "features/migration/cli/transfer/file_request.h"
#include "features/migration/cli/transfer/inventory.h"
#include "features/migration/cli/transfer/scratch_file.h"
#include "features/migration/state/portable_libraries.h"
#include "rdb/decoder.h"
#include "rdb/file_reader.h"
#include "rdb/rdb.h"
#include "rdb/rdb_format.h"

namespace metastore::migration {
namespace {

using client::InfoField;

constexpr size_t kBatchBytes = 1 << 20;
constexpr size_t kBatchCommands = 256;
constexpr std::string_view kFenceOption = "min-replicas-to-write";

Status FenceLifted(const std::string& server) {
  return Status::InvalidArgument("another client has lifted the fence of " + server);
}

// A server checks min-replicas-to-write when a command is queued, but a script's commands only when
// they run. One transaction can therefore open the server, write by script and close it again.
class Receiver {
 public:
  Receiver(std::unique_ptr<client::Client> server, std::string fence, std::string slots)
      : server_(std::move(server)), fence_(std::move(fence)), slots_(std::move(slots)) {}

  bool Owns(std::string_view key) const { return client::OwnsKey(slots_, key); }

  Status Write(int db, client::Client::ArgList command) {
    if (commands_ == 0) {
      RETURN_IF_ERROR(CheckFence());
      Send({"MULTI"});
      SetFence("0");
    }
    if (std::exchange(db_, db) != db) Send({"SELECT", std::to_string(db)});
    std::vector<std::string_view> call = {"EVAL", "return redis.call(unpack(ARGV))", "0"};
    call.insert(call.end(), command);
    Send(call);
    return bytes_ < kBatchBytes && commands_ < kBatchCommands ? Status::Ok() : Flush();
  }

  Status Flush() {
    if (commands_ == 0) return Status::Ok();
    SetFence(fence_);
    Send({"EXEC"});
    return AwaitReplies();
  }

  // Scripts cannot load functions. While WAIT blocks, the server reads the next commands, which it
  // then runs without a break.
  Status ReplaceLibraries(const std::vector<std::string>& codes) {
    RETURN_IF_ERROR(Flush());
    const Result<resp::Value> present = server_->Call({"FUNCTION", "LIST", "WITHCODE"});
    RETURN_IF_ERROR(present.status());
    std::vector<std::string> old_codes;
    for (const resp::Value& library : present->children) {
      if (!library.children.empty()) old_codes.push_back(library.children.back().text);
    }
    if (std::ranges::is_permutation(codes, old_codes)) return Status::Ok();
    RETURN_IF_ERROR(CheckFence());
    if (fence_ != "0") Send({"WAIT", "1000000", "1000"});
    SetFence("0");
    Send({"FUNCTION", "RESTORE", types::DumpLibraries(codes), "FLUSH"});
    SetFence(fence_);
    return AwaitReplies();
  }

 private:
  void Send(const std::vector<std::string_view>& command) {
    server_->Send(client::Client::Args(command));
    for (const std::string_view word : command) bytes_ += word.size();
    ++commands_;
  }

  Status CheckFence() {
    if (fence_ == "0") return Status::Ok();
    const Result<resp::Value> now = server_->Call({"CONFIG", "GET", kFenceOption});
    if (!now.ok() || (now->children.size() == 2 && now->children[1].text == fence_))
      return now.status();
    return FenceLifted(server_->endpoint().Name());
  }

  void SetFence(std::string_view value) {
    if (fence_ != "0") Send({"CONFIG", "SET", kFenceOption, value});
  }

  Status AwaitReplies() {
    for (bytes_ = 0; commands_ > 0; --commands_) {
      const Result<resp::Value> reply = server_->Receive();
      RETURN_IF_ERROR(reply.status());
      const auto failed = std::ranges::find_if(reply->children, &resp::Value::IsError);
      if (!reply->IsError() && failed == reply->children.end()) continue;
      return Status::InvalidArgument(
          fmt::format("{} holds only part of the data, because it replied: {}",
                      server_->endpoint().Name(), reply->IsError() ? reply->text : failed->text));
    }
    return Status::Ok();
  }

  std::unique_ptr<client::Client> server_;
  std::string fence_;
  std::string slots_;
  int db_ = 0;
  size_t commands_ = 0;  // whose replies are due
  size_t bytes_ = 0;
};

// Sends each key of a file as it is encoded there. Its end shows when the next item begins.
class KeySender final : public rdb::FileVisitor {
 public:
  KeySender(const ScratchFile& file, uint16_t version, Loader loader,
            std::vector<Receiver>* receivers)
      : version_(version),
        loader_(loader),
        receivers_(*receivers),
        in_(file.ReadFrom(0), file.size()),
        again_(file.ReadFrom(0), file.size()),
        progress_("copying", file.size()) {}

  Status Run(bool replaces_libraries) {
    RETURN_IF_ERROR(rdb::ReadFile(in_, *this));
    RETURN_IF_ERROR(status_);
    for (Receiver& receiver : receivers_) {
      RETURN_IF_ERROR(replaces_libraries ? receiver.ReplaceLibraries(libraries_)
                                         : receiver.Flush());
    }
    return Status::Ok();
  }
  uint64_t keys() const { return keys_; }

  void OnOpcode(uint8_t /*opcode*/) override {
    const uint64_t length = in_.offset() - 1 - again_.offset();
    std::string_view item;
    if (!again_.Take(length, &item)) status_ = Status::IoError("cannot read the temporary file");
    if (std::exchange(is_key_, false) && status_.ok()) status_ = Send(item);
    progress_.Add(length);
  }
  Status OnPiece(const rdb::KeyHeader& key, const rdb::Piece& /*piece*/) override {
    is_key_ = true;
    db_ = key.db;
    expire_at_ms_ = key.expire_at_ms.value_or(0);
    return status_;
  }
  Status OnLibrary(std::string_view code) override {
    if (Loads(loader_, code)) libraries_.emplace_back(code);
    return Status::Ok();
  }
  Status OnUnsupported(const rdb::KeyHeader& key, std::string_view /*type*/) override {
    return Status::Corruption("this binary cannot read the key " + rdb::QuoteName(key.name));
  }

 private:
  // item := type name value;  payload := type value version:le16 checksum:le64
  Status Send(std::string_view item) {
    rdb::Input in(item.substr(1));
    rdb::Decoder decoder(&in);
    std::string_view name;
    CHECK(decoder.String(&name));
    std::string payload = item[0] + std::string(in.buffered());
    const auto put_little = [&payload](uint64_t number, int bytes) {
      for (; bytes > 0; --bytes, number >>= 8) payload.push_back(static_cast<char>(number));
    };
    put_little(version_, 2);
    put_little(Crc64(payload), 8);
    const auto owner =
        std::ranges::find_if(receivers_, [&](auto& each) { return each.Owns(name); });
    if (owner == receivers_.end()) {
      return Status::InvalidArgument("no master has the slot of " + rdb::QuoteName(name));
    }
    ++keys_;
    return owner->Write(
        db_, {"RESTORE", name, std::to_string(expire_at_ms_), payload, "REPLACE", "ABSTTL"});
  }

  const uint16_t version_;
  const Loader loader_;
  std::vector<Receiver>& receivers_;
  rdb::Input in_;
  rdb::Input again_;  // at the start of the item that in_ is reading
  Progress progress_;
  Status status_;
  bool is_key_ = false;
  int db_ = 0;
  int64_t expire_at_ms_ = 0;
  uint64_t keys_ = 0;
  std::vector<std::string> libraries_;
};

Result<std::vector<client::Master>> FindMasters(client::Remote* server, std::string_view info) {
  const client::Endpoint& endpoint = server->endpoint();
  if (InfoField(info, "cluster_enabled") != "1") {
    return std::vector<client::Master>{{endpoint.host, endpoint.port, ""}};
  }
  const Result<resp::Value> reply = server->Call({"CLUSTER", "NODES"});
  RETURN_IF_ERROR(reply.status());
  const Result<client::ClusterNodes> nodes = client::ParseClusterNodes(reply->text, endpoint.host);
  RETURN_IF_ERROR(nodes.status());
  if (nodes->is_resharding) return Status::InvalidArgument("finish the server's resharding first");
  return nodes->masters;
}

client::Remote RemoteOf(client::Endpoint like, const client::Master& master) {
  like.host = master.host;
  like.port = master.port;
  return like;
}

Result<uint64_t> CountEvictions(const client::Endpoint& like, std::span<const client::Master> all) {
  uint64_t evicted = 0;
  for (const client::Master& master : all) {
    const Result<std::string> info = RemoteOf(like, master).Info();
    RETURN_IF_ERROR(info.status());
    evicted += NumberIn(InfoField(*info, "evicted_keys"));
  }
  return evicted;
}

Status CheckIsEmpty(client::Remote* server, bool is_filtered) {
  const Result<std::string> info = server->Info();
  RETURN_IF_ERROR(info.status());
  const uint64_t keys = KeysInInfo(*info);
  const uint64_t libraries = NumberIn(InfoField(*info, "number_of_libraries"));
  if (keys + libraries == 0) return Status::Ok();
  return Status::InvalidArgument(fmt::format(
      "{} has keys or functions: {} and {} libraries; --replace {}", server->name(),
      CountKeys(keys), libraries, is_filtered ? "overwrites the exported keys" : "deletes them"));
}

// Managed services have no CONFIG, and persist by their own rules.
Status AwaitSnapshot(client::Remote server) {
  const Result<std::string> rules = server.Option("save");
  if (!rules.ok() || rules->empty()) return Status::Ok();
  // A snapshot that is in progress may be older than the copy.
  for (bool has_asked = false;; std::this_thread::sleep_for(std::chrono::milliseconds(20))) {
    RETURN_IF_ERROR(CheckInterrupt());
    const Result<std::string> info = server.Info();
    if (!info.ok() || InfoField(*info, "aof_enabled") == "1") return info.status();
    if (InfoField(*info, "rdb_bgsave_in_progress") == "1") continue;
    if (has_asked && InfoField(*info, "rdb_last_bgsave_status") == "ok") return Status::Ok();
    if (has_asked) return Status::IoError(server.name() + " has the data, but cannot save it");
    const Status asked = server.Call({"BGSAVE"}).status();
    has_asked = asked.ok();
    if (asked.ok() || asked.message().find("in progress") != std::string::npos) continue;
    PrintNotice("warning: the data is not saved yet: " + asked.message());
    return Status::Ok();
  }
}

}  // namespace

std::string ProductOf(std::string_view info) {
  const std::string_view valkey = InfoField(info, "valkey_version");
  return valkey.empty() ? fmt::format("redis-{}", InfoField(info, "redis_version"))
                        : fmt::format("valkey-{}", valkey);
}

bool HasModules(std::string_view info) {
  return std::ranges::any_of(std::array{"ReJSON", "json", "bf"}, [info](const char* name) {
    return info.find(fmt::format("module:name={},", name)) != std::string_view::npos;
  });
}

Status ServerCopy::Run() const {
  client::Remote first(server);
  const Result<std::string> info = first.Info();
  RETURN_IF_ERROR(info.status());
  const std::optional<uint16_t> version = rdb::VersionOfTarget(ProductOf(*info));
  if (!version || !InfoField(*info, "metastore_version").empty()) {
    return Status::InvalidArgument(server.Name() + " is not Redis or Valkey 7.0 or later");
  }
  const Result<std::vector<client::Master>> masters = FindMasters(&first, *info);
  RETURN_IF_ERROR(masters.status());
  ScratchFile file(temp_dir);
  const auto keep = [&file](std::string_view bytes) {
    return bytes.empty() ? CheckInterrupt() : file.Append(bytes);
  };
  const bool is_valkey = !InfoField(*info, "valkey_version").empty();
  const rdb::FileOptions options = WithLibraryWarnings({.version = *version,
                                                        .allow_loss = allow_loss,
                                                        .is_for_valkey = is_valkey,
                                                        .has_key = has_key});
  if (const Status got = DownloadFile(cluster, options, temp_dir, keep); !got.ok()) {
    std::string text = got.message();
    const size_t advice = text.rfind(kLossAdvice);
    if (advice != text.npos) text.replace(advice, kLossAdvice.size(), loss_advice);
    return {got.code(), text};
  }
  Inventory inventory;
  rdb::Input in(file.ReadFrom(0), file.size());
  RETURN_IF_ERROR(rdb::ReadFile(in, inventory));
  if (inventory.module_keys() > 0 && !HasModules(*info)) {
    return Status::InvalidArgument(server.Name() +
                                   " has no module for the JSON documents or Bloom filters");
  }
  if (inventory.highest_db() > 0 && !masters->front().slots.empty()) {
    return Status::InvalidArgument("a Redis Cluster cannot hold the keys outside database 0");
  }
  if (const Result<std::string> count = first.Option("databases");
      count.ok() && !count->empty() &&
      NumberIn(*count) <= static_cast<uint64_t>(inventory.highest_db())) {
    return Status::InvalidArgument(fmt::format("{} has no database {}; raise databases there",
                                               server.Name(), inventory.highest_db()));
  }
  std::vector<Receiver> receivers;
  for (const client::Master& master : *masters) {
    client::Remote remote = RemoteOf(server, master);
    if (!may_replace) RETURN_IF_ERROR(CheckIsEmpty(&remote, has_key != nullptr));
    // Managed services have no CONFIG, and no fence either.
    const Result<std::string> fence = remote.Option(kFenceOption);
    const bool is_fenced = fence.ok() && NumberIn(*fence) > 0;
    if (needs_fence && !is_fenced) return FenceLifted(remote.name());
    Result<std::unique_ptr<client::Client>> connection = remote.Take();
    RETURN_IF_ERROR(connection.status());
    receivers.emplace_back(std::move(*connection), is_fenced ? *fence : "0", master.slots);
  }
  if (prepare) RETURN_IF_ERROR(prepare());
  for (Receiver& receiver : receivers) {
    if (!has_key) RETURN_IF_ERROR(receiver.Write(0, {"FLUSHALL"}));
    RETURN_IF_ERROR(receiver.Flush());
  }
  const Result<uint64_t> before = CountEvictions(server, *masters);
  RETURN_IF_ERROR(before.status());
  KeySender sender(file, *version, is_valkey ? Loader::kValkey : Loader::kRedis, &receivers);
  RETURN_IF_ERROR(sender.Run(/*replaces_libraries=*/!has_key));
  const Result<uint64_t> after = CountEvictions(server, *masters);
  RETURN_IF_ERROR(after.status());
  if (*after > *before) {
    const std::string loss = fmt::format("{} has evicted {} of {}", server.Name(), *after - *before,
                                         CountKeys(sender.keys()));
    if (!allow_loss)
      return Status::InvalidArgument(loss + "; raise its maxmemory, or add --allow-loss");
    PrintNotice("warning: " + loss);
  }
  PrintNotice("copied " + CountKeys(sender.keys()));
  return Status::Ok();
}

Status ServerCopy::Save() const {
  client::Remote first(server);
  const Result<std::string> info = first.Info();
  RETURN_IF_ERROR(info.status());
  const Result<std::vector<client::Master>> masters = FindMasters(&first, *info);
  RETURN_IF_ERROR(masters.status());
  for (const client::Master& master : *masters)
    RETURN_IF_ERROR(AwaitSnapshot(RemoteOf(server, master)));
  return Status::Ok();
}

}  // namespace metastore::migration
