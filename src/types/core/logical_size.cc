#include "types/core/logical_size.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"
#include "types/core/keyspace_rows.h"
#include "types/core/stored_keys.h"
#include "types/legacy/conversion.h"
#include "types/tree/list_tree.h"

namespace metastore::types {

using engine::Family;
using engine::Txn;

namespace {

// A constant of the state machine: a step reads this many bytes of pages.
constexpr int64_t kStepBytes = 1 << 20;

constexpr uint8_t kPrefixes = 255;

bool IsPaged(const Header& header, std::string_view payload) {
  return header.type != Type::kString && Record::Layout(payload) == kPaged;
}

// The other trees are indexes, or hold a stream's consumer groups. A sorted set's elements may
// include stale members.
TreeKind WeighedTree(Type type) {
  return type == Type::kZset ? TreeKind::kScores : TreeKind::kElements;
}

uint64_t SpreadStringLength(std::string_view payload) {
  payload.remove_prefix(1 + sizeof(uint64_t));
  uint64_t row_bytes = 0, length = 0;
  CHECK_MSG(TakeVarint(&payload, &row_bytes) && TakeVarint(&payload, &length),
            "a long string's record is damaged");
  return length;
}

void AddBytes(Txn& txn, std::string_view meta_key, int64_t bytes) {
  txn.AddCounts(static_cast<uint8_t>(meta_key[0]), {.bytes = bytes});
}

// Records the weight of a converted collection, and returns the bytes that this costs the step. The
// record is counted already. It keeps its version, so clients notice nothing.
int64_t WeighCollection(Txn& txn, std::string_view meta_key, const Record& record) {
  Header header = record.header();
  header.tree_bytes = WeightOf(txn, header, record.payload());
  if (header.tree_bytes != record.header().tree_bytes) {
    txn.Put(Family::kMeta, meta_key, Record::Encode(header, record.payload()));
    AddBytes(txn, meta_key, static_cast<int64_t>(header.tree_bytes - record.header().tree_bytes));
  }
  const engine::PageId root_id = RootOf(record.collection_id(), WeighedTree(header.type));
  const engine::PageRef root = txn.GetPage(root_id);
  if (root == nullptr) return 0;
  // Version 9 reads the root three more times, and the work of a released entry must not change.
  for (int i = 0; i < 3; ++i) txn.GetPage(root_id);
  return static_cast<int64_t>(std::max(root->bytes(), kMaxLeafBytes));
}

// Spares each write the lookup of the census record.
struct CensusState {
  bool running = false;
};

}  // namespace

int64_t LogicalBytes(std::string_view key, const Header& header, std::string_view payload) {
  uint64_t value_bytes = payload.size();
  if (header.form == StringForm::kSpread) value_bytes = SpreadStringLength(payload);
  if (header.type != Type::kString && (payload[0] & kSpread) != 0) value_bytes = header.tree_bytes;
  return kKeyOverheadBytes + static_cast<int64_t>(key.size() + value_bytes);
}

int64_t LogicalBytes(const engine::View& view) {
  int64_t bytes = 0;
  for (const uint8_t prefix : view.databases().prefix) bytes += view.Counts(prefix).bytes;
  return bytes;
}

uint64_t WeightOf(const engine::View& view, const Header& header, std::string_view payload) {
  if (!IsPaged(header, payload)) return 0;
  const uint64_t id = Record::CollectionId(header, payload);
  const engine::PageRef root = view.GetPage(RootOf(id, WeighedTree(header.type)));
  if (root == nullptr) return 0;
  uint64_t bytes = root->weight();
  // A paged list has traits of its own only if it may have filters.
  if (header.type == Type::kList && static_cast<uint8_t>(payload[0]) != (kSpread | kPaged)) {
    bytes -= std::min(bytes, ListTree(view, id, /*size=*/0, true).hidden_weight());
  }
  return bytes;
}

std::string Census::Encode() const {
  std::string value;
  PutBig64(&value, since);
  value.push_back('\0');
  PutBytes(&value, counted_below);
  PutBytes(&value, next);
  return value;
}

std::optional<Census> Census::Decode(std::string_view value) {
  uint64_t since = 0;
  uint8_t unused = 0;
  std::string_view counted_below, next;
  if (!TakeBig64(&value, &since) || !TakeByte(&value, &unused) ||
      !TakeBytes(&value, &counted_below) || !TakeBytes(&value, &next) || !value.empty()) {
    return std::nullopt;
  }
  return Census{since, std::string(counted_below), std::string(next)};
}

std::optional<Census> Census::Load(const engine::View& view) {
  std::string value;
  if (!view.Get(Family::kSystem, engine::kCensusKey, &value)) return std::nullopt;
  std::optional<Census> census = Decode(value);
  CHECK_MSG(census.has_value(), "the record of the census is damaged");
  return census;
}

int64_t CountedBytes(const Txn& txn, std::string_view meta_key, const Record& record) {
  if (txn.machine_version() < engine::kCurrentRedis) return 0;
  if (txn.Attached<CensusState>().running) {
    const engine::UnpaidWork unpaid(txn);
    if (!Census::Load(txn)->HasCounted(meta_key, record.header())) return 0;
  }
  return LogicalBytes(UserKeyOf(meta_key), record.header(), record.payload());
}

void BeginCensus(Txn& txn) {
  bool has_keys = false;
  for (uint8_t prefix = 0; prefix < kPrefixes; ++prefix) has_keys |= txn.Counts(prefix).keys > 0;
  if (has_keys) {
    txn.Put(Family::kSystem, engine::kCensusKey, Census{txn.NewVersion(), {}, {}}.Encode());
  }
  txn.Attached<CensusState>().running = has_keys;
}

void LoadCensus(Txn& txn) { txn.Attached<CensusState>().running = Census::Load(txn).has_value(); }

void ContinueCensus(Txn& txn) {
  std::optional<Census> census = Census::Load(txn);
  if (!census || NeedsConversion(txn)) return;
  std::vector<std::pair<std::string, Record>> records;
  VisitStoredKeys(txn, &census->next, [&](std::string_view meta_key, std::string_view record) {
    records.emplace_back(meta_key, Record(std::string(record)));
  });
  for (const auto& [meta_key, record] : records) {
    if (census->HasCounted(meta_key, record.header())) continue;
    AddBytes(txn, meta_key, LogicalBytes(UserKeyOf(meta_key), record.header(), record.payload()));
  }
  census->counted_below = std::max(census->counted_below, census->next);
  int64_t budget = kStepBytes;
  for (const auto& [meta_key, record] : records) {
    if (!IsPaged(record.header(), record.payload())) continue;
    const bool stays = records[0].first.starts_with(meta_key.substr(0, kMetaKeyHead));
    if (budget <= 0 && !stays) {
      census->next = meta_key.substr(0, kMetaKeyHead);
      break;
    }
    budget -= WeighCollection(txn, meta_key, record);
  }
  if (census->next == PrefixBytes(kPrefixes)) {
    txn.Attached<CensusState>().running = false;
    return txn.Delete(Family::kSystem, engine::kCensusKey);
  }
  txn.Put(Family::kSystem, engine::kCensusKey, census->Encode());
}

}  // namespace metastore::types
