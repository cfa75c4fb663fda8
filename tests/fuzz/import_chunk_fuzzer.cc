// The argument of IMPORT CHUNK. It is either refused without effect, or leaves values that pass the
// offline check and export to a valid file.
#include "commands/scripting.h"
#include "tests/fuzz/fuzzer.h"
#include "tests/support/memory_txn.h"
#include "tests/support/rdb_loading.h"

using namespace metastore;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static commands::Scripting scripting([](std::string_view) { return nullptr; });
  test::MemoryTxn txn;
  commands::WriteContext ctx(txn, 0, {.scripting = &scripting});
  types::BeginLoad(txn, "id");
  const std::string before = txn.Dump();
  if (LoadChunk(ctx, "id", 0, fuzz::Bytes(data, size), commands::Existing::kReplace).ok()) {
    FUZZ_CHECK(test::ChunksOf(test::FileOf(txn)).ok());
  } else {
    FUZZ_CHECK(txn.Dump() == before);
  }
  return 0;
}
