#include "features/space/cli/sample.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "types/core/keyspace_rows.h"

namespace metastore::space {
namespace {

constexpr size_t kPipelinedScans = 256;
constexpr size_t kPipelinedKeys = 4096;
constexpr int kSlotShift = 64 - types::kSlotBits;
constexpr int kMaxPageKeys = 1024;

// Hashes that are yet to be scanned.
struct Range {
  uint64_t first;
  uint64_t last;
  std::string cursor;
  int page_keys;
};

Result<resp::Value> Receive(client::Client* client) {
  Result<resp::Value> reply = client->Receive();
  if (reply.ok() && reply->IsError()) return Status(Code::kReply, reply->text);
  return reply;
}

Status Measure(client::Client* client, std::span<std::string> names, double weight,
               std::vector<SampledKey>* keys) {
  for (const std::string& name : names) {
    client->Send({"MEMORY", "USAGE", name});
    client->Send({"PTTL", name});
  }
  for (std::string& name : names) {
    const Result<resp::Value> bytes = Receive(client), ttl = Receive(client);
    RETURN_IF_ERROR(bytes.status());
    RETURN_IF_ERROR(ttl.status());
    if (!bytes->IsNull())
      keys->push_back({std::move(name), bytes->integer, ttl->integer >= 0, weight});
  }
  return Status::Ok();
}

// Reads a page of each of the first ranges. Those that have more go to the back.
Result<std::vector<std::string>> ScanSome(client::Client* client, const SlotSet& slots,
                                          std::deque<Range>* ranges) {
  const size_t count = std::min(ranges->size(), kPipelinedScans);
  for (size_t i = 0; i < count; ++i) {
    const Range& range = (*ranges)[i];
    client->Send({"SCAN", range.cursor, "COUNT", std::to_string(range.page_keys)});
  }
  std::vector<std::string> names;
  for (size_t i = 0; i < count; ++i, ranges->pop_front()) {
    const Range range = ranges->front();
    Result<resp::Value> page = Receive(client);
    RETURN_IF_ERROR(page.status());
    if (page->children.size() != 2) return Status::IoError("cannot parse the reply to SCAN");
    bool has_more = page->children[0].text != "0";
    for (resp::Value& key : page->children[1].children) {
      const uint64_t hash = types::KeyHash(key.text);
      has_more = has_more && hash <= range.last;
      if (hash >= range.first && hash <= range.last && slots.ContainsKey(key.text))
        names.push_back(std::move(key.text));
    }
    if (has_more) {
      ranges->push_back({range.first, range.last, page->children[0].text,
                         std::min(2 * range.page_keys, kMaxPageKeys)});
    }
  }
  return names;
}

}  // namespace

Status Sample(client::Client* client, const SlotSet& slots, double fraction,
              std::vector<SampledKey>* keys) {
  std::deque<Range> ranges;
  if (fraction >= 1) ranges.push_back({0, UINT64_MAX, "0", kMaxPageKeys});
  for (int slot = 0; fraction < 1 && slot < kSlots; ++slot) {
    const uint64_t first = static_cast<uint64_t>(slot) << kSlotShift;
    const auto width = static_cast<uint64_t>(fraction * static_cast<double>(1ULL << kSlotShift));
    if (slots.Contains(slot))
      ranges.push_back({first, first + width, std::to_string(first >> types::kCursorShift), 8});
  }
  while (!ranges.empty()) {
    Result<std::vector<std::string>> names = ScanSome(client, slots, &ranges);
    RETURN_IF_ERROR(names.status());
    for (size_t i = 0; i < names->size(); i += kPipelinedKeys) {
      const auto part = std::span(*names).subspan(i, std::min(kPipelinedKeys, names->size() - i));
      RETURN_IF_ERROR(Measure(client, part, std::max(1 / fraction, 1.0), keys));
    }
  }
  return Status::Ok();
}

}  // namespace metastore::space
