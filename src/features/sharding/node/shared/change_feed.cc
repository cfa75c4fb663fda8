#include "features/sharding/node/shared/change_feed.h"

#include <memory>
#include <set>

#include "features/sharding/node/messages.h"
#include "machine/shards/items.h"
#include "machine/shards/move_records.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/published.h"

namespace metastore::sharding {
namespace {

using shards::EncodeFields;
using types::StreamId;

// Never renumber.
enum class FeedRequest : uint8_t { kHead = 0, kPage = 1, kArrival = 2 };

Status ChangesMissing() { return shards::Refusal("the change stream lacks these changes"); }

// An open move has yet to write its marker.
uint64_t LastDecidedMove(const engine::View& view) {
  const std::optional<shards::Outgoing> move = shards::ReadOutgoing(view);
  return move && !move->decided() ? move->id - 1 : shards::ReadMoveHistory(view).last_id;
}

Result<std::string> AnswerHead(const engine::View& view, std::string_view in) {
  uint32_t slot_after = 0;
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(view);
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  if (!TakeFields(&in, slot_after) || slot_after > kSlots) return shards::Malformed();
  if (!map || states == nullptr) return shards::NotYet("the group is not a shard yet");
  const int slot = static_cast<int>(slot_after) - 1;
  const bool has_slots = slot < 0 ? !states->Readable().empty() : IsReadable(states->Of(slot));
  const std::optional<types::Stream> stream = changes::FindStream(view);
  const StreamId id = stream ? stream->info().last_id : StreamId();
  std::string out =
      EncodeFields(stream.has_value(), has_slots, id.ms, id.seq, LastDecidedMove(view));
  std::set<ShardId> owners;
  for (const shards::OwnedRange& range : map->owners) {
    if (slot < 0 || (range.first <= slot && slot <= range.last)) owners.insert(range.owner.shard);
  }
  for (const ShardId owner : owners) PutFields(&out, owner);
  return out;
}

//   page := is_last (ms seq change:bytes)*
Result<std::string> AnswerPage(const engine::View& view, std::string_view in) {
  StreamId position;
  size_t most = 0;
  if (!TakeFields(&in, position.ms, position.seq, most)) return shards::Malformed();
  const std::optional<types::Stream> stream = changes::FindStream(view);
  if (!stream) return ChangesMissing();
  std::string entries, fields;
  size_t count = 0;
  const changes::ReadEnd end =
      changes::ReadChanges(*stream, &position, [&](StreamId id, const changes::Change& change) {
        fields.clear();
        change.AppendTo(&fields);
        PutFields(&entries, id.ms, id.seq, fields);
        return ++count < std::min(most, kMaxFeedChanges) && entries.size() < kMaxFeedBytes;
      });
  if (end == changes::ReadEnd::kGap && count == 0) return ChangesMissing();
  return EncodeFields(end == changes::ReadEnd::kCaughtUp) + entries;
}

Result<std::string> AnswerArrival(const engine::View& view, std::string_view in) {
  ShardId from = 0;
  uint64_t move = 0;
  bool any = false;
  if (!TakeFields(&in, from, move, any)) return shards::Malformed();
  const std::optional<shards::Incoming> open = shards::ReadIncoming(view);
  if (open && open->from == from && open->id == move) return shards::NotYet("the move is open");
  const std::optional<types::Stream> stream = changes::FindStream(view);
  if (!stream || (any && stream->info().entries_added != stream->size())) return ChangesMissing();
  Result<std::string> found = ChangesMissing();
  const auto search = [&](StreamId id, types::StreamFields fields) {
    const std::optional<changes::Change> change = changes::Change::Parse(fields);
    if (!change || change->event != changes::kSlotsIn) return true;
    const changes::MoveMarker& marker = *change->move;
    if (!any && (marker.from != from || static_cast<uint64_t>(marker.id) != move)) return true;
    found = EncodeFields(id.ms, id.seq - 1);
    return false;
  };
  if (any) {
    stream->ForEach(types::kMinStreamId, types::kMaxStreamId, search);
  } else {
    stream->ForEachReverse(types::kMinStreamId, types::kMaxStreamId, search);
  }
  return found;
}

std::optional<changes::Change> DecodeChange(std::string_view bytes) {
  std::vector<std::string_view> fields;
  while (!bytes.empty()) {
    if (!TakeBytes(&bytes, &fields.emplace_back())) return std::nullopt;
  }
  return changes::Change::Parse(fields);
}

}  // namespace

std::string FeedHead::Request(std::optional<int> slot) {
  return MessageFor(Method::kChangeFeed, EncodeFields(FeedRequest::kHead, slot.value_or(-1) + 1));
}

std::optional<FeedHead> FeedHead::Decode(std::string_view bytes) {
  FeedHead head;
  WatchPosition::Cursor& at = head.cursor;
  if (!TakeFields(&bytes, head.is_on, head.has_slots, at.id.ms, at.id.seq, at.move)) return {};
  while (!bytes.empty()) {
    if (!TakeFields(&bytes, head.owners.emplace_back())) return {};
  }
  return head;
}

std::string FeedPage::Request(StreamId after, size_t most) {
  return MessageFor(Method::kChangeFeed,
                    EncodeFields(FeedRequest::kPage, after.ms, after.seq, most));
}

std::optional<FeedPage> FeedPage::Decode(std::string_view bytes) {
  FeedPage page;
  if (!TakeFields(&bytes, page.is_last)) return {};
  while (!bytes.empty()) {
    StreamId id;
    std::string_view fields;
    if (!TakeFields(&bytes, id.ms, id.seq, fields)) return {};
    const std::optional<changes::Change> change = DecodeChange(fields);
    if (!change) return {};
    page.entries.push_back({id, *change});
  }
  return page;
}

std::string FeedArrival::Request(ShardId from, uint64_t move, bool any) {
  return MessageFor(Method::kChangeFeed, EncodeFields(FeedRequest::kArrival, from, move, any));
}

std::optional<StreamId> FeedArrival::Decode(std::string_view bytes) {
  StreamId id;
  if (!TakeFields(&bytes, id.ms, id.seq)) return {};
  return id;
}

Result<std::string> AnswerChangeFeed(Port& port, std::string_view request) {
  FeedRequest kind = FeedRequest::kHead;
  if (!TakeFields(&request, kind)) return shards::Malformed();
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  if (!view.ok()) return shards::NotYet("the shard has no quorum");
  switch (kind) {
    case FeedRequest::kHead:
      return AnswerHead(**view, request);
    case FeedRequest::kPage:
      return AnswerPage(**view, request);
    case FeedRequest::kArrival:
      return AnswerArrival(**view, request);
  }
  return shards::Malformed();
}

}  // namespace metastore::sharding
