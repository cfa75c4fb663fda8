#include "features/migration/node/migrate.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/clock.h"
#include "base/memory_budget.h"
#include "base/unwind.h"
#include "base/window.h"
#include "commands/core/errors.h"
#include "engine/core/slot_states.h"
#include "rdb/rdb.h"
#include "rdb/rdb_format.h"
#include "resp/refusal.h"
#include "types/core/keyspace.h"
#include "types/core/watch.h"

namespace metastore::migration {
namespace {

using commands::errors::Custom;

// A pipeline ends with the key that reaches either limit, scaled for the distance.
constexpr size_t kMaxPipelineKeys = 128;
constexpr size_t kMaxPipelineBytes = 1 << 20;

Status TargetError(const Status& status) {
  const bool replied = status.code() == Code::kReply || status.code() == Code::kInvalidArgument;
  return Custom((replied ? "ERR Target instance replied with error: " : "IOERR ") +
                Printable(status.message()));
}

// Redis and Valkey serialize field TTLs differently. 0 if the target's INFO does not tell.
uint16_t RdbVersionOf(std::string_view info) {
  for (const std::string_view server : {"valkey", "redis"}) {
    const std::string_view version = client::InfoField(info, fmt::format("{}_version", server));
    if (version.empty()) continue;
    return rdb::VersionOfTarget(fmt::format("{}-{}", server, version)).value_or(0);
  }
  return 0;
}

class Transfer {
 public:
  Transfer(const ImportNode& node, const KeyMigration& migration)
      : node_(node), migration_(migration) {}

  Result<std::string> Run() {
    std::set<std::string_view> seen;
    for (const std::string& key : migration_.keys) {
      if (seen.insert(key).second) to_send_.push_back(key);
    }
    for (; !to_send_.empty(); ++attempt_) {
      if (attempt_ == kMaxMigrateAttempts) {
        const std::string reason = fmt::format(
            "the key '{}' kept changing, so it stays here and the target has an older "
            "copy; pause its writers and repeat MIGRATE with REPLACE",
            Printable(to_send_.front(), 64));
        return resp::Refusal{resp::Cause::kTryAgain, reason}.ToStatus();
      }
      RETURN_IF_ERROR(SendAll(std::exchange(to_send_, {})));
    }
    RETURN_IF_ERROR(first_error_);
    return std::string(target_ == nullptr ? "NOKEY" : "OK");
  }

 private:
  struct Sent {
    std::string_view key;
    uint64_t version;
    std::optional<uint64_t> groups;
  };

  Status SendAll(const std::vector<std::string_view>& keys) {
    const auto view = ReadKeys(keys);
    RETURN_IF_ERROR(view.status());
    if (!migration_.copy && IsFollowing(**view)) return commands::errors::ReadOnly();
    // The command was routed before it waited for a thread, and all its keys have one slot.
    const engine::SlotStates* states = engine::SlotStatesOf(**view);
    if (states != nullptr && !engine::IsReadable(states->OfKey(keys.front()))) {
      return resp::Refusal{resp::Cause::kTryAgain,
                           "the slot has moved to another shard during MIGRATE"}
          .ToStatus();
    }
    for (const std::string_view key : keys) {
      RETURN_IF_ERROR(Send(**view, key));
      if (sent_.size() >= kMaxPipelineKeys * scale_ || sent_bytes_ >= kMaxPipelineBytes * scale_) {
        RETURN_IF_ERROR(FinishPipeline());
      }
    }
    return FinishPipeline();
  }

  Result<std::unique_ptr<engine::View>> ReadKeys(const std::vector<std::string_view>& keys) const {
    auto view = node_.log->Read();
    RETURN_IF_ERROR(view.status());
    for (const std::string_view key : keys) types::Exists(**view, migration_.db, key);
    if (!(*view)->TakeMetOverdue()) return view;
    RETURN_IF_ERROR(node_.log->CommitEmptyEntry());
    return node_.log->Read();
  }

  Status Connect() {
    client::Endpoint endpoint = node_.EndpointOf(migration_.host, migration_.port);
    endpoint.user = migration_.user;
    endpoint.password = migration_.password;
    endpoint.timeout_ms = migration_.timeout_ms;
    auto connected = node_.Connect(endpoint);
    RETURN_IF_ERROR(connected.status());
    target_ = std::move(*connected);
    target_->Send({"SELECT", std::to_string(migration_.target_db)});
    target_->Send({"INFO", "server"});
    const int64_t start_ns = SystemClock()->BootNs();
    const Result<resp::Value> selected = target_->Receive();
    scale_ = WindowScale(SystemClock()->BootNs() - start_ns + node_.log->replica().RoundNs());
    RETURN_IF_ERROR(selected.status());
    if (selected->IsError()) return Status(Code::kReply, selected->text);
    const Result<resp::Value> info = target_->Receive();
    if (info.ok()) rdb_version_ = RdbVersionOf(info->text);
    return info.status();
  }

  Status Send(const engine::View& view, std::string_view key) {
    const std::optional<types::Record> record = types::Find(view, migration_.db, key);
    if (!record) {
      // Another MIGRATE may have moved the key, so the target's copy must not be deleted.
      if (attempt_ > 0 && !view.Expired(sent_deadlines_ms_[key])) {
        Note(
            Custom(fmt::format("ERR another client deleted or moved the key '{}' during MIGRATE; "
                               "the target keeps the copy that was sent",
                               Printable(key, 64))));
      }
      return Status::Ok();
    }
    if (const Status open = target_ == nullptr ? Connect() : Status::Ok(); !open.ok()) {
      return TargetError(open);
    }
    const Result<std::string> payload = Serialize(view, key, *record);
    if (!payload.ok()) {
      const std::string cause = payload.code() == Code::kStringTooLong
                                    ? "it exceeds 512 MB or command-memory; use metaStore export"
                                    : Printable(payload.status().message());
      Note(Custom(fmt::format("ERR cannot migrate the key '{}': {}", Printable(key, 64), cause)));
      return Status::Ok();
    }
    const std::optional<int64_t> deadline_ms = record->header().deadline_ms;
    const std::string ttl_ms =
        std::to_string(deadline_ms ? std::max<int64_t>(*deadline_ms - view.now_ms(), 1) : 0);
    std::vector<std::string_view> args = {"RESTORE", key, ttl_ms, *payload};
    if (migration_.replace || attempt_ > 0) args.emplace_back("REPLACE");
    target_->Send(args);
    sent_bytes_ += key.size() + payload->size();
    sent_.push_back(
        {key, types::WatchToken(view, migration_.db, key),
         migration_.copy ? std::nullopt : types::GroupsToken(view, migration_.db, key)});
    if (deadline_ms || attempt_ > 0) sent_deadlines_ms_[key] = deadline_ms;
    return Status::Ok();
  }

  Result<std::string> Serialize(const engine::View& view, std::string_view key,
                                const types::Record& record) const {
    const MemoryBudget budget(MemoryBudget::ForRead{});
    try {
      return types::DumpValue(view, migration_.db, key, record, types::kDefaultEncodingLimits,
                              types::kMaxPayloadBytes, rdb_version_);
    } catch (const unwind::MemoryExceeded&) {
      return Status(Code::kStringTooLong);
    }
  }

  Status FinishPipeline() {
    sent_bytes_ = 0;
    Status broken;
    std::vector<std::pair<std::string_view, replica::LogAccess::Pending>> deletions;
    for (const Sent& sent : std::exchange(sent_, {})) {
      const Result<resp::Value> reply = target_->Receive();
      if (!reply.ok()) {
        broken = TargetError(reply.status());
        break;
      }
      if (reply->IsError() || reply->text != "OK") {
        Note(TargetError(Status(Code::kReply, reply->text)));
      } else if (!migration_.copy) {
        deletions.emplace_back(sent.key, DeleteIfUnchanged(sent));
      }
    }
    for (auto& [key, pending] : deletions) {
      const Result<resp::Value> reply = node_.log->Await(std::move(pending));
      if (!reply.ok()) return NotDeleted(reply.status().message());
      if (reply->IsNull()) {
        to_send_.push_back(key);
      } else if (reply->children.at(0).IsError()) {
        Note(NotDeleted(reply->children[0].text));
      }
    }
    return broken;
  }

  replica::LogAccess::Pending DeleteIfUnchanged(const Sent& sent) const {
    const std::string key(sent.key);
    std::vector<replica::WatchedKey> watched = {{migration_.db, sent.version, key}};
    if (sent.groups) watched.push_back({migration_.db, *sent.groups, key});
    const std::string_view args[] = {"DEL", key};
    replica::BatchBuilder deletion;
    deletion.Add(replica::ItemKind::kWrite, /*protocol=*/2, migration_.db, args);
    replica::BatchBuilder batch;
    batch.AddTransaction(/*protocol=*/2, watched, &deletion);
    return node_.log->Submit(std::move(batch));
  }

  static Status NotDeleted(const std::string& cause) {
    return Custom("IOERR a key was copied, but deleting it here failed: " + cause);
  }

  // As in Redis, an error for one key does not stop the others.
  void Note(const Status& error) {
    if (first_error_.ok()) first_error_ = error;
  }

  const ImportNode& node_;
  const KeyMigration& migration_;
  std::unique_ptr<client::Client> target_;
  uint16_t rdb_version_ = 0;
  int attempt_ = 0;
  std::vector<std::string_view> to_send_;
  std::vector<Sent> sent_;
  std::map<std::string_view, std::optional<int64_t>> sent_deadlines_ms_;
  size_t sent_bytes_ = 0;
  size_t scale_ = 1;
  Status first_error_;
};

}  // namespace

Result<std::string> MigrateKeys(const ImportNode& node, const KeyMigration& migration) {
  return Transfer(node, migration).Run();
}

}  // namespace metastore::migration
