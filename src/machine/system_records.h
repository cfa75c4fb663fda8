// The kinds of record in Family::kSystem, each with the check of its owner.
#pragma once

#include <string_view>
#include <vector>

namespace metastore::replica {

struct SystemRecord {
  std::string_view key;
  std::string_view name;  // the key after its prefix
  std::string_view value;
};

struct RecordType {
  // No prefix may begin another. A new feature uses '+', its name and ':', as in "+quota:".
  std::string_view prefix;
  // Null: only a check of the whole state can judge these records.
  bool (*is_valid)(SystemRecord record) = nullptr;
  std::string_view problem = {};  // "{}" stands for the key
};

// For a kind that has one record, whose key is the prefix.
template <auto Decode>
bool IsSingle(SystemRecord record) {
  return record.name.empty() && static_cast<bool>(Decode(record.value));
}
inline bool NamesDatabasePrefix(SystemRecord record) {
  return record.name.size() == 1 && record.name != "\xff";
}

// Those of the centre and of lower tiers, followed by those of the features.
std::vector<RecordType> AllRecordTypes();

}  // namespace metastore::replica
