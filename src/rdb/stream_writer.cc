#include "rdb/stream_writer.h"

#include <string>
#include <vector>

#include "base/coding.h"
#include "base/memory_budget.h"
#include "rdb/compact_forms.h"
#include "types/stream_producers.h"

namespace metastore::rdb {
namespace {

using types::kMaxStreamId;
using types::kMinStreamId;
using types::PendingEntry;
using types::Stream;
using types::StreamConsumer;
using types::StreamFields;
using types::StreamGroup;
using types::StreamId;

RdbType StreamTypeOf(uint16_t version) {
  if (version == kReleasedEntriesVersion) return kRdbStream5;
  if (version == kIdempotenceVersion) return kRdbStream4;
  return version >= kActiveTimesVersion ? kRdbStream3 : kRdbStream2;
}

void WriteId(StreamId id, Output& out) {
  out.Length(id.ms);
  out.Length(id.seq);
}

std::string RawId(StreamId id) {
  std::string raw;
  PutBig64(&raw, id.ms);
  PutBig64(&raw, id.seq);
  return raw;
}

// Divides entries into nodes.
class NodeCounter {
 public:
  // True if the entry starts a node.
  bool Add(StreamFields fields) {
    size_t bytes = 0;
    for (std::string_view field : fields) bytes += field.size();
    if (nodes_ == 0 || bytes_ + bytes >= kStreamNodeBytes || entries_ == kStreamNodeEntries) {
      ++nodes_;
      bytes_ = entries_ = 0;
    }
    bytes_ += bytes;
    return ++entries_ == 1;
  }
  uint64_t nodes() const { return nodes_; }

 private:
  uint64_t nodes_ = 0;
  size_t bytes_ = 0;
  size_t entries_ = 0;
};

struct Entry {
  bool HasNamesOf(const Entry& other) const {
    if (fields.size() != other.fields.size()) return false;
    for (size_t i = 0; i < fields.size(); i += 2) {
      if (fields[i] != other.fields[i]) return false;
    }
    return true;
  }

  StreamId id;
  std::vector<std::string> fields;
};

void WriteNode(const std::vector<Entry>& node, uint16_t version, Output& out) {
  if (node.empty()) return;
  const Entry& first = node.front();
  ListpackWriter listpack(version >= kReleasedEntriesVersion ? BackLengths::kShortest
                                                             : BackLengths::kPadded);
  listpack.AppendInteger(std::ssize(node));
  listpack.AppendInteger(0);
  listpack.AppendInteger(std::ssize(first.fields) / 2);
  for (size_t i = 0; i < first.fields.size(); i += 2) listpack.Append(first.fields[i]);
  listpack.AppendInteger(0);
  for (const Entry& entry : node) {
    const bool same = entry.HasNamesOf(first);
    const int64_t fields = std::ssize(entry.fields) / 2;
    listpack.AppendInteger(same ? kEntrySameFields : 0);
    listpack.AppendInteger(static_cast<int64_t>(entry.id.ms - first.id.ms));
    listpack.AppendInteger(static_cast<int64_t>(entry.id.seq - first.id.seq));
    if (!same) listpack.AppendInteger(fields);
    for (size_t i = same ? 1 : 0; i < entry.fields.size(); i += same ? 2 : 1) {
      listpack.Append(entry.fields[i]);
    }
    listpack.AppendInteger(same ? fields + 3 : 2 * fields + 4);
  }
  out.Bytes(RawId(first.id));
  out.Bytes(listpack.Take());
}

// Returns their number.
uint64_t WriteNodes(const Stream& stream, uint16_t version, Output& out) {
  NodeCounter counter;
  std::vector<Entry> node;
  stream.ForEach(kMinStreamId, kMaxStreamId, [&](StreamId id, StreamFields fields) {
    if (counter.Add(fields)) WriteNode(std::exchange(node, {}), version, out);
    node.push_back({id, {fields.begin(), fields.end()}});
    return out.Continue();
  });
  WriteNode(node, version, out);
  return counter.nodes();
}

uint64_t CountNodes(const Stream& stream, Output& out) {
  NodeCounter counter;
  stream.ForEach(kMinStreamId, kMaxStreamId, [&](StreamId, StreamFields fields) {
    counter.Add(fields);
    return out.Step();
  });
  return counter.nodes();
}

// For types without released entries. Their delivery time is 0, so XAUTOCLAIM takes them at once.
StreamConsumer OwnerOfReleased(const Stream& stream, const StreamGroup& group) {
  std::string name = "released";
  while (stream.FindConsumer(group, name)) name += '_';
  return {.number = types::kNoConsumer, .name = name, .pending = group.released};
}

void WriteGroup(const Stream& stream, const StreamGroup& group, RdbType type, Output& out) {
  const auto write_id = [&out](StreamId id, const PendingEntry&) {
    out.Raw(RawId(id));
    return out.Continue();
  };
  const auto write_pending = [&out](StreamId id, const PendingEntry& pending) {
    out.Raw(RawId(id));
    out.Little64(static_cast<uint64_t>(pending.delivered_ms));
    out.Length(pending.deliveries);
    return out.Continue();
  };
  const auto write_consumer = [&](const StreamConsumer& consumer) {
    out.String(consumer.name);
    out.Little64(static_cast<uint64_t>(consumer.seen_ms));
    if (type >= kRdbStream3) out.Little64(static_cast<uint64_t>(consumer.active_ms));
    out.Length(consumer.pending);
    stream.ForEachPendingOf(group, consumer.number, kMinStreamId, kMaxStreamId, write_id);
    return out.Continue();
  };
  WriteId(group.last_id, out);
  out.Length(static_cast<uint64_t>(group.entries_read));
  out.Length(group.pending);
  stream.ForEachPending(group, kMinStreamId, kMaxStreamId, write_pending);
  const bool needs_owner = group.released > 0 && type < kRdbStream5;
  out.Length(group.consumers + (needs_owner ? 1 : 0));
  stream.ForEachConsumer(group, write_consumer);
  if (needs_owner) write_consumer(OwnerOfReleased(stream, group));
  if (type < kRdbStream5) return;
  const MemoryBudget::Temporaries temporaries;
  out.Length(group.released);
  for (StreamId id : stream.ReleasedIds(group)) write_id(id, {});
}

void WriteIdempotence(const Stream& stream, Output& out) {
  const types::Producers producers(stream);
  out.Length(producers.settings().duration_s);
  out.Length(producers.settings().max_size);
  uint64_t count = 0;
  producers.ForEach([&](std::string_view, uint64_t) {
    ++count;
    out.Step();
  });
  out.Length(count);
  producers.ForEach([&](std::string_view producer, uint64_t messages) {
    if (!out.Continue()) return;
    out.String(producer);
    out.Length(messages);
    producers.ForEachMessage(producer, [&out](const types::ProducerMessage& message) {
      if (!out.Continue()) return;
      out.String(message.name);
      WriteId(message.id, out);
    });
  });
  out.Length(producers.settings().added);
  out.Length(producers.settings().duplicates);
}

}  // namespace

void WriteStream(const Stream& stream, uint16_t version, const std::function<void(RdbType)>& begin,
                 Output& out) {
  const RdbType type = StreamTypeOf(version);
  // The number of nodes comes first. A file takes two passes, and a payload holds the nodes back.
  if (out.is_file()) {
    begin(type);
    out.Length(CountNodes(stream, out));
    WriteNodes(stream, version, out);
  } else {
    Output nodes(out.max_bytes());
    const uint64_t count = WriteNodes(stream, version, nodes);
    begin(type);
    out.Length(count);
    out.Raw(nodes.payload());
  }
  out.Length(stream.size());
  WriteId(stream.info().last_id, out);
  WriteId(stream.info().first_id, out);
  WriteId(stream.info().max_deleted_id, out);
  out.Length(stream.info().entries_added);
  out.Length(stream.info().groups);
  stream.ForEachGroup([&](std::string_view name, const StreamGroup& group) {
    out.String(name);
    WriteGroup(stream, group, type, out);
    return out.Continue();
  });
  if (type >= kRdbStream4) WriteIdempotence(stream, out);
}

}  // namespace metastore::rdb
