// The messages that a stream remembers for XADD IDMP, so that a producer's retry adds no entry.
//
// The rows are stored with the consumer groups (stream.h), and the first one spreads the stream.
//   'm'                            → duration_s:varint max_size:varint added:varint
//                                    duplicates:varint
//   'i' producer:bytes name        → ms seq
//   'o' producer:bytes ms seq name → (empty)
//   'x' ms seq producer:bytes name → (empty)
//
// A message expires `duration_s` after the time in its entry's ID. Readers skip expired messages,
// and each new message deletes several, so expiry is not a write that WATCH could see.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "types/stream.h"

namespace metastore::types {

inline constexpr uint64_t kMaxProducerDurationS = 86400;
inline constexpr uint64_t kMaxProducerMessages = 10000;

struct ProducerSettings {
  uint64_t duration_s = 100;
  uint64_t max_size = 100;  // messages of each producer
  // Since the stream was created.
  uint64_t added = 0;
  uint64_t duplicates = 0;
  friend bool operator==(const ProducerSettings&, const ProducerSettings&) = default;
};

struct ProducerMessage {
  std::string_view producer;  // Redis's "pid"
  std::string_view name;      // Redis's "iid"
  StreamId id;
};

// The name that IDMPAUTO gives a message. It does not depend on the order of the fields.
std::string MessageNameOf(StreamFields fields);

// The stream must outlive the object.
class Producers {
 public:
  explicit Producers(const Stream& stream);

  // Until they are first saved, the limits are the options stream-idmp-duration and -maxsize.
  const ProducerSettings& settings() const { return settings_; }
  std::optional<StreamId> Find(std::string_view producer, std::string_view name) const;
  // Skips producers whose messages have all expired.
  void ForEach(
      const std::function<void(std::string_view producer, uint64_t messages)>& visit) const;
  // Oldest first.
  void ForEachMessage(std::string_view producer,
                      const std::function<void(const ProducerMessage&)>& visit) const;

 protected:
  StreamId OldestLiveId() const;
  uint64_t CountFrom(std::string_view producer, StreamId id) const;

  const Stream& stream_;
  ProducerSettings settings_;
};

// If the stream is packed, the constructor spreads it, and the stream must be saved as well.
class WritableProducers : public Producers {
 public:
  explicit WritableProducers(WritableStream* stream);

  // The messages must be cleared when a limit changes.
  ProducerSettings& settings() { return settings_; }
  // Replaces a message of the same name, and drops the producer's oldest beyond `max_size`.
  void Remember(const ProducerMessage& message);
  void Clear();
  // Writes the settings.
  void Save();

 private:
  void Forget(const ProducerMessage& message);
  // Forgets the message of the first row in [begin, end). False if there is none.
  bool ForgetFirst(std::string_view begin, std::string_view end);

  WritableRows rows() { return writable_->groups(); }

  WritableStream* const writable_;
};

// Remembers and counts a new message. The stream must be saved afterwards.
void RecordMessage(WritableStream* stream, const ProducerMessage& message);
// Counts a retry. This does not change the key.
void RecordDuplicate(WritableStream* stream);

// For the offline check: kCorruption unless the three kinds of row hold the same messages.
Status CheckProducers(const Rows& rows);

}  // namespace metastore::types
