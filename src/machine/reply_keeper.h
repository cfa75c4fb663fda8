// ReplyKeeper: bounds the memory of the replies that apply makes for this node's clients. A
// committed command cannot wait for its client to read, so a reply that has no room in memory goes
// to disk. A placeholder takes its place in the batch's replies, either as a whole reply or as an
// element of a transaction's. Nothing here affects replicated state. Apply role.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "disk/spill_file.h"
#include "machine/batch.h"

namespace metastore::replica {

// The bytes that `value` stands for, if it is a placeholder in `batch`; otherwise null.
std::shared_ptr<const SpilledBytes> FindSpilled(const BatchReply& batch, std::string_view value);

class ReplyKeeper {
 public:
  // Returns null for a lane that takes replies of any size.
  using FindLane = std::function<const LaneSink*(Lane)>;
  void set_lanes(FindLane find_lane) { find_lane_ = std::move(find_lane); }

  // `batch` is null for a batch of another node. It outlives the calls for its commands.
  void BeginBatch(Lane lane, BatchReply* batch);
  // The reply of a command in a transaction is in *replies from `start` on.
  void KeepElement(size_t start, std::string* replies);
  // The reply of a command or transaction is in the batch's bytes from `start` on.
  void Keep(size_t start, bool is_transaction);
  // The lanes have been given all replies so far.
  void OnDelivered() { undelivered_bytes_ = 0; }

 private:
  // Returns what takes the place of the reply, unless it stays in memory behind `held_bytes`.
  std::optional<std::string> Replace(std::string_view reply, size_t held_bytes);
  void KeepFirstElements(size_t start);

  FindLane find_lane_;
  const LaneSink* lane_ = nullptr;
  BatchReply* batch_ = nullptr;
  size_t undelivered_bytes_ = 0;
};

}  // namespace metastore::replica
