#include "rdb/file_writer.h"

#include <algorithm>
#include <set>
#include <string>

#include "base/memory_budget.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/slot_states.h"
#include "rdb/rdb_format.h"
#include "rdb/value_writer.h"
#include "types/core/keyspace_rows.h"
#include "types/core/slot_walks.h"
#include "types/script_store.h"

namespace metastore::rdb {
namespace {

using VisitKey = std::function<bool(types::KeyPlace place, const types::Record& record)>;

// An iterator keeps compacted files on disk, so it is replaced after this many keys.
constexpr int kKeysPerIterator = 1 << 14;

// False if `visit` or the output has stopped the walk.
bool ForEachKey(const engine::View& view, int db, const FileOptions& options, Output& out,
                const VisitKey& visit) {
  const uint8_t prefix = types::PrefixOf(view, db);
  for (std::string from = types::PrefixBytes(prefix);;) {
    const auto it = types::NewVisibleKeys(view, db);
    it->Seek(from);
    for (int i = 0; i < kKeysPerIterator && it->Valid(); ++i, it->Next()) {
      const MemoryBudget::Temporaries temporaries;
      const types::Record record{std::string(it->value())};
      if (!out.Step()) return false;
      if (view.Expired(record.header().deadline_ms)) continue;
      const types::KeyPlace place = {db, types::UserKeyOf(it->key())};
      if (options.has_key && !options.has_key(db, place.key)) continue;
      if (!visit(place, record)) return false;
    }
    if (!it->Valid()) return true;
    from = it->key();
  }
}

Result<uint16_t> ChooseVersion(const engine::View& view, const FileOptions& options, Output& out) {
  uint16_t version = std::max(options.version, kUsualVersion);
  if (options.functions_only || (options.version != 0 && options.allow_loss)) return version;
  Status holds;
  const auto check = [&](types::KeyPlace place, const types::Record& record) {
    const uint16_t needed = VersionNeeded(view, place, record.header());
    if (options.version == 0) version = std::max(version, needed);
    holds = CheckVersionHolds(version, needed, place);
    if (holds.ok() && !options.allows_modules) holds = CheckNeedsNoModule(record.header(), place);
    return holds.ok() && (version != kReleasedEntriesVersion || !options.allows_modules);
  };
  for (int db = 0; db < engine::kDatabases; ++db) {
    if (!ForEachKey(view, db, options, out, check)) break;
  }
  RETURN_IF_ERROR(holds);
  return version;
}

void WriteAuxiliary(std::string_view name, std::string_view value, Output& out) {
  out.Byte(kRdbAuxiliary);
  out.String(name);
  out.String(value);
}

void WriteHead(uint16_t version, int64_t wall_ms, Output& out) {
  CHECK(IsWritableVersion(version));
  out.Raw(version == kValkey9Version ? "VALKEY0" : "REDIS00");
  out.Raw(std::to_string(version));
  WriteAuxiliary("ctime", std::to_string(wall_ms / 1000), out);
}

}  // namespace

void WriteFilter(const FileOptions& options, Output& out) {
  if (options.has_key) WriteAuxiliary(kFilterField, options.filter, out);
}

void WriteLibrary(std::string_view code, const FileOptions& options, Output& out) {
  if (options.has_key) return;
  if (options.loads_library && !options.loads_library(code)) {
    return WriteAuxiliary(kLibraryField, code, out);
  }
  out.Byte(kRdbLibrary);
  out.Bytes(code);
}

Status WriteFile(const engine::View& view, const FileOptions& options, const Sink& sink) {
  Output out(sink);
  const Result<uint16_t> version = ChooseVersion(view, options, out);
  if (!version.ok()) return version.status();
  WriteHead(*version, view.wall_ms(), out);
  WriteFilter(options, out);
  if (const engine::SlotStates* states = engine::SlotStatesOf(view)) {
    WriteAuxiliary(kSlotsField, states->Readable().Encode(), out);
    WriteAuxiliary(kChangeStreamField, engine::ReadClusterSettings(view).change_stream, out);
  }
  for (const types::Library& library : types::AllLibraries(view)) {
    WriteLibrary(library.code, options, out);
    if (!out.Continue()) break;
  }
  const std::string omitted =
      options.omits_change_stream ? engine::ReadClusterSettings(view).change_stream : "";
  const auto write = [&](types::KeyPlace place, const types::Record& record) {
    if (!omitted.empty() && place.db == 0 && place.key == omitted) return true;
    return WriteValue(view, place, record, types::kDefaultEncodingLimits, *version, out);
  };
  for (int db = 0; db < engine::kDatabases && !options.functions_only; ++db) {
    const engine::KeyCounts counts = types::DatabaseCounts(view, db);
    if (counts.keys == 0) continue;
    out.Byte(kRdbSelect);
    out.Length(static_cast<uint64_t>(db));
    if (!options.has_key) {
      out.Byte(kRdbDatabaseSizes);
      out.Length(static_cast<uint64_t>(counts.keys));
      out.Length(static_cast<uint64_t>(counts.expiring));
    }
    if (!ForEachKey(view, db, options, out, write)) break;
  }
  return out.FinishFile();
}

Status WriteFileOfShards(std::span<const engine::View* const> views, const FileOptions& options,
                         const Sink& sink) {
  Output out(sink);
  uint16_t version = 0;
  for (const engine::View* view : views) {
    const Result<uint16_t> needed = ChooseVersion(*view, options, out);
    RETURN_IF_ERROR(needed.status());
    version = std::max(version, *needed);
  }
  WriteHead(version, views.front()->wall_ms(), out);
  WriteFilter(options, out);
  out.Byte(kRdbSelect);
  out.Length(0);
  std::set<std::string> libraries;
  for (const engine::View* view : views) {
    for (const types::Library& library : types::AllLibraries(*view)) {
      if (libraries.insert(library.name).second) WriteLibrary(library.code, options, out);
    }
    const std::string stream = engine::ReadClusterSettings(*view).change_stream;
    const auto write = [&](types::KeyPlace place, const types::Record& record) {
      return (!stream.empty() && place.key == stream) ||
             WriteValue(*view, place, record, types::kDefaultEncodingLimits, version, out);
    };
    if (!out.Continue() || !ForEachKey(*view, /*db=*/0, options, out, write)) break;
  }
  return out.FinishFile();
}

}  // namespace metastore::rdb
