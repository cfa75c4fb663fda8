// Summarizes keys with ordinary read commands, so that servers with different storage formats can
// be compared. Values are read in pages and hashed; only a JSON document has to fit in memory.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "client/client.h"

namespace metastore::compare {

// Hashes are comparable only within one process.
struct Fingerprint {
  bool exists() const { return type != "none"; }

  std::string key;
  std::string type = "none";
  int64_t expire_at_ms = -1;
  uint64_t value = 0;
  uint64_t details = 0;    // a hash's field TTLs; a stream's last ID, groups and pending entries
  std::string error = {};  // why the key could not be read
  // The text of a JSON document, since equal documents can have different hashes.
  std::string document = {};
};

// Only the last keeps the text of a long document, so ask for one key at a time with it.
enum class Depth : uint8_t { kType, kEverything, kLongDocuments };

// Fills in fingerprints whose keys are set, with pipelined reads of the selected database.
Status TakeFingerprints(client::Client* server, std::span<Fingerprint* const> prints, Depth depth);

// Whether only Depth::kLongDocuments can tell if they match.
bool NeedLongDocuments(const Fingerprint& source, const Fingerprint& target);
// Empty if they match.
std::string Difference(const Fingerprint& source, const Fingerprint& target, int64_t tolerance_ms);

// A field of a RESP2 map, or null.
const resp::Value& FieldOf(const resp::Value& map, std::string_view name);

}  // namespace metastore::compare
