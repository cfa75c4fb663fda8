#include "features/eviction/key_directory.h"

#include <cstring>
#include <utility>
#include <vector>

#include "types/core/key_uses.h"
#include "types/core/keyspace_rows.h"
#include "types/core/logical_size.h"

namespace metastore::eviction {
namespace {

// A step of Load reads this much, and each record counts extra.
constexpr int64_t kLoadBytes = 16 << 20;
constexpr int64_t kRecordCostBytes = 256;
constexpr size_t kUsualEntryBytes = 64;

// shard := (meta_key:bytes KeyFacts)*      the last entry of a key counts
size_t Append(std::string_view meta_key, const KeyFacts& facts,
              std::array<std::string, kDirectoryShards>* shards) {
  std::string& shard = (*shards)[types::UsageId(meta_key) % kDirectoryShards];
  const size_t before = shard.size();
  PutBytes(&shard, meta_key);
  shard.append(reinterpret_cast<const char*>(&facts), sizeof facts);
  return shard.size() - before;
}

using Entry =
    std::pair<uint64_t, std::string_view>;  // a hash and the meta key; the facts follow it

void Parse(std::string_view shard, std::vector<Entry>* entries) {
  for (std::string_view key; TakeBytes(&shard, &key); shard.remove_prefix(sizeof(KeyFacts))) {
    entries->emplace_back(types::HashOf(key), key);
  }
}

}  // namespace

KeyFacts KeyFacts::Of(std::string_view meta_key, std::string_view record) {
  const types::Header header = types::Record::TakeHeader(&record);
  return {header.version, header.deadline_ms.value_or(0),
          types::LogicalBytes(types::UserKeyOf(meta_key), header, record)};
}

void WriteFeed::BeforeCommit(const engine::Engine& engine) {
  if (epoch_ == 0) return;
  {
    const MutexLock lock(mutex_);
    if (epoch_ == 0) return;
    engine.VisitWrittenRecords([shards = &shards_, bytes = &bytes_](std::string_view key,
                                                                    const std::string* record) {
      *bytes += Append(key, record == nullptr ? KeyFacts{} : KeyFacts::Of(key, *record), shards);
    });
    if (bytes_ <= max_bytes_) return;
  }
  Close();
}

void WriteFeed::AfterCommit() {
  if (!requested_) return;
  const MutexLock lock(mutex_);
  if (requested_.exchange(false) && epoch_ == 0) epoch_ = ++epochs_;
}

void WriteFeed::Close() {
  const MutexLock lock(mutex_);
  requested_ = false;
  if (epoch_.exchange(0) == 0) return;
  bytes_ = 0;
  for (std::string& shard : shards_) std::string().swap(shard);
}

std::string WriteFeed::Take(size_t shard) {
  const MutexLock lock(mutex_);
  bytes_ -= shards_[shard].size();
  return std::exchange(shards_[shard], {});
}

bool KeyDirectory::Load(const engine::View& view) {
  int64_t keys = 0;
  for (const uint8_t prefix : view.databases().prefix) keys += view.Counts(prefix).keys;
  if (bytes_ > feed_->max_bytes()) max_keys_ = keys / 2;
  // A directory that exists may grow beyond the estimate, so that it is not loaded repeatedly.
  const bool fits =
      epoch_ != 0 || static_cast<size_t>(keys) <= feed_->max_bytes() / kUsualEntryBytes;
  if (!fits || keys >= max_keys_) {
    feed_->Close();
    Restart(0);
    return false;
  }
  const uint64_t epoch = feed_->epoch();
  if (epoch == 0) feed_->Request();
  if (epoch == 0 || epoch != epoch_) {
    Restart(epoch);
  } else {
    LoadSome(view);
  }
  return db_ == engine::kDatabases;
}

void KeyDirectory::LoadSome(const engine::View& view) {
  for (int64_t budget = kLoadBytes; db_ < engine::kDatabases; ++db_, position_.clear()) {
    const uint8_t prefix = types::PrefixOf(view, db_);
    if (view.Counts(prefix).keys == 0) continue;
    const std::string begin = types::PrefixBytes(prefix);
    const auto it = view.NewIterator(engine::Family::kMeta, begin, types::PrefixRangeEnd(prefix));
    for (it->Seek(std::max(begin, position_)); it->Valid(); it->Next()) {
      if (budget <= 0 || bytes_ > feed_->max_bytes()) {
        position_ = it->key();
        return;
      }
      budget -= kRecordCostBytes + std::ssize(it->key()) + std::ssize(it->value());
      bytes_ += Append(it->key(), KeyFacts::Of(it->key(), it->value()), &shards_);
    }
  }
}

void KeyDirectory::VisitShard(const std::function<bool(std::string_view, const KeyFacts&)>& visit) {
  const size_t index = next_shard_++ % kDirectoryShards;
  const std::string known = std::exchange(shards_[index], {}), written = feed_->Take(index);
  bytes_ -= known.size();
  shards_[index].reserve(known.size() + known.size() / 8);
  std::vector<Entry> entries;
  Parse(known, &entries);
  Parse(written, &entries);
  const auto unsorted = std::is_sorted_until(entries.begin(), entries.end());
  std::stable_sort(unsorted, entries.end());
  std::inplace_merge(entries.begin(), unsorted, entries.end());
  for (size_t i = 0; i < entries.size(); ++i) {
    if (i + 1 < entries.size() && entries[i] == entries[i + 1]) continue;
    const std::string_view key = entries[i].second;
    KeyFacts facts;
    std::memcpy(&facts, key.data() + key.size(), sizeof facts);
    if (facts.version != 0 && visit(key, facts)) bytes_ += Append(key, facts, &shards_);
  }
}

void KeyDirectory::Restart(uint64_t epoch) {
  epoch_ = epoch;
  db_ = 0;
  position_.clear();
  bytes_ = 0;
  for (std::string& shard : shards_) std::string().swap(shard);
}

void KeyDirectory::Clear() {
  feed_->Close();
  Restart(0);
  max_keys_ = INT64_MAX;
}

}  // namespace metastore::eviction
