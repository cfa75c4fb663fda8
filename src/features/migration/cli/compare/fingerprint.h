// Summarizes keys with ordinary read commands, so that servers with different storage formats can
// be compared. Values are read in pages and hashed; only a JSON document has to fit in memory.
#pragma once

#include <xxhash.h>

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "client/client.h"

namespace metastore::migration {

// The record of a cutover stores sums of these hashes, so they must not change between releases.
inline uint64_t HashOf(std::string_view bytes, uint64_t seed = 0) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

struct Fingerprint {
  struct ExpiringField {
    int64_t expire_at_ms;
    uint64_t hash;  // of its name and value
  };

  bool exists() const { return type != "none"; }
  // Takes out the fields, or the key, that will have expired by then.
  void ExpireUntil(int64_t time_ms);

  std::string key;
  std::string type = "none";
  int64_t expire_at_ms = -1;
  uint64_t value = 0;
  uint64_t details = 0;                      // a stream's last ID, groups and pending entries
  std::vector<ExpiringField> expiring = {};  // of a hash, whose `value` has only the other fields
  std::string error = {};                    // why the key could not be read
  // The text of a JSON document, since equal documents can have different hashes.
  std::string document = {};
  bool has_unknown_type = false;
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

}  // namespace metastore::migration
