// SharedState: the feature that keeps users and options equal on all shards (copy.h), and brings
// functions to the shards that need them (code.h). These are the requests of a kSharedStateItem:
//
// In shard 0's log; the reply is the command's own reply and the copy that includes its effect:
//   kChangeUsers   items                  ACL commands, as a BatchBuilder encodes them
//   kChangeOptions values                 -> reply:bytes copy
// In any shard's log; the reply is the encoded Holdings:
//   kReport
//   kCheckOptions  values                 an error if this shard could not take them
//   kStoreCopy     copy
//   kAddCode       record
//   kEndCode
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "machine/feature.h"
#include "machine/shards/participant.h"

namespace metastore::sharding {

// A shard refuses a copy with options that are newer than both this version and its own.
inline constexpr uint8_t kOldestCopyVersion = engine::kHttpScripts;
inline constexpr std::string_view kUnreadableCopy =
    "this shard cannot read the users and options; upgrade it";

// Stored in the log: never renumber.
enum class SharedRequest : uint8_t {
  kChangeUsers = 0,
  kChangeOptions = 1,
  kReport = 2,
  kCheckOptions = 3,
  kStoreCopy = 4,
  kAddCode = 5,
  kEndCode = 6,
};

inline std::string EncodeRequest(SharedRequest request, std::string_view body = {}) {
  return std::string(1, static_cast<char>(request)).append(body);
}

class SharedState final : public replica::Feature, public shards::Participant {
 public:
  std::vector<replica::ItemType> ItemTypes() const override;
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  void OnSettingsChanged() override;
  std::vector<replica::RecordType> RecordTypes() const override;

  uint8_t tag() const override { return 4; }
  std::string Requirements(const engine::View& view) const override;
  Status CheckRequirements(const engine::View& view, std::string_view requirements) const override;
  Status ExportSlots(const engine::View& view, const SlotSet& slots,
                     const Emit& emit) const override;
  Status ImportRecord(const shards::Incoming& move, std::string_view record) override;

  // Takes the users and options, unless the shard's own are as new.
  Status StoreCopy(std::string_view encoded);

 private:
  Result<std::string> Change(SharedRequest request, std::string_view body, bool own);
  // These two return the reply for the client.
  Result<std::string> ChangeUsers(std::string_view items);
  Result<std::string> ChangeOptions(std::string_view encoded);
  Status Follow(SharedRequest request, std::string_view body);
};

}  // namespace metastore::sharding
