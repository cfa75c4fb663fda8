// A term is a tag or a number, encoded so that terms sort as their values do and none begins
// another. Every condition on a field is therefore a set of intervals, both of terms and of the
// rows `term key` in which an index lists its documents.
//
//   number := be64 of the double, with all bits flipped if negative and otherwise the top bit
//   point  := number         the score that GEOADD would give it
//   tag    := byte* 0x00     Within it, 0x00 and 0x01 become 0x01 0x01 and 0x01 0x02, and 0xfe and
//                            0xff become 0xfe 0x01 and 0xfe 0x02.
//   long   := byte × kMaxTagBytes 0xfe hash:hex 0x00      a longer tag; the hash is of all of it
//   sorted := byte* 0x01 0xff+ 0x00      never 8 bytes; only SORTBY sees it, and no condition
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "features/search/definition.h"

namespace metastore::search {

// Constants of the state machine.
inline constexpr size_t kMaxTagBytes = 4096;
inline constexpr size_t kSortedTextBytes = 256;

// Lower case, in ASCII and in the common Latin, Greek and Cyrillic letters.
void FoldCase(std::string* text);
// Upper case, in the same letters.
void RaiseCase(std::string* text);

// `number` must not be NaN.
std::string NumberTerm(double number);
double NumberOf(std::string_view term);
// With `is_whole`, a long value is not shortened. Such a term is never stored.
std::string TagTerm(std::string_view tag, bool keeps_case, bool is_whole = false);
inline std::string TagTerm(const Field& field, std::string_view tag) {
  return TagTerm(tag, field.Has(kCaseSensitive));
}
// What SORTBY compares of a TEXT value.
std::string TextTerm(const Field& field, std::string_view text, bool is_whole = false);
// If a stored term may have been shortened, the start that it shares with all terms among which its
// order is unknown. Otherwise empty.
inline std::string_view ShortenedStart(const Field& field, std::string_view term) {
  const size_t limit = field.type == FieldType::kText ? kSortedTextBytes : kMaxTagBytes;
  return term.substr(0, term.size() > limit ? limit - 1 : 0);
}
// A term that sorts next to the tag's own.
std::string SortTerm(std::string tag_term);
inline bool IsSortTerm(std::string_view term) {
  return term.size() != sizeof(uint64_t) && term.size() > 2 && term[term.size() - 2] == '\xff';
}
// The term with which `row` begins.
std::string_view LeadingTerm(FieldType type, std::string_view row);

// Sorts after every term and row.
inline constexpr std::string_view kAboveTerms = "\xff\xff";

struct Interval {
  static Interval Of(std::string_view term);
  static Interval OfTagsWithPrefix(const Field& field, std::string_view prefix);
  bool IsOneTerm(FieldType type) const;

  std::string low;
  std::string end;
};

// A set of terms, as ascending intervals that are neither empty nor adjacent.
class TermSet {
 public:
  TermSet() = default;
  explicit TermSet(std::vector<Interval> intervals);
  static TermSet Everything() { return TermSet().Complement(); }

  const std::vector<Interval>& intervals() const { return intervals_; }
  bool Contains(std::string_view term) const;
  TermSet Complement() const;

 private:
  std::vector<Interval> intervals_;
};

}  // namespace metastore::search
