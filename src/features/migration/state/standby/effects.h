// Effects: the commands that repeat on a standby what one log entry did, as RESP. A rollback of the
// Txn takes them back. Apply role.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>

#include "commands/core/context.h"
#include "features/migration/state/portable_libraries.h"
#include "types/core/element_observer.h"
#include "types/stream.h"

namespace metastore::migration {

// What the standbys can hold.
struct alignas(4) Abilities {
  uint16_t rdb_version = 0;
  bool has_modules = false;
  Loader loader = Loader::kRedis;
  bool operator==(const Abilities&) const = default;
};

class Effects final : public types::ElementObserver {
 public:
  using Words = std::initializer_list<std::string_view>;

  Effects(engine::Txn* txn, Abilities abilities) : txn_(*txn), abilities_(abilities) {}

  // The command consists of `words` and then `more`.
  void Add(int db, Words words, commands::Args more = {});
  // These send the present state. With `if_within_bytes`, a larger collection is skipped.
  void AddKey(types::KeyPlace place, std::optional<uint64_t> if_within_bytes = std::nullopt);
  void AddDeadline(types::KeyPlace place);
  void AddLibraries();
  // Fails unless the standby can hold what that version of the RDB format has added.
  bool Require(uint16_t rdb_version, types::KeyPlace place);
  // The stream cannot go on.
  void Fail(std::string reason);

  // The commands since the last call are applied together. No save point may be open.
  void EndItem();
  // Ends the entry.
  std::string Take();
  const std::string& failure() const { return failure_; }
  const Abilities& abilities() const { return abilities_; }

 private:
  void OnField(types::KeyPlace place, std::string_view field, std::optional<std::string_view> value,
               std::optional<int64_t> deadline_ms) override;
  void OnFieldErased(types::KeyPlace place, std::string_view field) override;
  void OnAppend(types::KeyPlace place, types::StreamId id, commands::Args fields) override;
  void OnMessage(types::KeyPlace place, const types::ProducerMessage& message) override;
  void BeforeTrim(types::KeyPlace place, const types::Stream& stream, types::StreamId first,
                  uint64_t count) override;
  void OnTrimmed(types::KeyPlace place, uint64_t length) override;
  void OnSaved(types::KeyPlace place, const types::Stream& stream) override;
  void OnConsumer(types::KeyPlace place, std::string_view group,
                  std::string_view consumer) override;
  void OnPending(types::KeyPlace place, std::string_view group, std::string_view consumer,
                 types::StreamId id, const types::PendingEntry& pending) override;
  void OnAcknowledged(types::KeyPlace place, std::string_view group, types::StreamId id) override;
  void BeforeGroupSave(types::KeyPlace place, const types::Stream& stream, std::string_view name,
                       const types::StreamGroup& group) override;
  void OnEdit(int db, commands::Args command) override { Add(db, {}, command); }
  void OnReplaced(types::KeyPlace place) override { AddKey(place); }

  std::string WallTime(int64_t deadline_ms) const;

  engine::Txn& txn_;
  const Abilities abilities_;
  std::string entry_;
  int selected_db_ = -1;   // at the end of entry_
  size_t item_begin_ = 0;  // in entry_
  size_t item_commands_ = 0;
  std::string failure_;
  // The last entry that a trim has removed after a gap, in the stream that is being written.
  std::optional<types::StreamId> last_trimmed_;
  size_t libraries_hash_ = 0;  // of those that were sent last
};

}  // namespace metastore::migration
