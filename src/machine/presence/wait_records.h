// The records of the wait queues, in Family::kSystem.
//
//   wait    := 'h' 'w' node:be64 id:be64   value := order:varint db:u8 protocol:u8 user:bytes
//                                                   argument:bytes*
//   renewal := 'h' 'n' node:be64 id:be64   value := order:varint rank:varint variation
//   shape   := 'h' 't' node:be64 id:be64   value := that of a wait
//   round   := 'h' 'r' db:u8 key           value := index:varint order:varint node:varint*
//   served  := 'h' 's' node:be64           value := waits:varint
//   exposed := 'h' 'x' key                 value := nothing
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/status.h"
#include "commands/core/command_spec.h"
#include "engine/core/txn.h"

namespace metastore::replica {

struct WaitId {
  uint64_t node = 0;
  uint64_t id = 0;
  friend auto operator<=>(const WaitId&, const WaitId&) = default;
};

// A blocked client's command.
struct Wait {
  std::vector<std::string_view> Args() const { return {args.begin(), args.end()}; }
  // Waits are served in this order.
  using Place = std::tuple<uint64_t, uint64_t, WaitId>;
  Place place() const { return {order, rank, id}; }

  WaitId id;
  uint64_t order = 0;  // of arrival
  // A renewed wait has the order of the last wait that had arrived through the log, and a rank
  // above 0 that its node has chosen. Its command is `args` with the variation (variations.h).
  uint64_t rank = 0;
  std::string variation = {};
  int db = 0;
  int protocol = 2;
  std::string user;
  std::vector<std::string> args;
  const commands::CommandSpec* spec = nullptr;
};

using WaitKey = std::pair<int, std::string>;  // database and key
using WaitKeyView = std::pair<int, std::string_view>;
struct WaitKeyOrder {
  using is_transparent = void;
  bool operator()(const WaitKeyView& a, const WaitKeyView& b) const { return a < b; }
};

// The serving of one key's queue after a write.
struct Round {
  uint64_t index = 0;  // of the write's entry; 0: there is no round
  uint64_t order = 0;
  std::set<uint64_t> vouched;  // the nodes whose waits it may serve
  friend bool operator==(const Round&, const Round&) = default;
};

struct WaitRecords {
  std::vector<Wait> waits;
  std::vector<Wait> shapes;
  std::map<WaitKey, Round> rounds;
  std::map<uint64_t, uint64_t> served;
};

// kCorruption: a record is malformed.
Result<WaitRecords> ReadWaitRecords(const engine::View& view, commands::CommandFinder find_command);

void PutWait(engine::Txn& txn, const Wait& wait);
void PutRenewal(engine::Txn& txn, const Wait& wait);
void DeleteWait(engine::Txn& txn, const Wait& wait);
void PutShape(engine::Txn& txn, const Wait& shape);
void DeleteShape(engine::Txn& txn, WaitId id);
// Deletes the record if there is no round.
void PutRound(engine::Txn& txn, const WaitKey& key, const Round& round);
void PutServed(engine::Txn& txn, uint64_t node, uint64_t waits);

// A key is exposed if an entry that does not name it can change it by serving a wait. Reads of it
// must not overtake entries (replica/roles/apply_backlog.h).
void SetExposed(engine::Txn& txn, std::string_view key, bool exposed);
bool IsExposed(const engine::View& view, std::string_view key);

}  // namespace metastore::replica
