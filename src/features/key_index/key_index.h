// KeyIndex: starts, builds and drops the index of key names (types/core/name_index.h).
//
// The index makes creating and deleting keys slower, so with `key-index auto` it exists only while
// it pays (balance.h).
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "machine/feature.h"

namespace metastore::key_index {

// args := ("room" | "full") gain:decimal      a node's report for the balance
//         avoidable records:decimal           the report of state machine 14
// Without a report it is a step of the leader's job.
inline constexpr replica::ItemKind kIndexNames{28};

struct SharedValues {
  std::string mode = "auto";
};

class KeyIndex final : public replica::Feature {
 public:
  std::vector<replica::ItemType> ItemTypes() const override { return {{kIndexNames}}; }
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  void OnSettingsChanged() override;
  void EndEntry() override;
  void AddJobs(const replica::jobs::JobOptions& options, replica::jobs::Jobs* jobs) const override;

  std::vector<replica::RecordType> RecordTypes() const override;
  std::vector<uint64_t> CollectionIds(const engine::View& view) const override;
  std::vector<std::string> Check(const engine::View& view) const override;
  std::vector<std::string> CheckAgainstKeys(const engine::View& view,
                                            const engine::DatabaseMap& databases) const override;
};

std::span<const commands::CommandSpec> Commands();

}  // namespace metastore::key_index
