// Refusal: why a command did not get its ordinary reply, and whether it took effect. The code that
// refuses gives the cause, which travels beside the text. The table in refusal.cc derives the error
// code, the HTTP status and our tools' retries from the cause, and the manual's table of errors
// is generated from it. Programs match these texts, so they never change.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/status.h"

namespace metastore::resp {

// In the order of the table. kNone is any other reply.
enum class Cause : uint8_t {
  kNone,
  kNoQuorum,
  kClusterDown,
  kUnknownOutcome,
  kLoading,
  kTryAgain,
  kEntryBudget,
  kReadBudget,
  kCommandBudget,
  kUnansweredReads,
  kMaxMemory,
  kOtherMemory,
  kDiskFull,
  kReadOnly,
  kReadOnlyAtExec,
  kNoIndex,
  kCrossSlot,
  kNoPermission,
  kNoScript,
  kOnceFull,
  kOnceMismatch,
  kOnceReply,
  kScriptKilled,
  kScriptRanTooLong,
  kScriptLimit,
  kEntryTooLarge,
  kReplyDropped,
  kNeedsUpgrade,
};
enum class RefusalOutcome : uint8_t { kNotApplied, kPerhapsApplied, kApplied };
// Whether our tools send the command again. With kOnAnyNode, they also try another member.
enum class Retry : uint8_t { kNever, kLater, kOnAnyNode };

struct RefusalRow {
  // The first word of the error line, and the space after it.
  std::string_view code() const { return pattern.substr(0, pattern.find(' ') + 1); }

  Cause cause;
  std::string_view pattern;  // of the error line; its first word is the code, and * is any text
  RefusalOutcome outcome;
  int http_status;
  Retry retry = Retry::kNever;
};
std::span<const RefusalRow> RefusalTable();

// It borrows its texts.
struct Refusal {
  // The cause with which the status was made; kNone unless ToStatus made it.
  static Refusal Of(const Status& status);
  // What the error code of a RESP reply tells by itself, whatever text follows it.
  static Refusal OfCode(std::string_view reply);

  // The rest matches text. It is for errors that are stored, or come from a script or another
  // server.
  static Refusal Parse(std::string_view line);
  static Refusal OfRemote(const Status& status) { return Parse(status.message()); }
  // For a RESP reply of any type.
  static Refusal OfReply(std::string_view reply) {
    return reply.starts_with('-') ? Parse(reply.substr(1, reply.find('\r') - 1)) : Refusal();
  }
  // For an error that may be quoted inside a longer text.
  static bool IsMentioned(Cause cause, std::string_view text);

  const RefusalRow& row() const { return RefusalTable()[static_cast<size_t>(cause)]; }
  bool is_cluster_down() const { return cause == Cause::kNoQuorum || cause == Cause::kClusterDown; }
  bool is_over_budget() const {
    return cause >= Cause::kEntryBudget && cause <= Cause::kCommandBudget;
  }
  bool is_oom() const { return cause >= Cause::kEntryBudget && cause <= Cause::kOtherMemory; }
  bool is_transient() const { return row().retry != Retry::kNever; }

  std::string Text() const;   // "reason; effect"
  std::string Line() const;   // the code and that text
  std::string Reply() const;  // that line in RESP
  Status ToStatus(Code code = Code::kReply) const {
    return {code, Line(), static_cast<uint8_t>(cause)};
  }

  Cause cause = Cause::kNone;
  std::string_view reason = {};
  std::string_view effect = {};
};

// The refusals that several parts of the server give. Others are made where they arise.
inline constexpr std::string_view kNotApplied = "the command was not applied";
inline constexpr std::string_view kTimedOut = "no quorum within the request timeout";
inline constexpr Refusal kNoQuorum = {Cause::kNoQuorum, "no quorum", kNotApplied};
inline constexpr Refusal kWriteTimedOut = {Cause::kNoQuorum, kTimedOut, kNotApplied};
inline constexpr Refusal kReadTimedOut = {Cause::kNoQuorum, kTimedOut, "the read was not served"};
inline constexpr Refusal kBackupTimedOut = {Cause::kNoQuorum, kTimedOut};
inline constexpr Refusal kUsersUnknown = {
    Cause::kNoQuorum, "no quorum since this node started, so it cannot check permissions",
    kNotApplied};
inline constexpr Refusal kCatchingUp = {Cause::kClusterDown,
                                        "this node is catching up with the cluster", kNotApplied};
inline constexpr Refusal kWasAway = {Cause::kClusterDown,
                                     "this node was away while the others served", kNotApplied};
inline constexpr Refusal kClientLeft = {Cause::kClusterDown,
                                        "the client closed its connection while the command waited",
                                        "it was not applied"};
inline constexpr Refusal kSlotNotServed = {Cause::kClusterDown, "Hash slot not served"};
inline constexpr Refusal kMoveUndecided = {Cause::kClusterDown, "a slot move is not decided yet",
                                           kNotApplied};
// Workers outlive a Redis that restarts, which answers LOADING. Some exit at any other error.
inline constexpr Refusal kWorkerCutOff = {Cause::kLoading, "this node is cut off from the cluster",
                                          kNotApplied};
inline constexpr Refusal kNoAnswer = {Cause::kUnknownOutcome,
                                      "no answer within the request timeout",
                                      "the command may have been applied or may still be"};
inline constexpr Refusal kLostWait = {Cause::kUnknownOutcome,
                                      "the node lost contact with the cluster",
                                      "the command may have been applied"};
inline constexpr Refusal kNoScript = {Cause::kNoScript, "No matching script. Please use EVAL."};
inline constexpr Refusal kOverMaxMemory = {Cause::kMaxMemory,
                                           "command not allowed when used memory > 'maxmemory'."};
inline constexpr Refusal kDiskFull = {
    Cause::kDiskFull,
    "the disk is nearly full: writes that may grow the data are refused until disk space is freed. "
    "Reads and deletes work."};

// For the rest of a pipeline of which a part has taken effect. Libraries and programs answer
// CLUSTERDOWN, LOADING, TRYAGAIN and a closed connection by repeating the whole pipeline, so this
// has the one code after which they must not.
constexpr Refusal PartialPipeline(std::string_view reason) {
  return {Cause::kUnknownOutcome, reason,
          "earlier commands of the pipeline may have been applied, but this one was not applied"};
}

}  // namespace metastore::resp
