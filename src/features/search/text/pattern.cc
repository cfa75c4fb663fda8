#include "features/search/text/pattern.h"

#include <algorithm>
#include <array>
#include <bitset>
#include <cstring>
#include <map>
#include <numeric>
#include <utility>

#include "base/memory_budget.h"

namespace metastore::search {
namespace {

constexpr size_t kMaxKnownBytes = 1 << 20;
constexpr uint64_t kStepsPerWord = 4;
constexpr uint64_t kStepsPerStem = 40;
constexpr size_t kMaxEdits = 3;

// The characters of a word of UTF-8, each as its bytes.
struct Letters {
  // False if there are too many to be near any fuzzy word.
  bool Read(std::string_view word) {
    for (const char c : word) {
      const auto byte = static_cast<uint8_t>(c);
      if ((byte & 0xc0) == 0x80 && count > 0 && at[count - 1] >= 0x80 && at[count - 1] < 1 << 24) {
        at[count - 1] = at[count - 1] << 8 | byte;
      } else if (count == at.size()) {
        return false;
      } else {
        at[count++] = byte;
      }
    }
    return true;
  }

  std::array<uint32_t, kMaxFuzzyBytes + kMaxEdits> at;
  size_t count = 0;
};

bool IsWithinEdits(std::string_view first, std::string_view second, size_t edits) {
  Letters a, b;
  if (!a.Read(first) || !b.Read(second) || a.count > b.count + edits || b.count > a.count + edits) {
    return false;
  }
  // costs[j] is the distance between the first i letters of a and the first j of b.
  std::array<size_t, kMaxFuzzyBytes + kMaxEdits + 1> costs;
  std::iota(costs.begin(), costs.begin() + b.count + 1, 0);
  for (size_t i = 1; i <= a.count; ++i) {
    size_t diagonal = std::exchange(costs[0], i), least = i;
    for (size_t j = 1; j <= b.count; ++j) {
      const size_t replaced = diagonal + (a.at[i - 1] == b.at[j - 1] ? 0 : 1);
      diagonal = std::exchange(costs[j], std::min({replaced, costs[j] + 1, costs[j - 1] + 1}));
      least = std::min(least, costs[j]);
    }
    if (least > edits) return false;
  }
  return costs[b.count] <= edits;
}

}  // namespace

bool Pattern::Accepts(std::string_view word) const {
  const std::string& own = words[0];
  switch (form) {
    case Form::kPrefix:
      return word.starts_with(own);
    case Form::kSuffix:
      return word.ends_with(own);
    case Form::kInfix:
      return ::memmem(word.data(), word.size(), own.data(), own.size()) != nullptr;
    case Form::kFuzzy:
      return IsWithinEdits(own, word, edits);
    case Form::kWord:
    case Form::kPhrase:
      break;
  }
  return word == own;
}

const std::vector<PatternScan::Use>& PatternScan::UsesOf(const std::string& word) {
  if (const auto found = known_.find(word); found != known_.end()) return found->second;
  const std::string stem = language_.Stem(word);
  std::vector<Use> uses;
  pace_(kStepsPerStem);
  for (uint32_t i = 0; i < patterns_.size(); ++i) {
    const Pattern& pattern = patterns_[i];
    pace_(pattern.words.size() + word.size() / 4);
    if (pattern.form == Pattern::Form::kPhrase) {
      for (size_t place = 0; place < pattern.words.size(); ++place) {
        if (pattern.words[place] == word) uses.push_back({i, static_cast<uint16_t>(place), false});
      }
    } else if (const bool accepts = pattern.Accepts(word); accepts || pattern.stem == stem) {
      uses.push_back({i, 0, !accepts});
    }
  }
  if (known_bytes_ > kMaxKnownBytes) {
    known_.clear();
    known_bytes_ = 0;
  }
  known_bytes_ += MemoryBudget::kElementBytes + word.size() + uses.size() * sizeof(Use);
  return known_.emplace(word, std::move(uses)).first->second;
}

TextCounts PatternScan::Count(const Content& content, bool for_tf_idf) {
  TextCounts counts{.frequencies = std::vector<Frequency>(patterns_.size())};
  pace_(patterns_.size());
  // Bit n: the first n + 1 words of the phrase end at the position, or just before it.
  struct Progress {
    uint32_t position = 0;
    std::bitset<kMaxPhraseWords> here = {}, before = {};
  };
  std::map<uint32_t, Progress> phrases;
  const auto ends_phrase = [&](const Use& use, uint32_t position) {
    Progress& progress = phrases[use.pattern];
    if (progress.position != position) {
      const bool follows = progress.position + 1 == position;
      progress = {position, {}, follows ? progress.here : decltype(progress.here)()};
    }
    progress.here[use.place] = use.place == 0 || progress.before[use.place - 1];
    return progress.here[use.place] && use.place + 1U == patterns_[use.pattern].words.size();
  };
  std::unordered_map<std::string, Frequency> words;
  counts.gaps.resize(for_tf_idf ? patterns_.size() : 0);
  std::vector<uint32_t> last(counts.gaps.size());  // positions, which begin at 1
  const auto narrow_gap = [&](size_t later) {
    if (later == 0 || later == last.size() || last[later] == 0 || last[later - 1] == 0) return;
    const uint32_t gap =
        std::max(last[later], last[later - 1]) - std::min(last[later], last[later - 1]);
    if (counts.gaps[later] == 0 || gap < counts.gaps[later]) counts.gaps[later] = gap;
  };
  const auto visit = [&](const std::string& word, size_t field, uint32_t position) {
    if (for_tf_idf) {
      const auto [entry, is_new] = words.try_emplace(word);
      if (is_new) MemoryBudget::HoldElement(word.size());
      entry->second.Add(patterns_[0], definition_, field);
      counts.highest_count = std::max(counts.highest_count, entry->second.count);
    }
    const std::vector<Use>& uses = UsesOf(word);
    pace_(kStepsPerWord + uses.size());
    for (const Use& use : uses) {
      const Pattern& pattern = patterns_[use.pattern];
      if (use.needs_stem && definition_.fields[field].Has(kNoStem)) continue;
      if (pattern.form == Pattern::Form::kPhrase && !ends_phrase(use, position)) continue;
      counts.frequencies[use.pattern].Add(pattern, definition_, field);
      if (!for_tf_idf) continue;
      last[use.pattern] = position;
      narrow_gap(use.pattern);
      narrow_gap(use.pattern + 1);
    }
  };
  counts.length = language_.Split(content, visit);
  return counts;
}

}  // namespace metastore::search
