// ChangeRecorder: receives every change of the keyspace while the change stream is on
// (machine/changes/stream_writer.h). Unlike Events, what it records becomes replicated state, so
// all replicas must make the same calls. Apply role.
#pragma once

#include <cstdint>
#include <string_view>

namespace metastore::types {
struct Header;
}

namespace metastore::engine {

inline constexpr std::string_view kStreamKeyError =
    "ERR the change stream cannot be deleted, replaced, appended to or given a TTL while it is on, "
    "so the command had no effect. Use XTRIM, or first CONFIG SET change-stream \"\"";

enum class Removal : uint8_t { kDeleted, kExpired, kEvicted };

class ChangeRecorder {
 public:
  virtual ~ChangeRecorder() = default;

  // The stream's key in database 0. Flushes, swaps, imports and eviction leave it in place.
  virtual std::string_view stream_key() const = 0;

  // Each is called after the change, and may throw MemoryBudget::Exceeded.
  virtual void OnPut(int db, std::string_view key, const types::Header& header,
                     std::string_view payload) = 0;
  virtual void OnRemove(int db, std::string_view key, Removal cause) = 0;
  virtual void OnFlush(int db) = 0;
  virtual void OnSwap(int db, int other_db) = 0;
  // RAISEREV has given every key a new revision.
  virtual void OnAllRevised() = 0;

  // Until the next call, consecutive writes of one key are one change.
  virtual void BeginCommand() = 0;
  // False after a write that deleted or replaced the stream, appended to it or gave it a TTL.
  virtual bool StreamIsIntact() = 0;

  // Drops the changes with a later revision.
  virtual void RollBackTo(uint64_t revision) = 0;
};

}  // namespace metastore::engine
