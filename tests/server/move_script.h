// MoveScript: builds the requests of the directive `@move` in the golden scenarios. The scenario's
// group is shard 0. It first gives slots to shard 1, and then receives the same data back, so that
// one log has both sides of a move.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "engine/core/cluster_settings.h"
#include "features/sharding/state/directory_requests.h"
#include "features/sharding/state/shard_recovery/detach.h"
#include "features/sharding/state/slot_copy/slot_export.h"
#include "machine/shards/items.h"
#include "machine/shards/move_records.h"
#include "machine/spool_queue.h"

namespace metastore::server {

class MoveScript {
 public:
  using Request = std::pair<replica::ItemKind, std::string>;

  // `source` belongs to the node that sends the requests.
  Request Next(const std::vector<std::string>& words, const engine::View& view,
               const engine::Interest& source) {
    using shards::EncodeFields;
    using shards::MoveRequest;
    const std::string& step = words[1];
    move_ = shards::ReadOutgoing(view).value_or(move_);
    if (step == "register") return {shards::kDirectoryItem, Registration()};
    if (step == "activate") {
      return {shards::kDirectoryItem, EncodeFields(sharding::DirectoryRequest::kActivate, 1)};
    }
    if (step == "steps") return {shards::kStepsItem, Steps(view)};
    if (step == "begin") {
      const SlotSet slots(std::stoi(words[2]), std::stoi(words[3]));
      return Move(MoveRequest::kBegin, 1, slots.Encode(), 0, 0);
    }
    if (step == "freeze") return Move(MoveRequest::kFreeze, move_.id);
    if (step == "release") {
      TakeRecordedWrites(source);
      const std::string prepared = shards::Prepared{move_.frozen_ms, {}}.Encode();
      if (words.size() == 2) return Move(MoveRequest::kRelease, move_.id, prepared);
      return Move(MoveRequest::kRelease, move_.id, prepared, std::stoi(words[2]));
    }
    if (step == "release-counted") {
      const shards::Prepared prepared = {move_.frozen_ms, sharding::CountKeys(view, move_.slots)};
      return Move(MoveRequest::kRelease, move_.id, prepared.Encode());
    }
    if (step == "park") return Move(MoveRequest::kPark, move_.id);
    if (step == "abort") return Move(MoveRequest::kAbort, move_.id, std::string("by the script"));
    if (step == "forget") return Move(MoveRequest::kForget, move_.id);
    if (step == "accept") return Move(MoveRequest::kAccept, Reversed().Encode());
    if (step == "accept-late") {
      shards::Outgoing late = Reversed();
      late.epoch = move_.epoch;
      return Move(MoveRequest::kAccept, late.Encode());
    }
    if (step == "prepare") return Move(MoveRequest::kPrepare, 1, move_.id, count_, kVersion);
    CHECK_MSG(step == "decide", "unknown step " + step);
    return Move(MoveRequest::kDecide, Reversed().Encode());
  }

  // Takes the snapshot that "steps" sends, before the writes that are recorded from now on.
  void Export(const engine::View& view, const engine::Interest& source) {
    move_ = shards::ReadOutgoing(view).value();
    TakeRecordedWrites(source);
    steps_.clear();
    count_ = 0;
    CHECK_OK(sharding::ExportSlots(view, move_.slots, 0, [this](const sharding::Step& step) {
      Add(step);
      return Status::Ok();
    }));
  }

 private:
  static constexpr uint8_t kVersion = engine::kSharding;

  template <class... Fields>
  static Request Move(const Fields&... fields) {
    return {shards::kMoveItem, shards::EncodeFields(fields...)};
  }

  static std::string Registration() {
    const std::string name(replica::kNodeNameSize, 'b');
    const replica::Topology members = {1, 1, 1, {{1, name, "other", 7000}}};
    return shards::EncodeFields(sharding::DirectoryRequest::kRegister, std::string("cluster"),
                                std::string("secret"), std::string(name.size(), 'a'), name,
                                replica::EncodeTopology(members));
  }

  void TakeRecordedWrites(const engine::Interest& source) {
    const auto entries = source.Shared<replica::SpoolQueue>().Take(move_.id, UINT64_MAX);
    CHECK_OK(entries.status());
    for (const replica::SpoolQueue::Entry& entry : *entries) {
      std::string_view rest = entry.steps;
      for (sharding::Step step; step.TakeFrom(&rest);) Add(step);
    }
  }

  void Add(const sharding::Step& step) {
    step.AppendTo(&steps_);
    ++count_;
  }

  std::string Steps(const engine::View& view) const {
    const std::string settings = sharding::ReplaySettings(engine::ReadClusterSettings(view));
    return shards::EncodeFields(1, move_.id, kVersion, settings, 0) + steps_;
  }

  shards::Outgoing Reversed() const {
    shards::Outgoing back = move_;
    std::swap(back.from, back.to);
    ++back.epoch;
    return back;
  }

  shards::Outgoing move_;  // the last one
  std::string steps_;
  uint64_t count_ = 0;
};

}  // namespace metastore::server
