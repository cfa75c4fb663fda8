// The users and options that all shards share. Shard 0 keeps the original and counts its changes.
// Every other shard stores a whole copy and replaces it only by a newer one, so anyone may send a
// copy, and may repeat it.
//
//   '+shared:' := incarnation changes has_code                    numbers are varints
//   copy       := incarnation changes options:bytes (name:bytes user:bytes)*
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "commands/core/command_spec.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/txn.h"

namespace metastore::shards {

inline constexpr std::string_view kSharedStateKey = "+shared:";

// A shard without a copy has the lowest one.
struct CopyVersion {
  uint64_t incarnation = 0;  // of shard 0, whose counter goes back when it is restored
  uint64_t changes = 0;
  friend auto operator<=>(const CopyVersion&, const CopyVersion&) = default;
};

// What a shard has.
struct Holdings {
  std::string Encode() const;
  static std::optional<Holdings> Decode(std::string_view bytes);

  CopyVersion version;
  bool has_code = false;  // the functions and scripts that shard 0 had when this shard was added
};

struct SharedCopy {
  static SharedCopy Of(const engine::View& view);
  std::string Encode() const;
  static std::optional<SharedCopy> Decode(std::string_view bytes, commands::CommandFinder find);
  // Of the users and options alone.
  std::string Digest() const;

  CopyVersion version;
  engine::SettingValues options;
  std::map<std::string, std::string, std::less<>> users;  // as they are stored, by name
};

enum class CopyRole : uint8_t { kUnsharded, kOriginal, kCopy };
CopyRole CopyRoleOf(const engine::View& view);

Holdings ReadHoldings(const engine::View& view);
void WriteHoldings(engine::Txn& txn, const Holdings& holdings);
// Call it with each change of the users or options. It counts only on an attached shard 0.
void CountChange(engine::Txn& txn);
// Leaves unchanged users alone, so that their clients notice nothing.
void ReplaceUsers(engine::Txn& txn, const SharedCopy& copy);

// For a change that has reached the log of a shard with CopyRole::kCopy.
Status NotTheOriginal();

}  // namespace metastore::shards
