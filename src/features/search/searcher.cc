#include "features/search/searcher.h"

#include <algorithm>
#include <utility>

#include "base/memory_budget.h"
#include "engine/core/metered_view.h"
#include "features/search/arguments.h"
#include "features/search/background.h"
#include "features/search/extractor.h"
#include "features/search/plan.h"

namespace metastore::search {
namespace {

// Fewer than the steps after which a reply may become a stream (resp::Writer::Step).
constexpr uint64_t kRowsBeforeStreaming = 512;
// Testing a condition costs a step for so many bytes of the document.
constexpr uint64_t kDocumentBytesPerStep = 64;
constexpr uint64_t kUnvisitedKeysPerScan = 1024;

// The page that a walk in order fills.
struct PageWalk {
  bool full() const { return keys.size() == wanted; }
  void Take(std::string_view key) {
    if (skip > 0) {
      --skip;
      return;
    }
    MemoryBudget::HoldElement(key.size());
    keys.emplace_back(key);
  }

  uint64_t skip = 0;
  uint64_t wanted = 0;
  uint64_t tests_left = 0;  // until testing all candidates would have been cheaper
  std::vector<std::string> keys = {};
};

class Searcher {
 public:
  Searcher(const engine::View& view, const Index& index, const SearchRequest& request,
           const std::function<void()>& step)
      : view_(view),
        index_(index),
        request_(request),
        step_(step),
        trees_(view_, index),
        due_(trees_.CountDue(view.now_ms())),
        plan_(trees_, request.query, due_ > 0),
        order_(request.query, request.sort_by) {}

  uint64_t steps() const { return view_.script_steps(); }

  Result<Matches> Run() {
    const std::optional<uint64_t> cursor = BuildCursor(view_, index_);
    if (const std::optional<uint64_t> total = cursor ? std::nullopt : CountMatches()) {
      if (auto keys = WalkInOrder(*total)) return Matches{*total, std::move(*keys)};
    }
    FirstInOrder first(order_, request_.count == 0 ? 0 : request_.offset + request_.count);
    if ((!cursor || TestUnvisitedKeys(*cursor, &first)) && TestCandidates(&first)) {
      return Matches{tested_matches_, first.TakeKeys(request_.offset, step_)};
    }
    if (cursor) {
      return Refusal("TRYAGAIN the index {} is still being built ({} % done)", Quoted(index_.name),
                     ScanProgress(*cursor) * 100 / kWholeScan);
    }
    return Refusal(
        "ERR the query would test more than {} documents or take more than {} steps. Add a more "
        "selective condition",
        request_.limits.candidates, request_.limits.steps);
  }

 private:
  // Precedes the work on each row. False: the query is over its limit.
  bool Step() {
    // Only a read that has not become a stream can start again when the log has reached its time.
    if (++rows_ == kRowsBeforeStreaming && due_ > 0) {
      view_.Expired(Stored(trees_.DueKeyAt(due_ - 1)).due_ms());
    }
    step_();
    return steps() <= request_.limits.steps;
  }

  Document Stored(std::string_view key) const {
    std::optional<Document> document = trees_.Find(key);
    CHECK_MSG(document.has_value(), "an index lists a document that it does not have");
    return std::move(*document);
  }

  bool Satisfies(const Document& document) const {
    view_.CountSteps(nodes_ * (1 + document.bytes().size() / kDocumentBytesPerStep));
    return request_.query.Matches(document);
  }

  std::optional<Document> MatchFromKey(std::string_view key, const types::Header& header) {
    if (!extractor_) extractor_.emplace(index_.definition);
    const MemoryBudget::Temporaries temporaries;
    Result<Document> document = extractor_->Extract(view_, 0, key, header);
    if (!document.ok() || !Satisfies(*document)) return std::nullopt;
    return std::move(*document);
  }

  // The document as it is now, if it matches.
  std::optional<Document> CurrentMatch(std::string_view key, Document stored) {
    const bool matched = Satisfies(stored);
    if ((matched || has_negation_) && view_.Expired(stored.due_ms())) {
      const std::optional<types::Record> record = types::Peek(view_, 0, key);
      return record ? MatchFromKey(key, record->header()) : std::nullopt;
    }
    return matched ? std::optional(std::move(stored)) : std::nullopt;
  }

  // Corrects the trees' count for the documents that are due, unless those outnumber the
  // candidates.
  std::optional<uint64_t> CountMatches() {
    std::optional<uint64_t> total = plan_.CountMatches();
    if (!total || due_ > plan_.candidates().rows) return std::nullopt;
    for (uint64_t rank = 0; rank < due_; ++rank) {
      if (!Step()) return std::nullopt;
      const std::string key = trees_.DueKeyAt(rank);
      Document stored = Stored(key);
      const bool matched = Satisfies(stored);
      const bool matches = CurrentMatch(key, std::move(stored)).has_value();
      *total = *total + (matches ? 1 : 0) - (matched ? 1 : 0);
      has_due_matches_ |= matched || matches;
    }
    return total;
  }

  // None if testing the candidates is cheaper.
  std::optional<std::vector<std::string>> WalkInOrder(uint64_t total) {
    PageWalk page{.skip = request_.offset,
                  .wanted = std::min(request_.count, total - std::min(total, request_.offset)),
                  .tests_left = plan_.candidates().rows};
    const bool ended = page.full() || ((!order_.field() || WalkPostings(total, &page)) &&
                                       WalkDocumentsWithoutTerm(&page));
    return ended ? std::optional(std::move(page.keys)) : std::nullopt;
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
    const bool all_match =
        !has_due_matches_ && one_row_each && (restricts || condition.kind == Condition::Kind::kAll);
    // This many rows are needed if the matches are spread evenly.
    if (!all_match &&
        (page->skip + page->wanted) * (CountRows(ranges) / total) > page->tests_left) {
      return false;
    }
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
      if (!Step() || (!all_match && page->tests_left-- == 0)) return false;
      row.MoveTo(has_terms && order_.descending() ? range.end - 1 - i : range.first + i);
      const std::string_view term = has_terms ? TermIn(*order_.field(), row.key()) : "";
      const std::string_view key = row.key().substr(term.size());
      if (!all_match) {
        const std::optional<Document> match = CurrentMatch(key, Stored(key));
        if (!match || order_.TermOf(*match) != term) continue;
      }
      page->Take(key);
    }
    return true;
  }

  std::string_view TermIn(size_t field, std::string_view posting) const {
    return LeadingTerm(index_.definition.fields[field].type, posting);
  }

  void Offer(std::string_view key, const std::optional<Document>& match, FirstInOrder* first) {
    if (!match) return;
    ++tested_matches_;
    first->Offer(key, *match);
  }

  // The next three return false if the query is over a limit.
  bool TestCandidates(FirstInOrder* first) {
    const Candidates& candidates = plan_.candidates();
    if (candidates.rows > request_.limits.candidates) return false;
    for (size_t i = 0; i < candidates.postings.size(); ++i) {
      if (!TestPostings(std::span(candidates.postings).first(i + 1), first)) return false;
    }
    if (!candidates.all_documents) return true;
    for (types::TreeCursor row = trees_.documents().At(0); row.Valid(); row.Next()) {
      if (!Step()) return false;
      Offer(row.key(), CurrentMatch(row.key(), Document(std::string(row.value()))), first);
    }
    return true;
  }

  // Tests the last of `lists`. A document that has several postings counts at the first of them.
  bool TestPostings(std::span<const Postings> lists, FirstInOrder* first) {
    const Condition& condition = *lists.back().condition;
    types::TreeCursor row(trees_.postings(condition.field));
    for (const RankRange& range : lists.back().ranges) {
      for (uint64_t rank = range.first; rank < range.end; ++rank) {
        if (!Step()) return false;
        row.MoveTo(rank);
        const std::string_view term = TermIn(condition.field, row.key());
        const std::string_view key = row.key().substr(term.size());
        Document stored = Stored(key);
        view_.CountSteps(lists.size() * (1 + stored.bytes().size() / kDocumentBytesPerStep));
        const auto has_it = [&](const Postings& list) { return list.condition->Matches(stored); };
        if (condition.SmallestMatch(stored) == term &&
            std::ranges::none_of(lists.first(lists.size() - 1), has_it)) {
          Offer(key, CurrentMatch(key, std::move(stored)), first);
        }
      }
    }
    return true;
  }

  bool TestUnvisitedKeys(uint64_t cursor, FirstInOrder* first) {
    const uint64_t limit = request_.limits.unvisited_keys;
    if (KeysLeft(view_, cursor) > limit) return false;
    bool within_limit = true;
    const auto test = [&](std::string_view key, const types::Header& header) {
      within_limit = within_limit && Step();
      // A key that was written during the build is in the index already.
      if (within_limit && index_.definition.Covers(key) && !trees_.documents().Get(key, nullptr)) {
        Offer(key, MatchFromKey(key, header), first);
      }
    };
    // The estimate is too low if keys share hash tags.
    for (uint64_t scanned = 0; within_limit && scanned <= 2 * limit;) {
      cursor = types::Scan(view_, 0, cursor, kUnvisitedKeysPerScan, test);
      if (cursor == 0) return within_limit;
      scanned += kUnvisitedKeysPerScan;
    }
    return false;
  }

  const engine::MeteredView view_;
  const Index& index_;
  const SearchRequest& request_;
  const std::function<void()>& step_;
  const IndexTrees trees_;
  const uint64_t due_;
  const Plan plan_;
  const Order order_;
  const uint64_t nodes_ = request_.query.CountNodes();
  const bool has_negation_ = request_.query.HasNegation();

  std::optional<Extractor> extractor_;
  uint64_t rows_ = 0;
  uint64_t tested_matches_ = 0;
  bool has_due_matches_ = false;  // then rows may be stale, and must be tested
};

}  // namespace

Result<Matches> FindMatches(const engine::View& view, const Index& index,
                            const SearchRequest& request, const std::function<void()>& step) {
  Searcher searcher(view, index, request, step);
  Result<Matches> matches = searcher.Run();
  view.CountSteps(searcher.steps());
  return matches;
}

}  // namespace metastore::search
