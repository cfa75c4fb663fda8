#include "features/search/query_run.h"

#include <algorithm>
#include <utility>

#include "base/dry_run.h"
#include "base/memory_budget.h"
#include "base/unwind.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "engine/reads/disk_wait.h"
#include "features/search/arguments.h"
#include "features/search/background.h"
#include "resp/refusal.h"

namespace metastore::search {
namespace {

// Fewer and more than the steps after which a reply may become a stream (resp::Writer::Step).
constexpr uint64_t kRowsBeforeStreaming = 512;
constexpr uint64_t kRowsOnIoThread = 2048;
// Testing a condition costs a step for so many bytes of the document.
constexpr uint64_t kDocumentBytesPerStep = 64;
constexpr uint64_t kUnvisitedKeysPerScan = 1024;

}  // namespace

QueryRun::QueryRun(const engine::View& view, const Index& index, const SearchRequest& request,
                   const std::function<void()>& step)
    : view_(view),
      index_(index),
      request_(request),
      condition_(request.query.condition),
      trees_(view_, index),
      due_(trees_.CountDue(view.now_ms())),
      plan_(trees_, condition_, due_ > 0),
      step_(step),
      nodes_(condition_.CountNodes()) {}

bool QueryRun::Step() {
  // Only a read that has not become a stream can start again when the log has reached its time.
  if (++rows_ == kRowsBeforeStreaming && due_ > 0) {
    view_.Expired(Stored(trees_.DueKeyAt(due_ - 1)).due_ms());
  }
  // A transaction or script cannot pause. It moves to another thread, as if it needed the disk.
  if (rows_ == kRowsOnIoThread && !view_.in_apply() && engine::DiskWait::current() != nullptr) {
    engine::DiskWait::current()->Await([] {});
  }
  step_();
  return steps() <= request_.limits.steps;
}

Status QueryRun::OverLimit(std::optional<uint64_t> build_cursor) const {
  if (build_cursor) {
    const std::string reason =
        fmt::format("the index {} is still being built ({} % done)", Quoted(index_.name),
                    ScanProgress(*build_cursor) * 100 / kWholeScan);
    return resp::Refusal{resp::Cause::kTryAgain, reason}.ToStatus();
  }
  return search::OverLimit(
      "ERR the query would test more than {} documents or take more than {} steps. Add a more "
      "selective condition",
      request_.limits.candidates, request_.limits.steps);
}

Document QueryRun::Stored(std::string_view key) const {
  std::optional<Document> document = trees_.Find(key);
  // A dry run ends here. Unlike a lookup, a seek also asks for the neighbours of a missing leaf.
  if (!document && DryRun::active()) trees_.documents().LowerBound(key);
  CHECK_MSG(document.has_value(), "an index lists a document that it does not have");
  return std::move(*document);
}

bool QueryRun::Satisfies(const Document& document) const {
  view_.CountSteps(nodes_ * (1 + document.bytes().size() / kDocumentBytesPerStep));
  return condition_.Matches(document);
}

const Extractor& QueryRun::extractor() {
  return extractor_ ? *extractor_ : extractor_.emplace(index_.definition);
}

std::optional<Document> QueryRun::MatchFromKey(std::string_view key) {
  const std::optional<types::Record> record = types::Peek(view_, 0, key);
  return record ? MatchFromKey(key, record->header()) : std::nullopt;
}

std::optional<Document> QueryRun::MatchFromKey(std::string_view key, const types::Header& header) {
  const Extractor& reader = extractor();
  const MemoryBudget::Temporaries temporaries;
  Result<Document> document = reader.Extract(view_, 0, key, header);
  if (view_.machine_version() >= engine::kWholeValues &&
      ExceedsLimit(index_.definition, document)) {
    throw unwind::LimitReached{
        NotWhole(index_, key, document.ok() ? document->omission() : document.status().message())};
  }
  if (!document.ok() || !Satisfies(*document)) return std::nullopt;
  return std::move(*document);
}

std::string_view QueryRun::ShortenedStartOf(std::string_view term) const {
  if (!request_.sort_by || view_.machine_version() < engine::kWholeValues) return {};
  return ShortenedStart(index_.definition.fields[request_.sort_by->field], term);
}

std::string QueryRun::WholeTerm(std::string_view key, std::string_view stored) {
  if (request_.count == 0 || ShortenedStartOf(stored).empty()) return std::string(stored);
  return extractor().WholeSortTerm(view_, key, request_.sort_by->field);
}

bool QueryRun::IsOrderUnknown(std::string_view term) const {
  const std::string_view start = ShortenedStartOf(term);
  if (start.empty()) return false;
  const types::Tree postings = trees_.postings(request_.sort_by->field);
  return postings.Rank(engine::PrefixEnd(start)) - postings.Rank(start) > 1;
}

bool QueryRun::VisitCandidates(const Visit& visit) {
  const Candidates& candidates = plan_.candidates();
  if (candidates.rows > request_.limits.candidates) return false;
  for (size_t i = 0; i < candidates.postings.size(); ++i) {
    if (!VisitPostings(std::span(candidates.postings).first(i + 1), visit)) return false;
  }
  if (!candidates.all_documents) return true;
  for (types::TreeCursor row = trees_.documents().At(0); row.Valid(); row.Next()) {
    if (!Step()) return false;
    visit(row.key(), Document(std::string(row.value())));
  }
  return true;
}

// Visits the last of `lists`. A document that has several postings counts at the first of them.
bool QueryRun::VisitPostings(std::span<const Postings> lists, const Visit& visit) {
  const Condition& condition = *lists.back().condition;
  types::TreeCursor row(trees_.postings(condition.field));
  for (const RankRange& range : lists.back().ranges) {
    for (uint64_t rank = range.first; rank < range.end; ++rank) {
      if (!Step()) return false;
      row.MoveTo(rank);
      const std::string_view term = TermIn(condition.field, row.key());
      view_.CountSteps(condition.steps_per_test);
      if (condition.test && !condition.Accepts(term)) continue;
      const std::string_view key = row.key().substr(term.size());
      Document stored = Stored(key);
      view_.CountSteps(lists.size() * (1 + stored.bytes().size() / kDocumentBytesPerStep));
      const auto has_it = [&](const Postings& list) { return list.condition->Matches(stored); };
      if (condition.SmallestMatch(stored) == term &&
          std::ranges::none_of(lists.first(lists.size() - 1), has_it)) {
        visit(key, std::move(stored));
      }
    }
  }
  return true;
}

bool QueryRun::VisitUnbuilt(uint64_t cursor, const Visit& visit) {
  const uint64_t limit = request_.limits.unvisited_keys;
  if (KeysLeft(view_, cursor) > limit) return false;
  bool within_limit = true;
  const auto test = [&](std::string_view key, const types::Header& header) {
    within_limit = within_limit && Step();
    // A key that was written during the build is in the index already.
    if (within_limit && index_.definition.Covers(key) && !trees_.documents().Get(key, nullptr)) {
      if (std::optional<Document> match = MatchFromKey(key, header)) visit(key, std::move(*match));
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

}  // namespace metastore::search
