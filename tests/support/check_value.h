// What `metaStore check` finds wrong with a value.
#pragma once

#include <string_view>

#include "types/core/keyspace.h"
#include "types/core/module_type.h"
#include "types/hash.h"
#include "types/list.h"
#include "types/set.h"
#include "types/sorted_set.h"
#include "types/stream.h"

namespace metastore::test {

inline Status CheckValue(const engine::View& view, int db, std::string_view key) {
  const std::optional<types::Record> record = types::Find(view, db, key);
  if (!record) return Status::NotFound();
  if (record->header().type == types::Type::kString) return Status::Ok();
  std::string_view rest = record->payload();
  const types::CollectionHeader header = types::CollectionHeader::Take(&rest);
  switch (record->header().type) {
    case types::Type::kString:
      break;
    case types::Type::kList:
      return types::CheckList(view, header, rest);
    case types::Type::kSet:
      return types::CheckSet(view, header, rest);
    case types::Type::kZset:
      return types::CheckSortedSet(view, header, rest);
    case types::Type::kHash:
      return types::CheckHash(view, record->header(), header, rest);
    case types::Type::kStream:
      return types::CheckStream(view, header, rest);
  }
  const types::ModuleType* module = types::FindModuleType(record->header().type);
  if (module == nullptr) return Status::Corruption("a type that is not there");
  return module->Check(view, header, rest);
}

}  // namespace metastore::test
