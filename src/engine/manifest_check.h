// Looks at RocksDB's MANIFEST, which says what files a database has, before RocksDB opens it.
// RocksDB takes a record whose length reaches past the end of the file for one that a crash cut
// short, and drops it with all that follows. After a crash nothing follows; a flipped bit in a
// length, though, would cut whole files from a database without a word, and RocksDB would delete
// them. (Its WAL has the same format, but is off and so always empty.)
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

namespace metastore::engine {

// Where whole records end in the bytes of such a file. It is damaged there, and not torn, when a
// whole record starts anywhere behind that place, or when one bit of a length is all that keeps
// the bytes there from being a whole record.
struct ManifestExtent {
  size_t end = 0;
  bool damaged = false;
};
ManifestExtent ExamineManifest(std::string_view bytes);

// kCorruption names the first damaged MANIFEST in a database directory. A directory that does not
// exist is fine. A new checkpoint has seen no crash, so there a torn last record is damage too.
Status CheckManifests(const std::string& directory, bool may_be_torn = true);

}  // namespace metastore::engine
