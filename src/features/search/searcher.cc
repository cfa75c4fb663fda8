#include "features/search/searcher.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/memory_budget.h"
#include "base/unwind.h"
#include "features/search/arguments.h"
#include "features/search/posting_table.h"
#include "features/search/query_run.h"

namespace metastore::search {
namespace {

// Constants of the state machine. Up to so many candidates are simply tested.
constexpr uint64_t kFewCandidates = 32;
// Without a total, a walk tests so many documents for each that it wants before it gives up.
constexpr uint64_t kTestsPerResult = 64;

// The page that a walk in order fills.
struct PageWalk {
  bool full() const { return keys.size() == wanted; }
  void Take(std::string_view key) {
    if (skip > 0) {
      --skip;
      return;
    }
    MemoryBudget::HoldElement(key.size());
    keys.push_back({std::string(key)});
  }

  uint64_t skip = 0;
  uint64_t wanted = 0;
  uint64_t tests_left = 0;  // until testing all candidates would have been cheaper
  std::vector<Match> keys = {};
};

class Searcher : public QueryRun {
 public:
  using QueryRun::QueryRun;

  Result<Matches> Run() try {
    const std::optional<uint64_t> cursor = BuildCursor(view_, index_);
    if (auto matches = cursor ? std::nullopt : CountAndWalk()) return std::move(*matches);
    FirstInOrder first(order_.descending(),
                       request_.count == 0 ? 0 : request_.offset + request_.count);
    uint64_t total = 0;
    const auto offer = [&](std::string_view key, const Document& match) {
      ++total;
      first.Offer(WholeTerm(key, order_.TermOf(match)), {std::string(key)});
    };
    const auto test = [&](std::string_view key, Document stored) {
      if (const auto match = CurrentMatch(key, std::move(stored))) offer(key, *match);
    };
    if ((cursor && !VisitUnbuilt(*cursor, offer)) || !VisitCandidates(test))
      return OverLimit(cursor);
    return Matches{total, first.Take(request_.offset, step_)};
  } catch (const unwind::LimitReached& reached) {
    return reached.error.ok() ? OverLimit(std::nullopt) : reached.error;
  }

 private:
  // None if testing the candidates is cheaper.
  std::optional<Matches> CountAndWalk() {
    const bool has_choice = uses_postings_ && plan_.candidates().rows > kFewCandidates;
    std::optional<uint64_t> total = plan_.CountMatches();
    if (has_choice && (!total || due_ > kFewCandidates)) {
      if (!request_.needs_total && request_.count > 0) {
        if (std::optional<Matches> matches = WalkWithoutTotal()) return matches;
      }
      total = CountWithPostings(total);
    } else if (total) {
      total = CorrectForExpiry(*total);
      if (total && has_choice) PrepareSparseWalk(*total);
    }
    if (!total) return std::nullopt;
    PageWalk page{.skip = request_.offset,
                  .wanted = std::min(request_.count, *total - std::min(*total, request_.offset)),
                  .tests_left = plan_.candidates().rows};
    if (!WalkInOrder(*total, &page)) return std::nullopt;
    return Matches{*total, std::move(page.keys)};
  }

  // A walk in the order of another field passes many documents for each match. With a table it need
  // not read them. The steps of a query in the log must not change, so that one goes without.
  void PrepareSparseWalk(uint64_t total) {
    if (view_.in_apply() || due_ > 0 || total == 0 || !order_.field() || RangeOfOrder() != nullptr)
      return;
    if (request_.offset >= total || request_.count == 0) return;
    const uint64_t wanted = std::min(request_.offset + request_.count, total);
    const uint64_t rows = wanted * (trees_.documents().size() / total);
    PostingTable table(view_, trees_, plan_, due_);
    const uint64_t tests = std::min(rows, plan_.candidates().rows);
    if (table.cost() / kPostingsPerDocument + rows / kPostingsPerDocument >= tests / 2) return;
    const auto none_is_due = [](std::string_view) { return false; };
    if (table.Count([this] { return Step(); }, none_is_due) && table.is_whole())
      table_.emplace(std::move(table));
  }

  std::optional<Matches> WalkWithoutTotal() {
    const uint64_t rows = plan_.candidates().rows;
    PageWalk page{.skip = request_.offset,
                  .wanted = request_.count,
                  .tests_left = std::min(
                      rows, kTestsPerResult * std::min(rows, request_.offset + request_.count))};
    has_due_matches_ = due_ > 0;
    if (!WalkInOrder(rows, &page)) return std::nullopt;
    return Matches{request_.offset - page.skip + page.keys.size(), std::move(page.keys)};
  }

  // The document as it is now, if it matches.
  std::optional<Document> CurrentMatch(std::string_view key, Document stored) {
    const bool matched = Satisfies(stored);
    if ((matched || has_negation_) && view_.Expired(stored.due_ms())) return MatchFromKey(key);
    return matched ? std::optional(std::move(stored)) : std::nullopt;
  }

  void CorrectFor(std::string_view due_key, uint64_t* total) {
    Document stored = Stored(due_key);
    const bool matched = Satisfies(stored);
    const bool matches = CurrentMatch(due_key, std::move(stored)).has_value();
    *total = *total + (matches ? 1 : 0) - (matched ? 1 : 0);
    has_due_matches_ |= matched || matches;
  }

  // None if the documents that are due outnumber the candidates.
  std::optional<uint64_t> CorrectForExpiry(uint64_t total) {
    if (due_ > plan_.candidates().rows) return std::nullopt;
    for (uint64_t rank = 0; rank < due_; ++rank) {
      if (!Step()) return std::nullopt;
      CorrectFor(trees_.DueKeyAt(rank), &total);
    }
    return total;
  }

  // Takes the cheapest way. `stored` is the number of stored matches, if the trees' counts give it.
  std::optional<uint64_t> CountWithPostings(std::optional<uint64_t> stored) {
    PostingTable table(view_, trees_, plan_, due_);
    const uint64_t worth = table.cost() / kPostingsPerDocument;  // in documents
    if (!stored && due_ < worth) stored = CountDespiteRepeats(worth - due_);
    if (stored && due_ < worth) return CorrectForExpiry(*stored);
    if (worth >= plan_.candidates().rows) return std::nullopt;
    uint64_t change = 0;
    bool has_lost_fields = false;
    const auto on_due = [&](std::string_view key) {
      has_lost_fields = true;
      CorrectFor(key, &change);
      return Step();
    };
    const std::optional<uint64_t> total = table.Count([this] { return Step(); }, on_due);
    if (!total) return std::nullopt;
    has_due_matches_ = due_ > 0;
    if (table.is_whole() && !(has_lost_fields && has_negation_)) table_.emplace(std::move(table));
    return *total + change;
  }

  // The postings of one field count a document once for each of its terms. If at most `limit`
  // documents have several, it reads those and subtracts the surplus.
  std::optional<uint64_t> CountDespiteRepeats(uint64_t limit) {
    const Condition& condition = plan_.condition();
    if (condition.kind != Condition::Kind::kTerms) return std::nullopt;
    const RankRange several = trees_.WithSeveral(condition.field);
    if (several.size() > limit) return std::nullopt;
    uint64_t total = plan_.candidates().rows;
    for (uint64_t rank = several.first; rank < several.end; ++rank) {
      if (!Step()) return std::nullopt;
      const Document document = Stored(trees_.KeyWithSeveralAt(rank));
      for (std::string_view rest = document.terms(condition.field); !rest.empty();) {
        if (condition.terms.Contains(TakePart(&rest))) --total;
      }
      if (Satisfies(document)) ++total;
    }
    return total;
  }

  // At most `total` documents match. False if it gives up.
  bool WalkInOrder(uint64_t total, PageWalk* page) {
    if (page->full()) return true;
    if (order_.field() && !WalkPostings(total, page)) return false;
    return RangeOfOrder() != nullptr || WalkDocumentsWithoutTerm(page);
  }

  // The condition that the term of every match meets in the field of the order, if there is one.
  const Condition* RangeOfOrder() const {
    if (!uses_postings_ || !order_.field() || !trees_.IsSingleValued(*order_.field()))
      return nullptr;
    const Condition& condition = plan_.condition();
    const bool is_and = condition.kind == Condition::Kind::kAnd;
    for (const Condition& each :
         is_and ? std::span(condition.operands) : std::span(&condition, 1)) {
      if (each.kind == Condition::Kind::kTerms && each.field == order_.field()) return &each;
    }
    return nullptr;
  }

  // The next three return false if they give up.
  bool WalkPostings(uint64_t total, PageWalk* page) {
    const size_t field = *order_.field();
    if (!index_.definition.fields[field].has_postings()) return false;
    const types::Tree postings = trees_.postings(field);
    const Condition& condition = plan_.condition();
    const bool one_row_each = order_.follows_query() || trees_.IsSingleValued(field);
    const bool restricts =
        one_row_each && condition.kind == Condition::Kind::kTerms && condition.field == field;
    std::vector<RankRange> ranges = restricts ? plan_.candidates().postings[0].ranges
                                              : std::vector<RankRange>{{0, postings.size()}};
    if (const Condition* range = restricts ? nullptr : RangeOfOrder()) {
      ranges = RanksOf(postings, range->terms);
    }
    const bool all_match = !has_due_matches_ && one_row_each &&
                           (restricts || condition.kind == Condition::Kind::kAll) &&
                           (!uses_postings_ || plan_.ListsEachDocumentOnce(condition));
    // This many rows are needed if the matches are spread evenly.
    const uint64_t rows = std::min(page->skip + page->wanted, total) * (CountRows(ranges) / total);
    if (!all_match && rows > page->tests_left * (table_ ? kPostingsPerDocument : 1)) return false;
    if (order_.descending()) std::ranges::reverse(ranges);
    return std::ranges::all_of(ranges, [&](const RankRange& range) {
      return WalkRange(postings, range, /*has_terms=*/true, all_match, page);
    });
  }

  bool WalkDocumentsWithoutTerm(PageWalk* page) {
    if (page->full()) return true;
    const bool all_match =
        !has_due_matches_ && !order_.field() && plan_.condition().kind == Condition::Kind::kAll;
    const types::Tree documents = trees_.documents();
    return WalkRange(documents, {0, documents.size()}, /*has_terms=*/false, all_match, page);
  }

  bool WalkRange(const types::Tree& tree, RankRange range, bool has_terms, bool all_match,
                 PageWalk* page) {
    const uint64_t skipped = all_match ? std::min(page->skip, range.size()) : 0;
    page->skip -= skipped;
    types::TreeCursor row(tree);
    for (uint64_t i = skipped; i < range.size() && !page->full(); ++i) {
      const auto may_test = [&] { return Step() && (all_match || page->tests_left-- > 0); };
      if ((!table_ || i % kPostingsPerDocument == 0) && !may_test()) return false;
      row.MoveTo(has_terms && order_.descending() ? range.end - 1 - i : range.first + i);
      const std::string_view term = has_terms ? TermIn(*order_.field(), row.key()) : "";
      const std::string_view key = row.key().substr(term.size());
      if (table_ && !table_->Matches(key)) continue;
      if (table_ && !Step()) return false;
      if (!all_match) {
        const std::optional<Document> match = CurrentMatch(key, Stored(key));
        if (!match || order_.TermOf(*match) != term) continue;
      }
      if (IsOrderUnknown(term)) return false;
      page->Take(key);
    }
    return true;
  }

  const Order order_{condition_, request_.sort_by};
  const bool has_negation_ = condition_.HasNegation();
  const bool uses_postings_ = view_.machine_version() >= engine::kFullSearch;
  bool has_due_matches_ = false;       // then rows may be stale, and must be tested
  std::optional<PostingTable> table_;  // it spares a walk the reading of other documents
};

}  // namespace

Result<Matches> FindMatches(const engine::View& view, const Index& index,
                            const SearchRequest& request, const std::function<void()>& step) {
  const std::optional<SortBy>& sort_by = request.sort_by;
  if (request.query.has_content() ||
      (sort_by && index.definition.fields[sort_by->field].is_sorted_by_content())) {
    if (!view.in_apply()) return FindContentMatches(view, index, request, step);
    return OverLimit(
        "ERR a query with words or vectors cannot run in a transaction or script that may write. "
        "Send it by itself, or use EVAL_RO");
  }
  Searcher searcher(view, index, request, step);
  Result<Matches> matches = searcher.Run();
  view.CountSteps(searcher.steps());
  return matches;
}

}  // namespace metastore::search
