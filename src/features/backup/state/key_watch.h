// KeyWatch: finds the items of a log entry that change one key, for `metaStore log --key`. It
// writes nothing, and only a replay starts it. Apply role.
//
// It compares the key's record before and after each item, so it needs to know no command. The
// record holds the key's revision, which every write raises. Notifications add what the comparison
// cannot tell: why a key was removed, and that it existed only during the item.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "machine/feature.h"
#include "raft/types.h"

namespace metastore::backup {

struct KeyChange {
  uint64_t command = 1;  // as in LogPoint
  raft::NodeId node = 0;
  std::optional<replica::Item> item;  // none: it happened between items; points into the entry
  int db = 0;
  std::string_view effect;  // such as "deleted"
};
using KeyChanges = std::vector<KeyChange>;

class KeyWatch final : public replica::Feature, private engine::KeyObserver {
 public:
  // Without a `db`, it watches the key in all databases.
  void Start(std::string key, std::optional<int> db);
  // Call these before and after an entry is applied.
  void Expect(const raft::Entry& entry) { entry_ = entry.Data(); }
  KeyChanges Take();

  void BeginEntry() override;
  void BeginBatch(const replica::BatchHeader& header) override;
  void BetweenItems(const replica::Item* next) override;

 private:
  struct Watched {
    std::string record;                      // empty: the key is not stored
    std::optional<uint64_t> groups;          // types::GroupsToken
    std::optional<engine::Removal> removal;  // the first one since the last comparison
  };

  void OnRemove(int db, std::string_view key, engine::Removal cause) override;
  bool MayChangeGroups() const;
  void Compare();

  std::string key_;
  std::map<int, Watched> watched_;  // by database; empty until Start
  std::string_view entry_;
  replica::EntryReader reader_{{}};  // at the running batch
  replica::BatchHeader batch_;
  uint64_t last_command_ = 0;  // the position of the item that began last
  KeyChange running_;
  KeyChanges changes_;
};

}  // namespace metastore::backup
