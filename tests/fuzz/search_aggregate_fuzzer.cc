// The arguments of FT.AGGREGATE, with their expressions. The reply is an error, or a count and up
// to as many rows of names and values. It is the same with and without derived state.
#include "tests/fuzz/search_store.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace metastore;
  static fuzz::TwinIndexes indexes;
  const resp::Value reply = indexes.Ask("FT.AGGREGATE", fuzz::Bytes(data, size));
  if (reply.IsError()) return 0;
  const bool has_cursor = reply.children.at(0).type == resp::Type::kArray;
  const std::vector<resp::Value>& rows = (has_cursor ? reply.children[0] : reply).children;
  FUZZ_CHECK(rows.at(0).integer >= std::ssize(rows) - 1);
  for (const resp::Value& row : rows) FUZZ_CHECK(row.children.size() % 2 == 0);
  return 0;
}
