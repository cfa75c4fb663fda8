// DroppedCommands: the commands of killed clients that are in the log and will be skipped. They are
// replicated state, because a restart or a snapshot may fall between the long script that put them
// in force and the commands themselves. Apply role.
//
//   key := 'D'    value := (node:varint incarnation:varint seq:varint size:varint drop)*
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <tuple>
#include <vector>

#include "base/status.h"
#include "engine/core/txn.h"
#include "machine/verdicts/verdict.h"

namespace metastore::replica {

// Requests beyond this many ranges are ignored, and their commands run.
inline constexpr size_t kMaxDroppedRanges = 1 << 16;

Status CheckDroppedCommands(const engine::View& view);

class DroppedCommands {
 public:
  struct Command {
    uint64_t node = 0;
    uint64_t incarnation = 0;
    uint64_t lane = 0;
    uint64_t ticket = 0;
    uint64_t number = 0;
  };
  // Whether the session that sent the request has been applied up to it, or has been replaced.
  using IsPast = std::function<bool(const Drop&)>;

  void Load(const engine::View& view);
  bool empty() const { return drops_.empty(); }
  void Add(std::vector<Drop> drops);
  bool Contains(const Command& command) const;
  // Forgets the requests that are past, and stores the rest if anything has changed.
  void EndEntry(engine::Txn& txn, const IsPast& is_past);

 private:
  using Batch = std::tuple<uint64_t, uint64_t, uint64_t>;  // node, incarnation, seq
  using Start = std::tuple<uint64_t, uint64_t, uint64_t, uint64_t, uint64_t>;  // a Command

  void Index(const Drop& drop);

  std::map<Batch, Drop> drops_;
  std::map<Start, uint64_t> counts_;  // the ranges of drops_
  bool changed_ = false;
};

}  // namespace metastore::replica
