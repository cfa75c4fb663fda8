// A memtable for keys that begin with a hash, as those of Family::kMeta do
// (docs/internals/encoding.md).
//
// RocksDB's own memtable is a skip list: with a million keys an insertion compares some 25 entries,
// and most of these wait for memory. Where the order of the keys is that of a hash, the place of a
// key can be computed: an array of slots divides the range of the hash, and a slot has a few
// entries in a sorted list. All slots together are in the order of the keys, so that iterating is
// as easy as in a skip list. A slot that gets many entries, since one key has many versions or
// since keys are no hash's neighbours, has levels of an index above its list, and is a skip list
// then (W. Pugh 1990; the index stands beside the entries as in Java's ConcurrentSkipListMap).
//
// One thread writes and any number read, without locks. Entries are never removed.
#pragma once

#include <rocksdb/memtablerep.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

namespace metastore::engine {

// `write_buffer_bytes`: about how large a memtable becomes. For databases that compare keys as
// bytes and whose option allow_concurrent_memtable_write is off.
std::shared_ptr<rocksdb::MemTableRepFactory> NewHashMemTableFactory(size_t write_buffer_bytes);

// What this thread is to insert next, in this order. The memtable then has their places fetched
// into the processor's caches together, where insertions would wait for memory one after the other.
// The keys must last until they are inserted or another call follows.
void AnnounceInserts(std::span<const std::string_view> keys);

// Iterators that this thread opens in its scope are read at that sequence number or a later one.
// They jump over the versions of a key that a visible one hides, which RocksDB would step through.
class VisibleThrough {
 public:
  explicit VisibleThrough(uint64_t sequence);
  ~VisibleThrough();
  VisibleThrough(const VisibleThrough&) = delete;
  VisibleThrough& operator=(const VisibleThrough&) = delete;
};

}  // namespace metastore::engine
