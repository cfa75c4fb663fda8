// Answers a query with words or vectors. Never in apply.
//
// A document that has a slot in the node's Snapshot is found through that. All others are read and
// evaluated exactly: the newest, those that have changed after the View, those that do not fit into
// memory, those whose hash fields have expired, and those that a build has not reached. Distances
// always come from the stored vectors.
//
// The slots that may match are a bitmap, which only shrinks: by the words of the query, by its tags
// and numbers where that is cheaper than testing them later, and by its vectors. Each slot that is
// left is examined. A document without a slot is examined first, because scores need its words.
#include <algorithm>
#include <cmath>
#include <utility>

#include "base/charged_bytes.h"
#include "base/memory_budget.h"
#include "base/unwind.h"
#include "features/search/derived/follower.h"
#include "features/search/posting_table.h"
#include "features/search/query_run.h"

namespace metastore::search {
namespace {

// Of the work between two calls of QueryRun::Step, about a microsecond.
constexpr uint64_t kStepsPerCall = 128;
// So many documents without a slot are always read for the statistics of scores.
constexpr uint64_t kFreshForStatistics = 4096;
// The costs of a candidate's row, of a posting and of a slot in a PostingTable, as in nearest.h.
constexpr double kCandidateNs = 1600;
constexpr double kPostingNs = 60;
constexpr double kSiftNs = 22;

// A document under examination. What is costly to know is filled in when it is needed.
struct Subject {
  Match match = {};
  uint64_t sequence = UINT64_MAX;
  std::optional<uint32_t> slot = {};
  std::optional<Document> document = {};  // always there without a slot
  std::optional<TextCounts> text = {};    // only without a slot
  uint32_t measured = 0;                  // a bit for each of match.distances
};

class ContentSearcher : public QueryRun {
 public:
  using QueryRun::QueryRun;

  Result<Matches> Run() {
    const std::optional<uint64_t> cursor = BuildCursor(view_, index_);
    try {
      LoadSlots();
      Bitmap allowed = Bound(condition_, live_.bits, /*is_positive=*/true, /*scans=*/false);
      ExamineDue(&allowed);
      const auto unbuilt = [this](std::string_view key, Document document) {
        ExamineChanged(key, std::move(document));
      };
      if (cursor && !VisitUnbuilt(*cursor, unbuilt)) throw unwind::LimitReached();
      ExamineFresh(&allowed);
      ExamineSlots(std::move(allowed));
      for (Subject& subject : kept_) Offer(subject);
      std::vector<Match> page = page_.Take(request_.offset, step_);
      if (orders_by_score_) std::ranges::for_each(page, [this](Match& each) { NameMatch(&each); });
      return Matches{total_, std::move(page)};
    } catch (const unwind::LimitReached& reached) {
      return reached.error.ok() ? OverLimit(cursor) : reached.error;
    }
  }

 private:
  void Count(uint64_t steps) {
    if ((uncounted_ += steps) < kStepsPerCall) return;
    view_.CountSteps(uncounted_);
    for (; uncounted_ >= kStepsPerCall; uncounted_ -= kStepsPerCall) {
      if (!Step()) throw unwind::LimitReached();
    }
    uncounted_ = 0;
  }

  void LoadSlots() {
    // The bitmaps that a query without nesting has at once.
    MemoryBudget::Hold(7 * snapshot_->live.bits.bytes());
    live_ = snapshot_->live;
    unslotted_ = snapshot_->DropMissing(trees_.sequence(), pace_, &live_);
    MemoryBudget::Hold(unslotted_.capacity() * sizeof(RankRange));
    unread_ = live_.bits.None();
    snapshot_->ForEachPart([this](const Snapshot::Part& part, size_t first) {
      if (part.words || query_.patterns.empty()) return;
      live_.bits.ForEach([this](size_t slot) { unread_.Set(slot); }, first, first + part.slots);
      live_.count -= unread_.Count(first, first + part.slots);
    });
    live_.bits.Subtract(unread_);
    documents_ = live_.count;
    length_ = live_.length;
    for (const Pattern& pattern : query_.patterns) {
      std::vector<WordHit>& hits = hits_.emplace_back();
      snapshot_->ForEachPart([&](const Snapshot::Part& part, size_t first) {
        const size_t held = hits.capacity(), start = hits.size();
        if (part.words) part.words->Find(pattern, index_.definition, language_, pace_, &hits);
        size_t kept = start;
        for (WordHit hit : std::span(hits).subspan(start)) {
          hit.slot += static_cast<uint32_t>(first);
          if (live_.bits[hit.slot]) hits[kept++] = hit;
        }
        hits.resize(kept);
        MemoryBudget::Hold((hits.capacity() - held) * sizeof(WordHit));
        Count(kStepsPerCall);
      });
      documents_with_.push_back(hits.size());
    }
  }

  // The slots of `within` for which the condition may hold, or without `is_positive` must hold.
  Bitmap Bound(const Condition& condition, const Bitmap& within, bool is_positive, bool scans) {
    const MemoryBudget::Temporaries temporaries;
    MemoryBudget::Hold(2 * within.bytes());
    Count(within.bytes() / 64);
    using enum Condition::Kind;
    const bool starts_empty =
        condition.kind == kOr || condition.kind == kText ||
        (!is_positive && condition.operands.empty() && condition.kind != kAll);
    Bitmap bound = starts_empty ? within.None() : within;
    for (const Condition& operand : condition.operands) {
      if (condition.kind == kAnd) bound = Bound(operand, bound, is_positive, scans);
      if (condition.kind == kOr) bound.Unite(Bound(operand, within, is_positive, scans));
      if (condition.kind == kNot) bound.Subtract(Bound(operand, within, !is_positive, scans));
    }
    if (condition.kind == kText) {
      for (const WordHit& hit : hits_[condition.field]) {
        if (hit.frequency.matches && within[hit.slot]) bound.Set(hit.slot);
      }
      Count(hits_[condition.field].size() / 8);
    } else if (condition.kind == kNear && is_positive && scans) {
      const Probe& probe = query_.probes[condition.field];
      return SlotsWithin(snapshot_->vectors.at(probe.field).codes, probe.vector, probe.radius,
                         within, pace_);
    }
    return bound;
  }

  // All other passes skip the documents that are due.
  void ExamineDue(Bitmap* allowed) {
    const bool clears = due_ > 0 && !needs_rows_ && due_ <= allowed->Count();
    needs_rows_ |= due_ > 0 && !clears;
    trees_.ForEachDue(due_, [&](std::string_view key, bool is_gone) {
      Count(is_gone && !clears ? 2 : kStepsPerCall);
      if (const auto slot = clears ? SlotOf(Stored(key)) : std::nullopt) allowed->Clear(*slot);
      if (auto match = is_gone ? std::nullopt : MatchFromKey(key))
        ExamineChanged(key, std::move(*match));
      return true;
    });
  }

  std::optional<uint32_t> SlotOf(const Document& document) const {
    const std::optional<uint32_t> slot = snapshot_->FindSlot(document.sequence());
    return slot && live_.bits[*slot] ? slot : std::nullopt;
  }

  void ExamineChanged(std::string_view key, Document document) {
    Examine({.match = {std::string(key)}, .document = std::move(document)});
  }

  void ExamineStored(std::string_view key, Document stored) {
    if (view_.Expired(stored.due_ms())) return;
    const uint64_t sequence = stored.sequence();
    Examine({.match = {std::string(key)}, .sequence = sequence, .document = std::move(stored)});
  }

  // Leaves only the slots of the candidates that satisfy the tags and numbers.
  void ListCandidates(bool examines_fresh, Bitmap* allowed) {
    Bitmap listed = allowed->None();
    const auto visit = [&](std::string_view key, Document stored) {
      if (const std::optional<uint32_t> slot = SlotOf(stored)) {
        if ((*allowed)[*slot] && Satisfies(stored)) listed.Set(*slot);
      } else if (examines_fresh) {
        ExamineStored(key, std::move(stored));
      }
    };
    if (!VisitCandidates(visit)) throw unwind::LimitReached();
    *allowed = std::move(listed);
    is_narrowed_ = true;
  }

  // Examines the stored documents without a slot, or the filter's candidates if those are fewer.
  void ExamineFresh(Bitmap* allowed) {
    const uint64_t fresh = trees_.documents().size() - live_.count;
    if (plan_.candidates().rows < fresh && !(scores_ && fresh <= kFreshForStatistics)) {
      return ListCandidates(/*examines_fresh=*/true, allowed);
    }
    if (fresh == 0) return;
    unread_.ForEach([this](size_t slot) {
      const std::string key = KeyOf(snapshot_->slot(slot).sequence);
      ExamineStored(key, Stored(key));
    });
    for (const RankRange rows : unslotted_) {
      auto row = trees_.sequence().At(rows.first);
      for (uint64_t left = rows.size(); left > 0; --left, row.Next()) {
        const std::string_view key = SequenceRow::At(row).key;
        ExamineStored(key, Stored(key));
      }
    }
  }

  // Removes the slots that fail the tags and numbers, if that costs less than `worth_ns`. It reads
  // either the candidates' rows or only postings. Otherwise it returns what that would cost.
  std::optional<double> NarrowWithin(double worth_ns, Bitmap* allowed) {
    if (is_narrowed_) return INFINITY;
    const Candidates& candidates = plan_.candidates();
    const double listing_ns =
        candidates.all_documents || candidates.rows > request_.limits.candidates
            ? INFINITY
            : kCandidateNs * static_cast<double>(candidates.rows);
    double sifting_ns = kSiftNs * static_cast<double>(allowed->Count());
    const MemoryBudget::Temporaries temporaries;
    if (!table_ && sifting_ns < listing_ns) table_.emplace(view_, trees_, plan_, /*due=*/0);
    const bool has_table = table_ && table_->cost() != UINT64_MAX;
    sifting_ns += has_table ? kPostingNs * static_cast<double>(table_->cost()) : INFINITY;
    if (std::min(listing_ns, sifting_ns) >= worth_ns) return std::min(listing_ns, sifting_ns);
    if (listing_ns <= sifting_ns) {
      ListCandidates(/*examines_fresh=*/false, allowed);
    } else if (!table_->Sift(
                   snapshot_->keys, [this] { return Step(); }, allowed)) {
      throw unwind::LimitReached();
    }
    table_.reset();
    is_narrowed_ = true;
    return std::nullopt;
  }

  void ExamineSlot(size_t slot) {
    Subject subject{.sequence = snapshot_->slot(slot).sequence,
                    .slot = static_cast<uint32_t>(slot)};
    if (needs_rows_) {
      subject.match.key = KeyOf(subject.sequence);
      subject.document = Stored(subject.match.key);
      if (view_.Expired(subject.document->due_ms())) return Count(kStepsPerCall);
    }
    Examine(std::move(subject));
  }

  // The share of the documents that pass the tags and numbers, at most.
  double Selectivity() const {
    if (is_narrowed_) return 1;
    return static_cast<double>(plan_.candidates().rows + 1) /
           static_cast<double>(trees_.documents().size() + 1);
  }

  void ExamineSlots(Bitmap allowed) {
    has_statistics_ = true;
    for (const Probe& range :
         std::span(query_.probes).first(query_.probes.size() - (query_.knn ? 1 : 0))) {
      NarrowWithin(ScanNs(snapshot_->vectors.at(range.field).codes, allowed.Count()), &allowed);
    }
    allowed = Bound(condition_, allowed, /*is_positive=*/true, /*scans=*/true);
    if (query_.knn) return ExamineNearest(&allowed);
    // The selectivity is only an upper bound, so a cheap test is tried whatever that is.
    const double rejected = std::max(1 - Selectivity(), 0.25);
    if (!is_narrowed_)
      NarrowWithin(kSlotReadNs * rejected * static_cast<double>(allowed.Count()), &allowed);
    if (needs_rows_ || request_.count > 0)
      return allowed.ForEach([this](size_t slot) { ExamineSlot(slot); });
    total_ += allowed.Count();
  }

  // A broad filter is tested on the nearest documents only. That can take long if few of those
  // pass, so it stops once it has cost more than expected and half as much as applying the filter
  // first, and then does that.
  void ExamineNearest(Bitmap* allowed) {
    if (query_.knn->k == 0) return;
    const Probe& probe = query_.probes.back();
    const VectorIndex& vectors = snapshot_->vectors.at(probe.field);
    NearestRequest nearest = {probe.vector,
                              query_.knn->k,
                              query_.knn->ef,
                              Selectivity(),
                              [this](uint32_t slot) { ExamineSlot(slot); },
                              [this] { return FarthestKept(); }};
    if (!is_narrowed_) {
      const double expected_ns = NearestNs(vectors, allowed->Count(), nearest);
      // If most documents pass, the first attempt nearly always succeeds.
      const double granted_ns = nearest.selectivity > 0.6 ? nearest.selectivity * expected_ns : 0;
      const double filter_ns = NarrowWithin(expected_ns - granted_ns, allowed).value_or(INFINITY);
      nearest.budget_ns = std::max(2 * granted_ns + filter_ns / 2, 1.5 * expected_ns);
      nearest.selectivity = Selectivity();
    }
    if (FindNearest(vectors, allowed, nearest, pace_)) return;
    NarrowWithin(INFINITY, allowed);
    // The query is far from the documents that pass, and there the graph is slower than a scan.
    nearest.may_use_graph = false;
    nearest.selectivity = 1;
    nearest.budget_ns = INFINITY;
    FindNearest(vectors, allowed, nearest, pace_);
  }

  std::string KeyOf(uint64_t sequence) const {
    std::string value;
    CHECK(trees_.sequence().Get(SequenceKey(sequence), &value));
    return value.substr(sizeof(uint64_t));
  }

  // Calls use(content) with the key's values of these fields.
  template <class Use>
  void Read(const Subject& subject, const FieldSet& fields, Use use) {
    const MemoryBudget::Temporaries temporaries;
    Count(4 * kStepsPerCall);
    Content content{fields};
    const std::optional<types::Record> record = types::Peek(view_, 0, subject.match.key);
    if (!record ||
        !extractor().Extract(view_, 0, subject.match.key, record->header(), &content).ok()) {
      content.values.assign(index_.definition.fields.size(), {});
    }
    use(content);
  }

  Frequency FrequencyOf(Subject& subject, size_t pattern) {
    if (subject.slot) {
      const auto hit = std::ranges::lower_bound(hits_[pattern], *subject.slot, {}, &WordHit::slot);
      Count(4);
      return hit != hits_[pattern].end() && hit->slot == subject.slot ? hit->frequency
                                                                      : Frequency();
    }
    if (!subject.text) {
      Read(subject, index_.definition.FieldsOf(FieldType::kText),
           [&](const Content& content) { subject.text = scan_.Count(content); });
    }
    return subject.text->frequencies[pattern];
  }

  // NaN if the document has no vector.
  double DistanceOf(Subject& subject, size_t number) {
    subject.match.distances.resize(query_.probes.size(), NAN);
    double& distance = subject.match.distances[number];
    if (std::exchange(subject.measured, subject.measured | 1U << number) >> number & 1)
      return distance;
    const Probe& probe = query_.probes[number];
    const VectorSpec& spec = index_.definition.fields[probe.field].vector;
    Read(subject, FieldSet().set(probe.field), [&](const Content& content) {
      for (const std::string& value : content.values[probe.field]) {
        distance = Distance(spec, probe.vector, spec.Decode(value));
      }
    });
    Count(spec.dimensions / 8);
    if (distance > probe.radius) distance = NAN;
    return distance;
  }

  void Examine(Subject subject) {
    Count(subject.document ? kStepsPerCall : 4);
    if (scores_ && !subject.slot) {
      for (size_t i = 0; i < hits_.size(); ++i)
        documents_with_[i] += FrequencyOf(subject, i).count > 0 ? 1 : 0;
      documents_ += 1;
      length_ += subject.text->length;
    }
    if (subject.document && !Satisfies(*subject.document)) return;
    // The text is tested only if the vector is near enough.
    if (query_.knn && !subject.slot && !IsNearEnough(subject)) return;
    const bool holds =
        !subject.document || condition_.Evaluate([&](const Condition& leaf, bool /*is_positive*/) {
          if (leaf.has_terms()) return leaf.Matches(*subject.document);
          if (leaf.kind == Condition::Kind::kText) return FrequencyOf(subject, leaf.field).matches;
          return !std::isnan(DistanceOf(subject, leaf.field));
        });
    if (!holds || (query_.knn && !IsNearEnough(subject))) return;
    if (query_.knn || (scores_ && !has_statistics_)) {
      Keep(std::move(subject));
    } else {
      Offer(subject);
    }
  }

  double FarthestKept() const {
    if (query_.knn->k == 0) return -INFINITY;
    if (kept_.size() < query_.knn->k) return query_.probes.back().radius;
    return kept_.front().match.distances.back();
  }
  bool IsNearEnough(Subject& subject) {
    return DistanceOf(subject, query_.probes.size() - 1) <= FarthestKept();
  }

  void Keep(Subject subject) {
    if (!query_.knn || kept_.size() < query_.knn->k) {
      MemoryBudget::Hold(2 * charged_bytes::kSearchSubject + subject.match.key.size() +
                         subject.document->bytes().size() + hits_.size() * sizeof(Frequency));
    }
    kept_.push_back(std::move(subject));
    if (!query_.knn) return;
    const auto is_nearer = [](const Subject& a, const Subject& b) {
      return std::tie(a.match.distances.back(), a.match.key) <
             std::tie(b.match.distances.back(), b.match.key);
    };
    std::ranges::push_heap(kept_, is_nearer);
    if (kept_.size() <= query_.knn->k) return;
    std::ranges::pop_heap(kept_, is_nearer);
    kept_.pop_back();
  }

  // The sum of frequency times rarity, over the count of the document's most frequent word and over
  // the distance between the query's words. Postings lack those two, so it reads the text.
  double TfIdfOf(Subject& subject) {
    if (subject.slot) subject.match.key = KeyOf(subject.sequence);
    TextCounts text;
    Read(subject, index_.definition.FieldsOf(FieldType::kText),
         [&](const Content& content) { text = scan_.Count(content, /*for_tf_idf=*/true); });
    double sum = 0, squares = 0;
    for (size_t i = 0; i < hits_.size(); ++i) {
      if (!query_.patterns[i].scores || text.frequencies[i].count == 0) continue;
      const uint64_t share = documents_ / std::max<uint64_t>(documents_with_[i], 1);
      sum += query_.patterns[i].weight * text.frequencies[i].count * std::logb(1 + share);
      squares += static_cast<double>(text.gaps[i]) * text.gaps[i];
    }
    return sum * index_score_ / text.highest_count / std::max(std::floor(std::sqrt(squares)), 1.0);
  }

  // BM25, with k1 = 1.2 and b = 0.75.
  double ScoreOf(Subject& subject) {
    const auto all = static_cast<double>(documents_);
    for (size_t i = rarities_.size(); i < hits_.size(); ++i) {
      const auto with = static_cast<double>(documents_with_[i]);
      rarities_.push_back(std::log1p((all - with + 0.5) / (with + 0.5)));
    }
    const uint64_t length =
        subject.slot ? snapshot_->slot(*subject.slot).length : subject.text->length;
    const double relative = static_cast<double>(length) * all / static_cast<double>(length_);
    double score = 0;
    for (size_t i = 0; i < hits_.size(); ++i) {
      const double f = query_.patterns[i].scores ? FrequencyOf(subject, i).count : 0;
      if (f > 0)
        score += query_.patterns[i].weight * rarities_[i] * 2.2 * f /
                 (f + 1.2 * (0.25 + 0.75 * relative));
    }
    return score * index_score_;
  }

  std::string SortTermOf(Subject& subject) {
    const std::optional<SortBy>& sort_by = request_.sort_by;
    if (sort_by ? sort_by->is_distance : query_.knn.has_value()) {
      const double distance =
          DistanceOf(subject, sort_by ? sort_by->field : query_.probes.size() - 1);
      return std::isnan(distance) ? "" : NumberTerm(distance);
    }
    if (!sort_by) return orders_by_score_ ? NumberTerm(-subject.match.score) : "";
    const Field& field = index_.definition.fields[sort_by->field];
    if (!field.is_sorted_by_content())
      return WholeTerm(subject.match.key, Order(condition_, sort_by).TermOf(*subject.document));
    Count(4 * kStepsPerCall);
    return extractor().WholeSortTerm(view_, subject.match.key, sort_by->field);
  }

  void Offer(Subject& subject) {
    ++total_;
    if (request_.count == 0) return;
    if (scores_) subject.match.score = query_.is_tf_idf ? TfIdfOf(subject) : ScoreOf(subject);
    const std::string term = SortTermOf(subject);
    if (orders_by_score_ && term > page_.LastTerm().value_or(term)) return;
    for (size_t i = 0; i < query_.probes.size(); ++i) {
      if (!query_.probes[i].name.empty()) DistanceOf(subject, i);
    }
    // Equal scores are in the order of writing, so that only the page's keys need to be read.
    if (orders_by_score_) subject.match.key.insert(0, SequenceKey(subject.sequence));
    page_.Offer(term, std::move(subject.match));
  }

  void NameMatch(Match* match) {
    Count(kStepsPerCall);
    const uint64_t sequence = ReadBig64(match->key.data());
    match->key.erase(0, sizeof(sequence));
    if (match->key.empty() && sequence != UINT64_MAX) match->key = KeyOf(sequence);
  }

  bool HasRowLeaves() const {
    bool found = false;
    condition_.ForEachLeaf([&found](const Condition& leaf) { found |= leaf.has_terms(); });
    return found;
  }

  const Query& query_ = request_.query;
  const std::shared_ptr<const Snapshot> snapshot_ = FindSnapshot(index_);
  const Pace pace_ = [this](uint64_t steps) { Count(steps); };
  const Language language_{index_.definition};
  const double index_score_ = std::strtod(index_.definition.score.c_str(), nullptr);
  const bool has_words_ =
      std::ranges::any_of(query_.patterns, &Pattern::scores) && request_.count > 0;
  const bool orders_by_score_ = has_words_ && !request_.sort_by && !query_.knn;
  const bool scores_ = orders_by_score_ || (has_words_ && request_.needs_scores);
  // Otherwise the postings say all about a slot, and its key is read only for the page.
  bool needs_rows_ =
      HasRowLeaves() || !query_.probes.empty() || (!orders_by_score_ && request_.count > 0);
  PatternScan scan_{index_.definition, language_, query_.patterns, pace_};
  uint64_t uncounted_ = 0;
  LiveSlots live_;  // without `unread_`
  Bitmap unread_;   // the slots whose words the query needs and the snapshot lacks
  std::vector<RankRange> unslotted_;        // the rows of the sequence tree that have neither
  std::vector<std::vector<WordHit>> hits_;  // by pattern
  bool is_narrowed_ = !HasRowLeaves();      // all allowed slots pass the tags and numbers
  std::optional<PostingTable> table_;

  // The statistics of scores. They are complete once the documents without a slot are examined.
  bool has_statistics_ = false;
  uint64_t documents_ = 0;
  uint64_t length_ = 0;
  std::vector<uint64_t> documents_with_;
  std::vector<double> rarities_;

  // The matches that wait for those statistics, or with KNN a heap of the nearest.
  std::vector<Subject> kept_;
  uint64_t total_ = 0;
  FirstInOrder page_{request_.sort_by && request_.sort_by->descending,
                     request_.offset + request_.count};
};

}  // namespace

Result<Matches> FindContentMatches(const engine::View& view, const Index& index,
                                   const SearchRequest& request,
                                   const std::function<void()>& step) {
  ContentSearcher searcher(view, index, request, step);
  Result<Matches> matches = searcher.Run();
  view.CountSteps(searcher.steps());
  return matches;
}

}  // namespace metastore::search
