// The numbered steps that bring the data of a slot move to its target, as the argument of a
// kStepsItem. The target applies only the next step, so the source may resend any of them.
//
//   request := from id machine_version settings:bytes first step*
//   reply   := applied shift_ms
//   step    := kind time_ms revision body:bytes              all numbers are varints
//
// Values travel in their stored form, page by page, and get a new collection ID on arrival. Both
// sides then have the same layout, so a replayed command has the same effect even where that
// depends on pages, as an approximate XTRIM does. Like a snapshot, the pages are trusted to form
// trees.
#pragma once

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/random.h"
#include "base/status.h"
#include "engine/core/cluster_settings.h"
#include "machine/fields.h"

namespace metastore::sharding {

struct Step {
  // Stored in the log: never renumber. The comments give the body; its last part has no length.
  enum class Kind : uint8_t {
    kPage = 0,          // number page                       of the next kKey
    kRow = 1,           // suffix:bytes value                the same for any other row
    kKey = 2,           // key:bytes count detached* record
    kShiftFields = 3,   // key:bytes (field:bytes deadline_ms)*     sent only if shift_ms is not 0
    kRecord = 4,        // tag record                        of a participant
    kCommand = 5,       // protocol in_script outcome random:bytes removals:bytes argument:bytes+
    kDelete = 6,        // key
    kExpireFields = 7,  // key:bytes fields_left
  };

  void AppendTo(std::string* out) const { PutFields(out, kind, time_ms, revision, body); }
  bool TakeFrom(std::string_view* in) { return TakeFields(in, kind, time_ms, revision, body); }

  Kind kind = Kind::kPage;
  int64_t time_ms = 0;    // on the source's expiry clock; 0: nothing expires in this step
  uint64_t revision = 0;  // the source's counter before the step
  std::string_view body = {};
};

// The options that writes consult. Both shards must agree on them.
inline std::string ReplaySettings(const engine::ClusterSettings& settings) {
  std::string encoded;
  PutFields(&encoded, settings.stream_idmp_duration_seconds, settings.stream_idmp_maxsize);
  return encoded;
}

// What a replayed command must reproduce: its reply or error, and the counter after it.
inline uint64_t OutcomeOf(const Status& status, std::string_view reply, uint64_t last_revision) {
  if (!status.ok()) reply = status.message();
  // The other shard may run a release that has no kLimit.
  const Code code = status.code() == Code::kLimit ? Code::kReply : status.code();
  const uint64_t seed = last_revision << 8 | static_cast<uint8_t>(code);
  return XXH3_64bits_withSeed(reply.data(), reply.size(), seed);
}

// A deadline of the source on the clock of the target.
inline std::optional<int64_t> Shifted(std::optional<int64_t> deadline_ms, int64_t shift_ms) {
  if (!deadline_ms) return std::nullopt;
  int64_t shifted = 0;
  if (__builtin_add_overflow(*deadline_ms, shift_ms, &shifted)) return INT64_MAX;
  return std::max<int64_t>(shifted, 1);
}

// A command that draws random numbers, such as SPOP, is replayed with the generator that it found.
using RandomWords = std::array<uint64_t, 4>;

inline std::string EncodeRandom(const Random& random) {
  std::string encoded;
  for (const uint64_t word : std::bit_cast<RandomWords>(random)) PutBig64(&encoded, word);
  return encoded;
}

inline std::optional<Random> DecodeRandom(std::string_view encoded) {
  RandomWords words{};
  for (uint64_t& word : words) {
    if (!TakeBig64(&encoded, &word)) return std::nullopt;
  }
  // This state yields only zeros, with which Random::Uniform would never return.
  if (words == RandomWords{}) return std::nullopt;
  return std::bit_cast<Random>(words);
}

}  // namespace metastore::sharding
