#include "rdb/piece.h"

#include <xxhash.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "rdb/module_codec.h"

namespace metastore::rdb {
namespace {

using types::Type;

// By sorting, because a client could choose names that all fall into one bucket of a hash table.
template <class NameAt>
bool AllDiffer(size_t count, NameAt name_at) {
  if (count < 2) return true;
  std::vector<std::pair<uint64_t, std::string_view>> sorted;
  sorted.reserve(count);
  for (size_t i = 0; i < count; ++i) {
    const std::string_view name = name_at(i);
    sorted.emplace_back(XXH3_64bits(name.data(), name.size()), name);
  }
  std::sort(sorted.begin(), sorted.end());
  return std::adjacent_find(sorted.begin(), sorted.end()) == sorted.end();
}

bool IsWellFormedGroup(const Piece::Group& group) {
  const size_t consumers = group.consumers.size();
  for (const Piece::Consumer& consumer : group.consumers) {
    if (consumer.seen_ms < 0 || consumer.active_ms < types::kNeverActive) return false;
  }
  for (size_t i = 0; i < group.pending.size(); ++i) {
    const Piece::Pending& pending = group.pending[i];
    if (pending.delivered_ms < 0 || (i > 0 && pending.id <= group.pending[i - 1].id)) return false;
    if (pending.owner >= consumers && pending.owner < Piece::kReleased) return false;
  }
  for (const Piece::Assignment& assignment : group.assignments) {
    if (assignment.owner >= consumers && assignment.owner != Piece::kReleased) return false;
  }
  return group.entries_read.value_or(0) >= types::kUnknownEntriesRead &&
         HasDistinctConsumers(group);
}

bool IsWellFormedStream(const Piece& piece) {
  uint64_t left = piece.elements.size();
  for (const Piece::Entry& entry : piece.entries) {
    if (entry.elements == 0 || entry.elements % 2 != 0 || entry.elements > left) return false;
    left -= entry.elements;
  }
  return left == 0 && std::all_of(piece.groups.begin(), piece.groups.end(), IsWellFormedGroup) &&
         (piece.producer_settings ? AreValid(*piece.producer_settings) : piece.messages.empty());
}

}  // namespace

void Piece::ClearContents() {
  elements.clear();
  scores.clear();
  deadlines_ms.clear();
  entries.clear();
  totals.reset();
  groups.clear();
  producer_settings.reset();
  messages.clear();
}

bool IsOfModule(const Piece& piece) {
  return piece.type > Type::kStream && FindModuleCodec(piece.type) != nullptr;
}

bool HasDistinctNames(const Piece& piece) {
  if (piece.type == Type::kString || piece.type == Type::kList || IsOfModule(piece)) return true;
  if (piece.type == Type::kStream) {
    return AllDiffer(piece.groups.size(), [&](size_t i) { return piece.groups[i].name; });
  }
  const size_t step = piece.type == Type::kHash ? 2 : 1;
  return AllDiffer(piece.elements.size() / step,
                   [&](size_t i) { return piece.elements[i * step]; });
}

bool HasDistinctConsumers(const Piece::Group& group) {
  return AllDiffer(group.consumers.size(), [&](size_t i) { return group.consumers[i].name; });
}

bool AreValid(const types::ProducerSettings& settings) {
  return settings.duration_s >= 1 && settings.duration_s <= types::kMaxProducerDurationS &&
         settings.max_size >= 1 && settings.max_size <= types::kMaxProducerMessages;
}

bool IsWellFormed(const Piece& piece) {
  const size_t elements = piece.elements.size();
  if (!HasDistinctNames(piece)) return false;
  switch (piece.type) {
    case Type::kString:
      return elements == 1;
    case Type::kList:
    case Type::kSet:
      return true;
    case Type::kZset:
      return piece.scores.size() == elements &&
             std::ranges::none_of(piece.scores, [](double score) { return std::isnan(score); });
    case Type::kHash:
      return elements % 2 == 0 &&
             (piece.deadlines_ms.empty() || piece.deadlines_ms.size() == elements / 2) &&
             std::ranges::none_of(piece.deadlines_ms, [](int64_t ms) { return ms < 0; });
    case Type::kStream:
      return IsWellFormedStream(piece);
  }
  return IsOfModule(piece) && elements > 0;
}

}  // namespace metastore::rdb
