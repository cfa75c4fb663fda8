#include "resp/refusal.h"

#include <algorithm>

#include "resp/writer.h"

namespace metastore::resp {
namespace {

using enum Cause;
using enum Retry;
constexpr RefusalOutcome kNo = RefusalOutcome::kNotApplied;

// The patterns recognize text that a release has stored or sent, and the first match decides. Apply
// reads the errors of verdicts by them, so a pattern may be added but never changed.
constexpr RefusalRow kTable[] = {
    {kNone, "", RefusalOutcome::kPerhapsApplied, 500},
    {Cause::kNoQuorum, "CLUSTERDOWN no quorum*", kNo, 503, kOnAnyNode},
    {kClusterDown, "CLUSTERDOWN *", kNo, 503, kOnAnyNode},
    {kUnknownOutcome, "UNKNOWNOUTCOME *", RefusalOutcome::kPerhapsApplied, 503, kOnAnyNode},
    {kLoading, "LOADING *", kNo, 503, kLater},
    {kTryAgain, "TRYAGAIN *", kNo, 503, kLater},
    {kEntryBudget, "OOM the command exceeds command-memory (*a retry may succeed*", kNo, 503,
     kLater},
    {kReadBudget, "OOM the command exceeds command-memory (*shared by all running reads*", kNo, 503,
     kLater},
    {kCommandBudget, "OOM the command exceeds command-memory (*", kNo, 413},
    {kUnansweredReads, "OOM *send the command again", kNo, 503, kLater},
    {kMaxMemory, "OOM command not allowed *", kNo, 507},
    {kOtherMemory, "OOM *", kNo, 413},
    {Cause::kDiskFull, "MISCONF *", kNo, 507},
    {kReadOnly, "READONLY *", kNo, 503},
    {kReadOnlyAtExec, "EXECABORT Transaction discarded because of: READONLY*", kNo, 503},
    {kNoIndex, "NOINDEX *", kNo, 409},
    {kCrossSlot, "CROSSSLOT *", kNo, 409},
    {kNoPermission, "NOPERM *", kNo, 403},
    {Cause::kNoScript, "NOSCRIPT *", kNo, 500},
    {kOnceFull, "ONCEFULL *", kNo, 429},
    {kOnceMismatch, "ONCEMISMATCH *", kNo, 422},
    {kOnceReply, "ONCEREPLY *", RefusalOutcome::kApplied, 500},
    {kScriptKilled, "ERR Script killed by user with SCRIPT KILL... It had no effect.", kNo, 500},
    {kScriptRanTooLong, "ERR the script was stopped after *", kNo, 500},
    {kScriptLimit, "ERR the script was stopped*(script-*", kNo, 500},
    {kEntryTooLarge,
     "ERR earlier commands in the same log entry have written too much at once; send the command "
     "again",
     kNo, 503, kLater},
    {kReplyDropped, "ERR the reply was dropped*", RefusalOutcome::kApplied, 500},
    {kNeedsUpgrade, "ERR *upgrade all members first", kNo, 503},
};

// With `anywhere`, other text may precede the match.
bool Matches(std::string_view pattern, std::string_view text, bool anywhere) {
  for (size_t star = 0; (star = pattern.find('*')) != std::string_view::npos; anywhere = true) {
    const std::string_view part = pattern.substr(0, star);
    const size_t at = (anywhere ? text : text.substr(0, star)).find(part);
    if (at == std::string_view::npos) return false;
    text.remove_prefix(at + star);
    pattern.remove_prefix(star + 1);
  }
  return anywhere ? text.ends_with(pattern) : text == pattern;
}

Refusal Split(Cause cause, std::string_view line) {
  line.remove_prefix(line.find(' ') + 1);
  const size_t end = std::min(line.find("; "), line.size());
  return {cause, line.substr(0, end), line.substr(std::min(end + 2, line.size()))};
}

}  // namespace

std::span<const RefusalRow> RefusalTable() { return kTable; }

Refusal Refusal::Parse(std::string_view line) {
  for (const RefusalRow& row : RefusalTable().subspan(1)) {
    if (line.starts_with(row.pattern[0]) && Matches(row.pattern, line, /*anywhere=*/false)) {
      return Split(row.cause, line);
    }
  }
  return {};
}

Refusal Refusal::Of(const Status& status) {
  const auto cause = static_cast<Cause>(status.subcode());
  return cause == kNone ? Refusal() : Split(cause, status.message());
}

Refusal Refusal::OfCode(std::string_view reply) {
  if (!reply.starts_with('-')) return {};
  const std::string_view line = reply.substr(1, reply.find('\r') - 1);
  for (const RefusalRow& row : RefusalTable().subspan(1)) {
    const std::string_view code = row.code();
    if (row.pattern.substr(code.size()) == "*" && line.starts_with(code))
      return Split(row.cause, line);
  }
  return {};
}

bool Refusal::IsMentioned(Cause cause, std::string_view text) {
  return Matches(Refusal{cause}.row().pattern, text, /*anywhere=*/true);
}

std::string Refusal::Text() const {
  return std::string(reason).append(effect.empty() ? "" : "; ").append(effect);
}

std::string Refusal::Line() const { return std::string(row().code()) + Text(); }

std::string Refusal::Reply() const {
  std::string reply;
  Writer(&reply, 2).Error(Line());
  return reply;
}

}  // namespace metastore::resp
