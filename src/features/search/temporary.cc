#include "features/search/temporary.h"

#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/parse.h"

namespace metastore::search {
namespace {

struct Queried {
  Mutex mutex;
  std::set<std::string> names GUARDED_BY(mutex);
};

Queried& QueriedIndexes() {
  static Queried queried;
  return queried;
}

}  // namespace

bool ApplyIdleItem(engine::Txn& txn, commands::Args args) {
  std::optional<LastUse> use = FindLastUse(txn, args[0]);
  if (!use) return false;
  if (args.size() == 1) SaveLastUse(txn, args[0], {txn.entry_index()});
  std::vector<uint64_t> numbers;
  for (const std::string_view word : args.subspan(1)) {
    if (!ParseUint64(word, &numbers.emplace_back())) return false;
  }
  if (numbers.size() < 2 || numbers[0] != use->entry) return false;
  const std::set<uint64_t> members(numbers.begin() + 1, numbers.end());
  use->voters.insert(numbers[1]);
  std::erase_if(use->voters, [&](uint64_t voter) { return !members.contains(voter); });
  SaveLastUse(txn, args[0], *use);
  return use->voters == members;
}

void NoteQuery(const Index& index) {
  if (index.definition.idle_s == 0) return;
  Queried& queried = QueriedIndexes();
  const MutexLock lock(queried.mutex);
  queried.names.insert(index.name);
}

std::set<std::string> TakeQueriedIndexes() {
  Queried& queried = QueriedIndexes();
  const MutexLock lock(queried.mutex);
  return std::exchange(queried.names, {});
}

}  // namespace metastore::search
