// The arguments of FT.HYBRID. The reply is the same with and without derived state.
#include "tests/fuzz/search_store.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace metastore;
  static fuzz::TwinIndexes indexes;
  const resp::Value reply = indexes.Ask("FT.HYBRID", fuzz::Bytes(data, size));
  FUZZ_CHECK(reply.IsError() ||
             reply.children.at(1).integer >= std::ssize(reply.children.at(3).children));
  return 0;
}
