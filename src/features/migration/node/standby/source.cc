#include "features/migration/node/standby/source.h"

#include <fmt/format.h>

#include <random>
#include <utility>

#include "engine/core/system_keys.h"
#include "features/migration/state/records.h"
#include "machine/shards/shard_map.h"
#include "machine/state_machine.h"
#include "types/script_store.h"

namespace metastore::migration {
namespace {

// Some tools never acknowledge an offset of 0.
constexpr uint64_t kFirstOffset = 1;
constexpr size_t kPartBytes = 1 << 20;
constexpr std::string_view kPing = "*1\r\n$4\r\nPING\r\n";

// Shows the keys and fields that have expired but are not deleted yet. The stream deletes them
// later, and until then a write can build on them: a hash keeps its TTL when its fields expire.
class UnexpiredView final : public engine::View {
 public:
  explicit UnexpiredView(std::unique_ptr<engine::View> base) : base_(std::move(base)) {
    SetTime({0, base_->expiry_offset_ms()}, base_->now_ms());
  }
  bool Get(engine::Family family, std::string_view key, std::string* value) const override {
    return base_->Get(family, key, value);
  }
  engine::PageRef GetPage(const engine::PageId& id) const override { return base_->GetPage(id); }
  std::unique_ptr<engine::Iterator> NewIterator(engine::Family family, std::string_view lower,
                                                std::string_view upper) const override {
    return base_->NewIterator(family, lower, upper);
  }
  const engine::DatabaseMap& databases() const override { return base_->databases(); }
  engine::KeyCounts Counts(uint8_t prefix) const override { return base_->Counts(prefix); }

 private:
  const std::unique_ptr<engine::View> base_;
};

Status CheckMayServe(const engine::View& view) {
  if (shards::ReadShardMap(view)) {
    return Status::InvalidArgument("a cluster with shards has no standby; use metaStore export");
  }
  if (IsFollowing(view)) {
    return Status::InvalidArgument("a cluster has no standby while it runs a live import");
  }
  return Status::Ok();
}

std::string NewId(const std::string& prefix) {
  std::random_device random;
  return fmt::format("{}{:08x}{:02x}{}", prefix, random(), random() % 256, kIdSuffix);
}

}  // namespace

std::string StreamPrefix(std::string_view cluster, std::string_view history_id) {
  const std::string history = fmt::format("{} {}", cluster, history_id);
  return types::ToHex(types::ScriptIdOf(history)).substr(0, kClusterDigits);
}

StandbySource::StandbySource(replica::LogAccess* log, std::string cluster, std::string directory)
    : log_(*log),
      recording_(log->replica().interest().Shared<Recording>()),
      cluster_(std::move(cluster)),
      directory_(std::move(directory)) {}

// The lock keeps others from collecting entries that the View lacks.
Result<StandbySource::Snapshot> StandbySource::Join(Abilities abilities,
                                                    std::string_view former_id) {
  const MutexLock lock(mutex_);
  Result<std::unique_ptr<engine::View>> view = log_.Read();
  RETURN_IF_ERROR(view.status());
  RETURN_IF_ERROR(CheckMayServe(**view));
  const std::string prefix =
      StreamPrefix(cluster_, std::to_string(engine::ReadEntrySettings(**view).history_id));
  if (former_id.ends_with(kIdSuffix) && !former_id.starts_with(prefix)) {
    return Status::InvalidArgument(
        "it has followed another cluster, or this one before a restore, and may have newer data; "
        "to discard that, run REPLICAOF NO ONE on it and then REPLICAOF again");
  }
  CollectUpTo(UINT64_MAX);
  if (backlog_) abilities.loader = abilities.loader | loader();
  if (!backlog_ || recording_.abilities.load() != abilities) {
    CloseLocked(Status::InvalidArgument("a standby that needs another format has connected"));
    recording_.queue.Open(++number_);
    recording_.abilities = abilities;
    log_.replica().intake().messages_are_recorded = true;
    recording_.id = number_;
    backlog_.emplace(directory_);
    const MutexLock id_lock(id_mutex_);
    id_ = NewId(prefix);
    ping_bytes_ = 0;
  }
  // Apply records from the start of an entry on, so the View must include one that began later.
  RETURN_IF_ERROR(log_.CommitEmptyEntry());
  view = log_.Read();
  RETURN_IF_ERROR(view.status());
  RETURN_IF_ERROR(CheckMayServe(**view));
  std::string applied;
  CHECK((*view)->Get(engine::Family::kSystem, engine::kAppliedKey, &applied));
  CollectUpTo(replica::StateMachine::DecodeApplied(applied).index);
  if (!backlog_) return ended_;
  const MutexLock id_lock(id_mutex_);
  return Snapshot{std::make_unique<UnexpiredView>(std::move(*view)),
                  {id_, kFirstOffset + backlog_->end()},
                  abilities};
}

void StandbySource::CollectUpTo(uint64_t index) {
  if (!backlog_) return;
  const Result<std::vector<replica::SpoolQueue::Entry>> entries =
      recording_.queue.Take(number_, index);
  if (!entries.ok()) return CloseLocked(entries.status());
  for (const replica::SpoolQueue::Entry& entry : *entries) {
    // The backlog copies what it gets at once, so a large entry goes in parts.
    for (size_t at = 0; at < entry.steps.size(); at += kPartBytes) {
      Status kept = backlog_->Append(std::string_view(entry.steps).substr(at, kPartBytes));
      if (!kept.ok()) return CloseLocked(std::move(kept));
    }
  }
}

Result<std::string> StandbySource::Read(const Position& position, size_t max_bytes) {
  const MutexLock lock(mutex_);
  CollectUpTo(UINT64_MAX);
  if (const std::optional<Position> end = End(); !end || end->id != position.id) {
    return ended_.ok() ? Status::NotFound() : ended_;
  }
  const uint64_t at = position.offset - kFirstOffset;
  if (at > backlog_->end() || at < backlog_->end() - backlog_->bytes()) {
    return Status::InvalidArgument("it has fallen behind by more than standby-backlog");
  }
  return backlog_->Read(at, max_bytes);
}

void StandbySource::Tend(uint64_t offset, uint64_t max_bytes, Abilities abilities) {
  const MutexLock lock(mutex_);
  CollectUpTo(UINT64_MAX);
  if (!backlog_) return;
  abilities.loader = loader();
  if (recording_.abilities.load() != abilities) {
    return CloseLocked(Status::InvalidArgument("standby-target or standby-modules was changed"));
  }
  const uint64_t oldest = backlog_->end() - std::min(backlog_->end(), max_bytes);
  backlog_->DropBefore(std::max(oldest, offset - std::min(offset, kFirstOffset)));
  {
    const MutexLock id_lock(id_mutex_);
    ping_bytes_ += kPing.size();
  }
  if (Status kept = backlog_->Append(kPing); !kept.ok()) CloseLocked(std::move(kept));
}

void StandbySource::Close() {
  const MutexLock lock(mutex_);
  CloseLocked(Status::Ok());
}

void StandbySource::CloseLocked(Status cause) {
  if (!backlog_) return;
  recording_.id = 0;
  log_.replica().intake().messages_are_recorded = false;
  recording_.queue.Close(number_);
  backlog_.reset();
  ended_ = std::move(cause);
  const MutexLock id_lock(id_mutex_);
  id_.clear();
}

std::optional<StandbySource::Position> StandbySource::End() const {
  const MutexLock id_lock(id_mutex_);
  if (id_.empty()) return std::nullopt;
  return Position{id_, kFirstOffset + recording_.queue.pushed_bytes() + ping_bytes_};
}

}  // namespace metastore::migration
