#include "types/stream_producers.h"

#include <xxhash.h>

#include <algorithm>
#include <memory>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/system_keys.h"
#include "types/core/element_observer.h"
#include "types/stream_rows.h"

namespace metastore::types {
namespace {

// A constant of the state machine.
constexpr int kExpiredPerNewMessage = 4;

constexpr char kMessageTags[] = {kMessageByName, kMessageByProducer, kMessageByAge};

std::string MessageKey(char tag, const ProducerMessage& message) {
  std::string key = RowKey(tag);
  if (tag == kMessageByAge) PutBigId(&key, message.id);
  PutBytes(&key, message.producer);
  if (tag == kMessageByProducer) PutBigId(&key, message.id);
  return key.append(message.name);
}

// The result points into `key`.
std::optional<ProducerMessage> DecodeMessage(std::string_view key, std::string_view value) {
  const char tag = key[0];
  key.remove_prefix(1);
  ProducerMessage message;
  if ((tag == kMessageByAge && !TakeBigId(&key, &message.id)) ||
      !TakeBytes(&key, &message.producer) ||
      (tag == kMessageByProducer && !TakeBigId(&key, &message.id)) ||
      (tag == kMessageByName && !TakeBigId(&value, &message.id)) || !value.empty()) {
    return std::nullopt;
  }
  message.name = key;
  return message;
}

ProducerMessage MessageOf(std::string_view key, std::string_view value = {}) {
  const std::optional<ProducerMessage> message = DecodeMessage(key, value);
  CHECK_MSG(message.has_value(), "a stream's idempotent message is damaged");
  return *message;
}

bool DecodeSettings(std::string_view value, ProducerSettings* settings) {
  return TakeVarint(&value, &settings->duration_s) && TakeVarint(&value, &settings->max_size) &&
         TakeVarint(&value, &settings->added) && TakeVarint(&value, &settings->duplicates) &&
         value.empty();
}

std::string ProducerBegin(std::string_view producer, StreamId id) {
  return MessageKey(kMessageByProducer, {producer, {}, id});
}

std::string ProducerEnd(std::string_view producer) {
  std::string prefix = RowKey(kMessageByProducer);
  PutBytes(&prefix, producer);
  return engine::PrefixEnd(prefix);
}

std::string TagEnd(char tag) { return engine::PrefixEnd(RowKey(tag)); }

std::unique_ptr<engine::Iterator> SeekRange(const Rows& rows, std::string_view begin,
                                            std::string_view end) {
  auto it = rows.NewIterator(begin, end);
  it->Seek(begin);
  return it;
}

// Also finds an expired message.
std::optional<StreamId> StoredId(const Rows& rows, std::string_view producer,
                                 std::string_view name) {
  const std::string key = MessageKey(kMessageByName, {producer, name, {}});
  std::string value;
  if (!rows.Get(key, &value)) return std::nullopt;
  return MessageOf(key, value).id;
}

}  // namespace

std::string MessageNameOf(StreamFields fields) {
  // A sum ignores the order of the pairs, and unlike XOR does not cancel repeated ones.
  StreamId sum;
  for (size_t i = 0; i < fields.size(); i += 2) {
    const std::string pair = EncodeFields(fields.subspan(i, 2));
    const XXH128_hash_t hash = XXH3_128bits(pair.data(), pair.size());
    sum.ms += hash.high64;
    sum.seq += hash.low64;
  }
  std::string name;
  PutBigId(&name, sum);
  return name;
}

Producers::Producers(const Stream& stream) : stream_(stream) {
  std::string value;
  if (stream.view().machine_version() < engine::kCurrentRedis) return;
  if (stream.header().spread() && stream.groups().Get(RowKey(kProducerSettings), &value)) {
    CHECK_MSG(DecodeSettings(value, &settings_), "a stream's producer settings are damaged");
    return;
  }
  const engine::ClusterSettings defaults = engine::ReadClusterSettings(stream.view());
  settings_.duration_s =
      std::clamp<uint64_t>(defaults.stream_idmp_duration_seconds, 1, kMaxProducerDurationS);
  settings_.max_size = std::clamp<uint64_t>(defaults.stream_idmp_maxsize, 1, kMaxProducerMessages);
}

StreamId Producers::OldestLiveId() const {
  const int64_t ms = stream_.view().wall_ms() - static_cast<int64_t>(settings_.duration_s) * 1000;
  return {static_cast<uint64_t>(std::max<int64_t>(ms, 0)), 0};
}

std::optional<StreamId> Producers::Find(std::string_view producer, std::string_view name) const {
  if (!stream_.header().spread()) return std::nullopt;
  const std::optional<StreamId> id = StoredId(stream_.groups(), producer, name);
  if (!id || *id < OldestLiveId()) return std::nullopt;
  return id;
}

uint64_t Producers::CountFrom(std::string_view producer, StreamId id) const {
  return stream_.groups().Count(ProducerBegin(producer, id), ProducerEnd(producer));
}

void Producers::ForEach(const std::function<void(std::string_view, uint64_t)>& visit) const {
  if (!stream_.header().spread()) return;
  const auto it =
      SeekRange(stream_.groups(), RowKey(kMessageByProducer), TagEnd(kMessageByProducer));
  while (it->Valid()) {
    const std::string_view producer = MessageOf(it->key()).producer;
    const uint64_t messages = CountFrom(producer, OldestLiveId());
    if (messages > 0) visit(producer, messages);
    it->Seek(ProducerEnd(producer));
  }
}

void Producers::ForEachMessage(std::string_view producer,
                               const std::function<void(const ProducerMessage&)>& visit) const {
  if (!stream_.header().spread()) return;
  const auto it =
      SeekRange(stream_.groups(), ProducerBegin(producer, OldestLiveId()), ProducerEnd(producer));
  for (; it->Valid(); it->Next()) visit(MessageOf(it->key()));
}

WritableProducers::WritableProducers(WritableStream* stream)
    : Producers(*stream), writable_(stream) {
  if (!stream->header().spread()) stream->Spread();
}

void WritableProducers::Forget(const ProducerMessage& message) {
  for (const char tag : kMessageTags) rows().Delete(MessageKey(tag, message));
}

bool WritableProducers::ForgetFirst(std::string_view begin, std::string_view end) {
  std::string key;
  if (const auto it = SeekRange(rows(), begin, end); it->Valid()) key = it->key();
  if (!key.empty()) Forget(MessageOf(key));
  return !key.empty();
}

void WritableProducers::Remember(const ProducerMessage& message) {
  if (ElementObserver* observer = ElementObserver::Of(writable_->txn())) [[unlikely]] {
    observer->OnMessage(writable_->collection_.place(), message);
  }
  const std::string first_live = MessageKey(kMessageByAge, {{}, {}, OldestLiveId()});
  for (int i = 0; i < kExpiredPerNewMessage; ++i) {
    if (!ForgetFirst(RowKey(kMessageByAge), first_live)) break;
  }
  if (const std::optional<StreamId> old = StoredId(rows(), message.producer, message.name)) {
    Forget({message.producer, message.name, *old});
  }
  if (CountFrom(message.producer, kMinStreamId) >= settings_.max_size) {
    ForgetFirst(ProducerBegin(message.producer, kMinStreamId), ProducerEnd(message.producer));
  }
  std::string id;
  PutBigId(&id, message.id);
  rows().Put(MessageKey(kMessageByName, message), id);
  rows().Put(MessageKey(kMessageByProducer, message), {});
  rows().Put(MessageKey(kMessageByAge, message), {});
}

void WritableProducers::Clear() {
  if (stream_.header().unpaged()) {
    while (ForgetFirst(RowKey(kMessageByAge), TagEnd(kMessageByAge))) {
    }
    return;
  }
  WritableTree tree = rows().tree();
  for (const char tag : kMessageTags) {
    tree.EraseRanks(tree.Rank(RowKey(tag)), tree.Rank(TagEnd(tag)));
  }
}

void WritableProducers::Save() {
  std::string value;
  for (const uint64_t number :
       {settings_.duration_s, settings_.max_size, settings_.added, settings_.duplicates}) {
    PutVarint(&value, number);
  }
  rows().Put(RowKey(kProducerSettings), value);
}

void RecordMessage(WritableStream* stream, const ProducerMessage& message) {
  WritableProducers producers(stream);
  producers.Remember(message);
  ++producers.settings().added;
  producers.Save();
}

void RecordDuplicate(WritableStream* stream) {
  if (!stream->header().spread()) return;
  WritableProducers producers(stream);
  ++producers.settings().duplicates;
  producers.Save();
}

Status CheckProducers(const Rows& rows) {
  std::string value;
  ProducerSettings settings;
  if (rows.Get(RowKey(kProducerSettings), &value) && !DecodeSettings(value, &settings)) {
    return Status::Corruption("producer settings that do not decode");
  }
  std::optional<uint64_t> expected;
  for (const char tag : kMessageTags) {
    uint64_t sum = 0;
    for (const auto it = SeekRange(rows, RowKey(tag), TagEnd(tag)); it->Valid(); it->Next()) {
      const std::optional<ProducerMessage> message = DecodeMessage(it->key(), it->value());
      if (!message) return Status::Corruption("an idempotent message that does not decode");
      const std::string key = MessageKey(kMessageByAge, *message);
      sum += XXH3_64bits(key.data(), key.size());
    }
    if (expected.value_or(sum) != sum) {
      return Status::Corruption("indexes of idempotent messages that differ");
    }
    expected = sum;
  }
  return Status::Ok();
}

}  // namespace metastore::types
