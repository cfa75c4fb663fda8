// Walks and draws over unpaged Elements, and the renewal of unpaged sets and hashes.
//
//   a set's rest  := erased:varint        elements that were erased since the rows were written
//   a hash's rest := [erased:varint]
#include <algorithm>
#include <bit>
#include <set>

#include "base/memory_budget.h"
#include "types/core/rows.h"
#include "types/hash.h"
#include "types/legacy/unpaged.h"
#include "types/set.h"

namespace metastore::types {
namespace {

// How many elements a draw looks at on average, and the most that it expects: with a mean of 16
// more than 64 come in fewer than one draw of 10^17.
constexpr uint64_t kMeanBucket = 16;
constexpr uint64_t kMaxBucket = 64;

// The count in the record, plus what this command has erased.
uint64_t CountErased(const WritableElements& elements) {
  std::string_view rest = elements.collection().spread_rest();
  uint64_t erased = 0;
  CHECK_MSG(rest.empty() || (TakeVarint(&rest, &erased) && rest.empty()),
            "the record of a set or hash is damaged");
  return erased + elements.erased();
}

}  // namespace

void Elements::ForEachUnpaged(const VisitElement& visit) const {
  auto it = Rows(view_, header_).NewIterator();
  for (it->Seek({}); it->Valid(); it->Next()) {
    if (!visit(ElementName(it->key()), it->value())) return;
  }
}

void Elements::PickUnpaged(Random& random, const VisitElement& visit) const {
  // Few hashes begin with given random bits. Retrying in proportion to their number is uniform.
  const int bits = std::bit_width(header_.count / kMeanBucket);
  auto it = Rows(view_, header_).NewIterator();
  for (;;) {
    // The bucket's elements, and whether it comes up as often as it has of them.
    const uint64_t bucket = bits == 0 ? 0 : random.Next() >> (64 - bits);
    const uint64_t width = bits == 0 ? 0 : uint64_t{1} << (64 - bits);
    const uint64_t first = bucket * width;
    std::string begin;
    PutBig64(&begin, first);
    uint64_t size = 0;
    for (it->Seek(begin); it->Valid(); it->Next(), ++size) {
      if (bits != 0 && ReadBig64(it->key().data()) - first >= width) break;
    }
    uint64_t place = random.Uniform(bits == 0 ? size : std::max(size, kMaxBucket));
    if (place >= size) continue;
    for (it->Seek(begin); place > 0; --place) it->Next();
    visit(ElementName(it->key()), it->value());
    return;
  }
}

void Elements::PickDistinctUnpaged(uint64_t limit, Random& random,
                                   const VisitElement& visit) const {
  std::set<std::string, std::less<>> drawn;
  bool go_on = true;
  while (go_on && drawn.size() < limit) {
    Pick(random, [&](std::string_view name, std::string_view value) {
      if (!drawn.emplace(name).second) return true;
      MemoryBudget::HoldElement(name.size());
      go_on = visit(name, value);
      return true;
    });
  }
}

void WritableSet::SaveUnpaged() {
  const CollectionHeader& header = elements_.collection().header();
  uint64_t erased = CountErased(elements_);
  std::vector<std::string> renewed;
  // Renewal is optional, so it must not push a small removal over the budget.
  if (size() > 0 && IsMostlyErased(size(), erased) &&
      MemoryBudget::Fits(2 * MemoryBudget::RewriteBytes(size(), header.peak_bytes))) {
    Elements(elements_.collection().txn(), header, {})
        .ForEach([&](std::string_view member, std::string_view) {
          MemoryBudget::HoldElement(member.size());
          renewed.emplace_back(member);
          return true;
        });
    elements_.Clear();
    erased = 0;
    for (const std::string& member : renewed) AddNew(member);
  }
  std::string rest;
  if (header.unpaged()) PutVarint(&rest, erased);
  elements_.Save(std::nullopt, rest);
}

void WritableHash::Renew() {
  std::vector<Element> fields;
  uint64_t bytes = 0;
  Elements(txn(), header(), {}).ForEach([&](std::string_view field, std::string_view value) {
    bytes += field.size() + value.size();
    if (bytes > kMaxRenewedBytes) return false;
    const std::string& name = stored_.emplace_front(field);
    fields.push_back({name, stored_.emplace_front(value)});
    return true;
  });
  if (bytes > kMaxRenewedBytes) return;
  // Renewal is optional, so it must not push a small removal over the budget.
  if (!MemoryBudget::Fits(2 * MemoryBudget::RewriteBytes(size(), bytes / size()))) return;
  const uint64_t peak_bytes = header().peak_bytes;
  elements_.Clear();
  for (const Element& one : fields) elements_.Insert(size(), one.name, one.value);
  header().peak_bytes = peak_bytes;
  if (header().spread() && has_deadlines_) PutDueRows();
}

void WritableHash::SaveUnpaged() {
  const uint64_t erased = CountErased(elements_);
  std::string rest;
  if (size() > 0 && erased >= kMinErased && IsMostlyErased(size(), erased)) {
    Renew();
  } else if (erased != 0) {
    PutVarint(&rest, erased);
  }
  elements_.Save(EarliestDeadline(), rest);
}

}  // namespace metastore::types
