#include "types/core/scan_cursors.h"

#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"

namespace metastore::types {

ScanCursors ScanCursors::ForClients(const engine::View& view) {
  // A snapshot reports the binary's newest version, but its cursor may be sent to an older member.
  const engine::NodeLocalWork uncharged;
  const uint8_t version =
      view.in_apply() ? view.machine_version() : engine::ReadEntrySettings(view).machine_version;
  return ScanCursors(version >= engine::kShortCursors ? kPositionBits - kShortBits : 0);
}

}  // namespace metastore::types
