// The replicated state of a live import. It exists from REPLICAOF host port until REPLICAOF NO ONE.
//
//   'j'            value := Plan
//   'j' source:u8  value := ImportProgress
//
// Fields are stored in the order of their declaration: numbers as varints, strings with a varint
// length, and the sources after their count. ImportProgress ends before `rules` unless they are
// set.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/server_info.h"
#include "commands/core/rule_set.h"
#include "engine/core/txn.h"
#include "features/migration/state/stale_keys.h"

namespace metastore::migration {

// The leader runs one thread for each source.
inline constexpr size_t kMaxSources = 128;
// All replication IDs of one metaStore cluster begin with the same digits.
inline constexpr size_t kClusterDigits = 24;
// Ends each of those IDs, and tells it from the random IDs of Redis.
inline constexpr std::string_view kIdSuffix = "57a2db";

struct Plan {
  // Whether the sources are the masters of a Redis Cluster.
  bool merges() const { return !sources.front().slots.empty(); }
  std::string Encode() const;
  static std::optional<Plan> Decode(std::string_view value);
  bool operator==(const Plan&) const = default;

  uint64_t generation = 0;  // changes with each REPLICAOF
  std::string cluster;      // that ran it; a cluster restored from a backup has another name
  // Both empty: masteruser and masterauth apply.
  std::string user;
  std::string password;
  bool uses_tls = false;
  std::string server_name;
  bool flush = false;  // all data is deleted when the first snapshot arrives
  std::vector<client::Master> sources;
  bool skips_unsupported = false;  // stored only if set, from engine::kOneConfiguration on
};

// Stored: never renumber.
// kOutdated: the data is an earlier state of the source, and stays until a new snapshot is
// complete.
enum class Copy : uint8_t { kNone = 0, kPartial = 1, kComplete = 2, kOutdated = 3 };
enum class LinkState : uint8_t { kDown = 0, kUp = 1, kFailed = 2 };

struct ImportProgress {
  // "connecting", "loading", "streaming" or "failed".
  std::string_view Phase() const;
  // The offset up to which no write is missing.
  uint64_t SettledOffset() const;
  bool is_of_metastore() const { return replication_id.ends_with(kIdSuffix); }
  bool has_rules() const { return rules != commands::RuleSet::kVersion10; }
  std::string Encode() const;
  static std::optional<ImportProgress> Decode(std::string_view value);

  // The link whose steps are accepted, and how many of them were applied.
  uint64_t token = 0;
  uint64_t steps = 0;

  // If the copy is complete, the data is that of the source at this position, except for `stale`.
  Copy copy = Copy::kNone;
  std::string replication_id;
  uint64_t offset = 0;
  uint64_t db = 0;  // selected at the offset

  // The databases that may still hold keys of an earlier copy, and the cursor in the last of them.
  uint64_t unpurged_dbs = 0;
  uint64_t purge_cursor = 0;

  LinkState link = LinkState::kDown;
  std::string error;  // printable
  int64_t updated_ms = 0;
  uint64_t source_offset = 0;  // as last sampled
  int64_t lag_bytes = -1;      // at that sample; -1: unknown
  uint64_t snapshots = 0;
  uint64_t snapshot_keys = 0;
  uint64_t snapshot_read_bytes = 0;
  uint64_t snapshot_total_bytes = 0;  // 0: unknown

  // Without the source's rules, its commands follow the cluster's, and any failure stops the
  // import.
  commands::RuleSet rules = commands::RuleSet::kVersion10;
  uint64_t recopied_keys = 0;
  uint64_t index_refusals = 0;
  std::string stale_cause = {};    // the latest; printable
  std::string index_refusal = {};  // the latest; printable
  StaleKeys stale = {};            // spreads (db key:bytes offset)*
};

struct Import {
  // Whether no snapshot has arrived, so that the data is as it was before REPLICAOF.
  bool IsUntouched() const;
  // HOST:PORT.
  std::string SourceName(size_t source) const;

  Plan plan;
  std::vector<ImportProgress> progress;  // one for each source
};

bool IsFollowing(const engine::View& view);
std::optional<Plan> ReadPlan(const engine::View& view);
std::optional<ImportProgress> ReadProgress(const engine::View& view, size_t source);
std::optional<Import> ReadImport(const engine::View& view);

void WritePlan(engine::Txn& txn, const Plan& plan);
void WriteProgress(engine::Txn& txn, size_t source, const ImportProgress& progress);
// Also discards half-loaded keys and snapshots.
void EraseImport(engine::Txn& txn, const Plan& plan);

// The ID of the source's snapshot in types/core/loads.h.
std::string LoadId(size_t source);

// For the offline check.
bool IsImportRecord(std::string_view key, std::string_view value);

// Truncates and escapes text from a source, so that it is safe in INFO, replies and logs.
std::string Printable(std::string_view text, size_t max_bytes = 512);

}  // namespace metastore::migration
