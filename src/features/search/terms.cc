#include "features/search/terms.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <bit>

#include "base/coding.h"
#include "base/parse.h"
#include "engine/core/system_keys.h"

namespace metastore::search {
namespace {

// Capital letters from `first` to `last`, each `stride` apart and `distance` below its small form.
struct Capitals {
  uint32_t first, last, stride, distance;
};
// Latin, Greek and Cyrillic. The table is part of the stored format, so no library supplies it.
constexpr Capitals kCapitals[] = {
    {0xc0, 0xd6, 1, 32},   {0xd8, 0xde, 1, 32},   {0x100, 0x12e, 2, 1},  {0x132, 0x136, 2, 1},
    {0x139, 0x147, 2, 1},  {0x14a, 0x176, 2, 1},  {0x179, 0x17d, 2, 1},  {0x386, 0x386, 1, 38},
    {0x388, 0x38a, 1, 37}, {0x38c, 0x38c, 1, 64}, {0x38e, 0x38f, 1, 63}, {0x391, 0x3a1, 1, 32},
    {0x3a3, 0x3ab, 1, 32}, {0x400, 0x40f, 1, 80}, {0x410, 0x42f, 1, 32}, {0x490, 0x4be, 2, 1}};

template <bool kRaises>
uint32_t OtherCase(uint32_t letter) {
  for (const Capitals& run : kCapitals) {
    const uint32_t capital = kRaises ? letter - run.distance : letter;
    if (capital >= run.first && capital <= run.last && (capital - run.first) % run.stride == 0) {
      return kRaises ? capital : letter + run.distance;
    }
  }
  return letter;
}

// All letters of kCapitals take two bytes of UTF-8 in both forms.
template <bool kRaises>
void ChangeCase(std::string* text) {
  for (size_t i = 0; i < text->size(); ++i) {
    char* const at = text->data() + i;
    at[0] = !kRaises                       ? ToLowerAscii(at[0])
            : at[0] >= 'a' && at[0] <= 'z' ? static_cast<char>(at[0] - 'a' + 'A')
                                           : at[0];
    const uint32_t lead = static_cast<uint8_t>(at[0]), trail = static_cast<uint8_t>(at[1]);
    if ((lead & 0xe0) != 0xc0 || (trail & 0xc0) != 0x80) continue;
    const uint32_t letter = OtherCase<kRaises>((lead & 0x1f) << 6 | (trail & 0x3f));
    at[0] = static_cast<char>(0xc0 | letter >> 6);
    at[1] = static_cast<char>(0x80 | (letter & 0x3f));
  }
}

bool HasNumberTerms(FieldType type) {
  return type == FieldType::kNumeric || type == FieldType::kGeo;
}

constexpr uint64_t kSign = uint64_t{1} << 63;

}  // namespace

void FoldCase(std::string* text) { ChangeCase<false>(text); }
void RaiseCase(std::string* text) { ChangeCase<true>(text); }

double NumberOf(std::string_view term) {
  const uint64_t bits = ReadBig64(term.data());
  return std::bit_cast<double>((bits & kSign) != 0 ? bits & ~kSign : ~bits);
}

std::string NumberTerm(double number) {
  const uint64_t bits = number == 0 ? 0 : std::bit_cast<uint64_t>(number);
  std::string term;
  PutBig64(&term, (bits & kSign) != 0 ? ~bits : bits | kSign);
  return term;
}

std::string TagTerm(std::string_view tag, bool keeps_case, bool is_whole) {
  std::string term;
  term.reserve(tag.size() + 1);
  for (const char c : tag) {
    const auto byte = static_cast<uint8_t>(c);
    if (byte > 0x01 && byte < 0xfe) {
      term.push_back(c);
    } else {
      term.push_back(byte <= 0x01 ? '\x01' : '\xfe');
      term.push_back(static_cast<char>(1 + (byte & 1)));
    }
  }
  if (!keeps_case) FoldCase(&term);
  if (tag.size() > kMaxTagBytes && !is_whole) {
    term = fmt::format("{}\xfe{:016x}", std::string_view(term).substr(0, kMaxTagBytes),
                       XXH3_64bits(term.data(), term.size()));
  }
  term.push_back('\0');
  return term;
}

std::string TextTerm(const Field& field, std::string_view text, bool is_whole) {
  return TagTerm(is_whole ? text : text.substr(0, kSortedTextBytes), field.Has(kUnnormalized),
                 is_whole);
}

std::string SortTerm(std::string tag_term) {
  tag_term.back() = '\x01';
  tag_term.append(tag_term.size() + 2 == sizeof(uint64_t) ? 2 : 1, '\xff').push_back('\0');
  return tag_term;
}

std::string_view LeadingTerm(FieldType type, std::string_view row) {
  return row.substr(0, HasNumberTerms(type) ? sizeof(uint64_t) : row.find('\0') + 1);
}

Interval Interval::Of(std::string_view term) {
  return {std::string(term), engine::PrefixEnd(term)};
}

Interval Interval::OfTagsWithPrefix(const Field& field, std::string_view prefix) {
  std::string low = TagTerm(field, prefix);
  low.pop_back();
  return {low, low + '\xff'};
}

bool Interval::IsOneTerm(FieldType type) const {
  const bool is_term = HasNumberTerms(type) ? low.size() == sizeof(uint64_t) : low.ends_with('\0');
  return is_term && end == engine::PrefixEnd(low);
}

TermSet::TermSet(std::vector<Interval> intervals) {
  std::ranges::sort(intervals, {}, &Interval::low);
  for (Interval& next : intervals) {
    if (next.low >= next.end) continue;
    if (intervals_.empty() || intervals_.back().end < next.low) {
      intervals_.push_back(std::move(next));
    } else if (intervals_.back().end < next.end) {
      intervals_.back().end = std::move(next.end);
    }
  }
}

bool TermSet::Contains(std::string_view term) const {
  const auto found = std::ranges::partition_point(
      intervals_, [term](const Interval& interval) { return interval.end <= term; });
  return found != intervals_.end() && found->low <= term;
}

TermSet TermSet::Complement() const {
  std::vector<Interval> gaps(1);
  for (const Interval& interval : intervals_) {
    gaps.back().end = interval.low;
    gaps.push_back({interval.end, {}});
  }
  gaps.back().end = kAboveTerms;
  return TermSet(std::move(gaps));
}

}  // namespace metastore::search
