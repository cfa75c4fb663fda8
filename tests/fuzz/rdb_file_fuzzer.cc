// An RDB file. If it is valid, it must load both as whole values and in small pieces, and
// whatever is loaded must export to a valid file.
#include "tests/fuzz/fuzzer.h"
#include "tests/support/memory_txn.h"
#include "tests/support/rdb_loading.h"

using namespace metastore;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  // A checksum of 0 is not verified.
  const std::string file = std::string(fuzz::Bytes(data, size)).append(8, '\0');
  const auto whole = test::ChunksOf(file, 1 << 30);
  const auto split = test::ChunksOf(file, 200, 7);
  FUZZ_CHECK(split.ok() || !whole.ok());
  // MemoryTxn copies the state for each chunk.
  if (!split.ok() || split->size() > 300) return 0;
  test::MemoryTxn first, second;
  FUZZ_CHECK(test::LoadChunks(second, *split).ok() || !whole.ok());
  FUZZ_CHECK(test::ChunksOf(test::FileOf(second)).ok());
  if (!whole.ok()) return 0;
  FUZZ_CHECK(test::LoadChunks(first, *whole).ok());
  FUZZ_CHECK(test::ChunksOf(test::FileOf(first)).ok());
  FUZZ_CHECK(first.Counts(0).keys == second.Counts(0).keys);
  return 0;
}
