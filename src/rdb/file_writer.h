// Writes the keys and function libraries of a View as an RDB file.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>

#include "base/status.h"
#include "engine/core/view.h"
#include "rdb/output.h"

namespace metastore::rdb {

// With cluster-strict, these auxiliary fields precede all data. They hold the encoded SlotSet that
// the file covers, and the key of the change stream, which is empty if there is none.
inline constexpr std::string_view kSlotsField = "metastore-slots";
inline constexpr std::string_view kFilterField = "metastore-filter";
inline constexpr std::string_view kChangeStreamField = "metastore-change-stream";

struct FileOptions {
  uint16_t version = 0;  // 0: the oldest that holds all data
  // Whether to leave out what the version cannot hold (value_writer.h).
  bool allow_loss = false;
  bool functions_only = false;
  bool omits_change_stream = false;
  bool allows_modules = true;
  bool is_for_valkey = false;  // only for those who ask a node for the file
  // Null: all. Any other library is stored in kLibraryField, which only metaStore reads.
  std::function<bool(std::string_view code)> loads_library = nullptr;
  // Null: all. Otherwise the file has only these keys, and no libraries.
  std::function<bool(int db, std::string_view key)> has_key = nullptr;
  std::string filter = {};  // describes has_key, and is stored in kFilterField
};

void WriteFilter(const FileOptions& options, Output& out);
void WriteLibrary(std::string_view code, const FileOptions& options, Output& out);

// kInvalidArgument, before the first byte, if the version cannot hold a key. Other errors are the
// sink's.
Status WriteFile(const engine::View& view, const FileOptions& options, const Sink& sink);

// One file of several shards, whose readable slots do not overlap. It has the first library of each
// name, and no change stream.
Status WriteFileOfShards(std::span<const engine::View* const> views, const FileOptions& options,
                         const Sink& sink);

}  // namespace metastore::rdb
