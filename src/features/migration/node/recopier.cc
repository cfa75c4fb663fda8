#include "features/migration/node/recopier.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/parse.h"
#include "engine/core/view.h"
#include "features/migration/state/records.h"
#include "rdb/chunk.h"
#include "rdb/rdb.h"
#include "rdb/rdb_format.h"
#include "rdb/value_reader.h"
#include "resp/refusal.h"

namespace metastore::migration {
namespace {

using std::chrono::steady_clock;

constexpr size_t kRepliesPerKey = 3;
// DUMP blocks the source, so a round is followed by a pause of this many times its duration.
constexpr int kPauseFactor = 4;
constexpr std::chrono::milliseconds kMinPause(5);

Status CannotCopy(const StaleKeys::Key& key, std::string_view cause) {
  return Status::Corruption(fmt::format("cannot copy the key '{}' in database {} again: {}",
                                        Printable(key.second, 128), key.first, cause));
}

// An unknown command, such as a renamed MOVE, may have taken a stale key to a database that does
// not exist here. Its copy would then delete the key.
Status CheckDatabases(const StaleKeys::Key& key, std::string_view info) {
  for (const std::string& line : SplitAtAny(info, "\r\n")) {
    uint64_t db = 0;
    if (line.starts_with("db") && ParseUint64(line.substr(2, line.find(':') - 2), &db) &&
        db >= engine::kDatabases) {
      return CannotCopy(key, fmt::format("the source has keys in database {}; move them to a "
                                         "database below {}, and repeat REPLICAOF with FLUSH",
                                         db, engine::kDatabases));
    }
  }
  return Status::Ok();
}

// kNotFound: its type is not supported.
Status AddValue(const StaleKeys::Key& key, std::string_view payload, int64_t expire_at_ms,
                rdb::ChunkBuilder* chunks) {
  if (!types::HasValidFooter(payload)) return CannotCopy(key, "its DUMP has a wrong checksum");
  rdb::KeyHeader header = {static_cast<int>(key.first), key.second, std::nullopt};
  if (expire_at_ms > 0) header.expire_at_ms = expire_at_ms;
  uint64_t version = 0;
  rdb::Input(payload.substr(payload.size() - rdb::kFooterBytes)).Little(2, &version);
  rdb::Input in(payload.substr(1, payload.size() - rdb::kFooterBytes - 1));
  rdb::Decoder decoder(&in);
  Status added;
  rdb::ValueReader reader(
      &decoder, {static_cast<uint16_t>(version), engine::kMachineVersion, rdb::kPieceBytes},
      [&](rdb::Piece& piece) { return (added = chunks->AddPiece(header, piece)).ok(); });
  if (!reader.Read(static_cast<uint8_t>(payload[0]))) {
    return added.ok() ? CannotCopy(key, decoder.cause()) : added;
  }
  if (reader.unsupported().empty()) return Status::Ok();
  return {Code::kNotFound, "its type is not supported: " + reader.unsupported()};
}

}  // namespace

// Keys that commands use together make each other stale in turn, until one round has them all.
void Recopier::ChooseKeys(const StaleKeys& stale) {
  const bool has_spread = std::exchange(spreads_, stale.spreads) != stale.spreads;
  if (!has_spread || keys_.size() > kMaxKeysPerRound) keys_.clear();
  std::vector<std::pair<StaleKeys::Key, uint64_t>> all(stale.offsets.begin(), stale.offsets.end());
  std::ranges::sort(all, {}, [](const auto& each) { return each.second; });
  all.resize(std::min(all.size(), kMaxKeysPerRound));
  for (auto& [key, offset] : all) keys_.insert(std::move(key));
}

Status Recopier::Fetch(client::Client* source, const StaleKeys& stale,
                       std::string_view replication_id, bool is_cluster) {
  const auto started = steady_clock::now();
  ChooseKeys(stale);
  // A transaction of a Redis Cluster is limited to one slot.
  std::map<int, std::vector<StaleKeys::Key>> groups;
  for (const auto& key : keys_) groups[is_cluster ? KeySlot(key.second) : 0].push_back(key);
  if (is_cluster) static_cast<void>(source->Call({"READONLY"}));
  for (const auto& [slot, keys] : groups) {
    source->Send({"MULTI"});
    source->Send({"INFO", "replication", "keyspace"});
    for (const auto& [db, name] : keys) {
      source->Send({"SELECT", std::to_string(db)});
      source->Send({"DUMP", name});
      source->Send({"PEXPIRETIME", name});
    }
    source->Send({"EXEC"});
  }
  for (auto& [slot, keys] : groups) {
    Copy copy = {std::move(keys)};
    const size_t count = 1 + kRepliesPerKey * copy.keys.size();
    for (size_t i = 0; i < count + 2; ++i) {
      Result<resp::Value> reply = source->Receive();
      RETURN_IF_ERROR(reply.status());
      // Other errors pass, such as LOADING and CLUSTERDOWN.
      if (reply->IsError()) {
        const Status refused = CannotCopy(copy.keys[0], reply->text);
        const bool is_final =
            resp::Refusal::Parse(reply->text).cause == resp::Cause::kNoPermission ||
            reply->text.starts_with("ERR");
        return is_final ? refused : Status::IoError(refused.message());
      }
      copy.replies = std::move(reply->children);
    }
    if (copy.replies.size() != count ||
        client::InfoField(copy.replies[0].text, "master_replid") != replication_id ||
        !ParseUint64(client::InfoField(copy.replies[0].text, "master_repl_offset"), &copy.offset)) {
      return Status::IoError("the source has sent copies of keys without an offset in its stream");
    }
    if (!skips_unsupported_) RETURN_IF_ERROR(CheckDatabases(copy.keys[0], copy.replies[0].text));
    copies_.push_back(std::move(copy));
  }
  const auto now = steady_clock::now();
  ready_at_ = now + kMinPause + kPauseFactor * (now - started);
  return Status::Ok();
}

Status Recopier::OnOffset(uint64_t offset) {
  for (; !copies_.empty() && copies_.front().offset <= offset; copies_.pop_front()) {
    if (copies_.front().offset == offset) RETURN_IF_ERROR(Emit(copies_.front()));
  }
  return Status::Ok();
}

Status Recopier::Emit(const Copy& copy) const {
  RETURN_IF_ERROR(emit_({Step::Kind::kBeginCopies}));
  rdb::ChunkBuilder chunks([this](const std::string& chunk) {
    if (chunk.size() > kMaxStepBytes) return Status::Corruption("an element is too large");
    return emit_({Step::Kind::kChunk, chunk});
  });
  std::string copied;
  const resp::Value* reply = &copy.replies[1];
  for (const StaleKeys::Key& key : copy.keys) {
    // SELECT fails for a database that the source does not have.
    const bool exists = !reply[0].IsError() && !reply[1].IsNull();
    if (exists && (reply[1].IsError() || reply[2].IsError())) {
      return CannotCopy(key, reply[reply[1].IsError() ? 1 : 2].text);
    }
    const Status added =
        exists ? AddValue(key, reply[1].text, reply[2].integer, &chunks) : Status::Ok();
    if (added.code() != Code::kNotFound) RETURN_IF_ERROR(added);
    if (!added.ok() && !skips_unsupported_)
      return CannotCopy(key, added.message() + std::string(kSkipAdvice));
    PutFields(&copied, key.first, key.second, exists && added.ok());
    reply += kRepliesPerKey;
  }
  RETURN_IF_ERROR(chunks.Flush());
  return emit_({Step::Kind::kEndCopies, copied});
}

}  // namespace metastore::migration
