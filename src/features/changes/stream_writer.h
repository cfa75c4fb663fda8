// StreamWriter: gathers the changes of a log entry and appends them to the change stream in the
// same Txn. Appending many at once spares each command the stream's record and its trimming.
//
// Between log entries nothing is pending, and all of its state can be read back from the Txn. The
// system record 'z' keeps the last ID while the stream is off, so no ID is used twice. Apply role.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "engine/core/txn.h"
#include "features/changes/change.h"
#include "features/changes/stream_settings.h"

namespace metastore::changes {

// An error reply if the key holds other data, and so cannot become the change stream.
Status CheckStreamKey(const engine::View& view, std::string_view key);

class StreamWriter final : public engine::KeyOwner {
 public:
  explicit StreamWriter(engine::Txn* txn);

  bool on() const { return settings_.on(); }

  // No save point may be open for these two.
  void FollowSettings();
  void Append();
  // `event` is kSlotsOut or kSlotsIn.
  void AddMarker(std::string_view event, const MoveMarker& marker);

  bool has_pending() const { return !pending_.empty() || stream_was_written_ || gap_is_due_; }
  // Whether Append may wait until after a command that touches only keys among its arguments.
  bool MayDefer(std::span<const std::string_view> args) const;

  std::string_view key() const override { return settings_.key; }
  void OnPut(int db, std::string_view key, const types::Header& header,
             std::string_view payload) override;
  void OnRemove(int db, std::string_view key, engine::Removal cause) override;
  void OnTouchDatabase(int db) override;
  void OnFlush(int db) override;
  void OnSwap(int db, int other_db) override;
  void OnAllRevised() override;
  // Until the next call, consecutive writes of one key are one change.
  void BeginCommand() override { may_replace_last_ = false; }
  std::string_view Objection() override { return StreamIsIntact() ? "" : engine::kStreamKeyError; }
  bool Recognizes(int db, std::string_view key) const override;
  void RollBackTo(uint64_t revision) override;

 private:
  struct Pending {
    uint64_t revision;
    int64_t db;
    size_t offset;  // of the encoded entry in bytes_
    size_t key_offset;
    size_t key_bytes;
  };

  // False after a write that deleted or replaced the stream, appended to it or gave it a TTL.
  bool StreamIsIntact();
  // Also notes a write to the stream itself.
  bool ShouldRecord(int db, std::string_view key);
  void Add(Change change);
  void DropLast();
  types::StreamId NextId();
  types::WritableStream OpenStream();
  void Trim(types::WritableStream& stream) const;
  void StoreLastId();
  void StartStream();
  void AppendPending();

  engine::Txn* const txn_;
  StreamSettings settings_;
  types::StreamId last_id_;
  std::vector<Pending> pending_;
  std::string bytes_;
  bool may_replace_last_ = false;
  bool stream_was_written_ = false;  // by others, since the last Append
  bool gap_is_due_ = false;
  bool touched_database_had_keys_ = false;
};

}  // namespace metastore::changes
