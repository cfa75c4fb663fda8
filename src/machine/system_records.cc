#include "machine/system_records.h"

#include "acl/user.h"
#include "acl/user_store.h"
#include "engine/core/system_keys.h"
#include "machine/feature.h"
#include "raft/membership.h"
#include "types/core/loads.h"
#include "types/core/shadow_databases.h"
#include "types/core/watch.h"
#include "types/script_store.h"

namespace metastore::replica {
namespace {

constexpr size_t kNumberBytes = sizeof(uint64_t);

template <auto Decode>
bool Decodes(SystemRecord record) {
  return static_cast<bool>(Decode(record.value));
}

bool IsNumber(std::string_view value) { return value.size() == kNumberBytes; }

bool IsRevision(SystemRecord record) { return record.name.size() <= 1 && IsNumber(record.value); }

bool IsCounts(SystemRecord record) {
  return NamesDatabasePrefix(record) && engine::DecodeCounts(record.value);
}

bool IsSession(SystemRecord record) {
  return IsNumber(record.name) && record.value.size() >= 2 * kNumberBytes &&
         std::string_view("\1").starts_with(record.value.substr(2 * kNumberBytes));
}

bool IsMembership(std::string_view value) {
  return value.size() >= kNumberBytes && raft::DecodeMembership(value.substr(kNumberBytes)).ok();
}

bool IsRemovals(SystemRecord record) { return types::IsJournalRecord(record.key, record.value); }

// The script's ID and its place in the order of eviction, either way round.
bool IsScriptPlace(SystemRecord record) {
  return record.name.size() + record.value.size() == kNumberBytes + sizeof(types::ScriptId);
}

bool IsScriptSource(SystemRecord record) {
  const types::ScriptId id = types::ScriptIdOf(record.value);
  return record.name == std::string_view(id.data(), id.size());
}

bool AreShadows(std::string_view value) { return value.size() == engine::kDatabases; }

bool IsUser(SystemRecord record) {
  const auto no_commands = [](std::string_view) -> const commands::CommandSpec* { return nullptr; };
  return commands::User::Decode(record.name, record.value, no_commands).has_value();
}

}  // namespace

std::vector<RecordType> AllRecordTypes() {
  std::vector<RecordType> all = {
      {engine::kBorrowedVersionsKey, IsSingle<IsNumber>,
       "the record of borrowed versions does not decode"},
      {engine::kAppliedKey, IsSingle<engine::DecodeApplied>, "the applied index does not decode"},
      {engine::kEntrySettingsKey, IsSingle<engine::DecodeEntrySettings>,
       "the entry settings do not decode"},
      {engine::kDatabasesKey, IsSingle<engine::DecodeDatabases>,
       "the database map does not decode"},
      {engine::kMembershipKey, IsSingle<IsMembership>, "the membership does not decode"},
      {engine::kSessionPrefix, IsSession, "the session {} does not decode"},
      {engine::kRevisionKey, IsRevision, "the revision {} does not decode"},
      {engine::kCountsPrefix, IsCounts, "the key count {} does not decode"},
      {engine::kRemovalsPrefix, IsRemovals, "the journal of removals does not decode"},
      {engine::kLibraryPrefix, Decodes<types::IsLibraryRecord>, "the library {} does not decode"},
      {engine::kFunctionPrefix, Decodes<types::IsFunctionRecord>,
       "the function {} does not decode"},
      {engine::kScriptPrefix, IsScriptPlace, "the script {} does not decode"},
      {engine::kScriptOrderPrefix, IsScriptPlace, "the script {} does not decode"},
      {engine::kScriptSourcePrefix, IsScriptSource, "the script {} has another source"},
      {engine::kUserPrefix, IsUser, "the user {} does not decode"},
      {commands::kUserTotalsKey, IsSingle<commands::UserTotals::Decode>,
       "the count of the users does not decode"},
      {types::kLoadPrefix, Decodes<types::Load::Decode>, "the import {} does not decode"},
      {types::kStagedPrefix},
      {types::kShadowsKey, IsSingle<AreShadows>, "the shadow databases do not decode"},
  };
  for (const Feature* feature : Features()) {
    for (const RecordType& type : feature->RecordTypes()) all.push_back(type);
  }
  return all;
}

}  // namespace metastore::replica
