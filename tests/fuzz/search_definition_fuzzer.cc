// The arguments of FT.CREATE, and after a line "ALTER" those of FT.ALTER. An accepted definition is
// stored without loss, its rows agree with the keys, and the follower can index its documents.
#include "features/search/search.h"
#include "tests/fuzz/search_store.h"

namespace {

using namespace metastore;

void CheckEncoding(const search::Definition& definition) {
  std::string stored;
  definition.AppendTo(&stored);
  FUZZ_CHECK(search::Definition::Decode(stored) == definition);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  fuzz::Arguments create = fuzz::WithLines({"FT.CREATE", "i"}, fuzz::Bytes(data, size));
  fuzz::Arguments alter = {"FT.ALTER", "i"};
  if (const auto mark = std::ranges::find(create, "ALTER"); mark != create.end()) {
    alter.insert(alter.end(), mark + 1, create.end());
    create.erase(mark, create.end());
  }
  const Result<search::Definition> definition =
      search::Definition::Parse(commands::Args(create).subspan(2));
  if (!definition.ok()) return 0;
  CheckEncoding(*definition);
  const Result<search::Definition> altered =
      definition->Altered(commands::Args(alter).subspan(2), definition->rule_set);
  if (altered.ok()) CheckEncoding(*altered);

  fuzz::SearchStore store;
  if (store.Run(create).IsError()) return 0;
  store.Run(alter);
  FUZZ_CHECK(!store.Run({"FT.INFO", "i"}).IsError());
  FUZZ_CHECK(search::Search().CheckAgainstKeys(store.view(), store.view().databases()).empty());
  const fuzz::Arguments query = {"FT.SEARCH", "i", "runs|wor*", "WITHSCORES"};
  const resp::Value reply = store.Run(query);
  search::Follower follower({.directory = "", .max_bytes = 16 << 20, .min_documents = 1});
  while (follower.Advance(store.view(), 0)) continue;
  FUZZ_CHECK(store.Run(query) == reply);
  return 0;
}
