// What the consumer groups of a stream still need of its entries, for the ACKED and DELREF options.
// A group references an entry that is pending in it, or that it has not been given yet.
#pragma once

#include <cstdint>
#include <list>
#include <optional>

#include "types/stream.h"

namespace metastore::types {

// Opens every group of the stream, so no other WritableGroup may be open at the same time.
class StreamReferences {
 public:
  explicit StreamReferences(WritableStream* stream);

  bool IsReferenced(StreamId id) const;
  // Acknowledges the entry in every group.
  void ErasePending(StreamId id);

  // Both remove at most `limit` entries up to `last`, oldest first, and return how many.
  uint64_t TrimUnreferenced(StreamId last, uint64_t limit);
  uint64_t TrimWithPending(StreamId last, uint64_t limit);

  // Writes the groups that changed, but not the stream.
  void Save();

 private:
  struct Group {
    WritableGroup group;
    bool changed = false;
  };

  // The lowest ID from `first` to `last` that is pending in any group.
  std::optional<StreamId> FirstPending(StreamId first, StreamId last) const;
  // The first entry in that range that is pending in no group.
  std::optional<StreamId> FirstAcknowledged(StreamId first, StreamId last) const;

  WritableStream* const stream_;
  std::list<Group> groups_;
  StreamId delivered_id_ = kMaxStreamId;  // every group has been given the entries up to here
};

}  // namespace metastore::types
