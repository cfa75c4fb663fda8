#include "commands/run/bounded_read.h"

#include <algorithm>

#include "base/memory_budget.h"
#include "base/unwind.h"
#include "commands/core/errors.h"
#include "commands/run/run_command.h"
#include "resp/refusal.h"

namespace metastore::commands {
namespace {

// More than any error text of ours.
constexpr size_t kShortBytes = 256;

// From state machine 11, the rest of a reply that is built whole is charged to the MemoryBudget.
constexpr size_t kUnchargedBytes = 1 << 20;

class Bound final : public resp::Sink {
 public:
  Bound(size_t start, size_t limit_bytes, bool in_a_moment)
      : start_(start), limit_bytes_(limit_bytes), in_a_moment_(in_a_moment) {}
  void Take(std::string* out) override {
    const size_t bytes = out->size() - start_;
    if (bytes >= limit_bytes_ || limit_bytes_ <= kUnchargedBytes) throw unwind::ReplyLeft();
    MemoryBudget::Require(MemoryBudget::kReplyCopies * bytes);
  }
  void Step() override {
    if (in_a_moment_) throw unwind::ReplyLeft();
  }

 private:
  const size_t start_;
  const size_t limit_bytes_;
  const bool in_a_moment_;
};

// Nothing: the reply has reached `limit_bytes`, or, with `in_a_moment`, the handler has taken long.
std::optional<Status> RunBounded(const Route& route, const CommandSpec& spec, int db, Args args,
                                 int protocol, size_t limit_bytes, bool in_a_moment,
                                 std::string* out) {
  if ((spec.flags & kLargeReply) == 0) {
    resp::Writer writer(out, protocol);
    return RunCommand(route, spec, db, args, writer).status;
  }
  Bound bound(out->size(), limit_bytes, in_a_moment);
  const bool charges = route.view->machine_version() >= engine::kFullBudget;
  resp::Writer writer(out, protocol, &bound,
                      charges ? std::min(limit_bytes, kUnchargedBytes) : limit_bytes);
  Outcome outcome = RunCommand(route, spec, db, args, writer);
  if (!outcome.is_reply_left) return std::move(outcome.status);
  if (in_a_moment && route.uses != nullptr) route.uses->Retract();  // the stream will count them
  return std::nullopt;
}

}  // namespace

std::optional<Status> RunIfShort(const Route& route, const CommandSpec& spec, int db, Args args,
                                 int protocol, size_t limit_bytes, std::string* out) {
  return RunBounded(route, spec, db, args, protocol, limit_bytes, /*in_a_moment=*/true, out);
}

Status RunWhole(const Route& route, const CommandSpec& spec, int db, Args args, int protocol,
                std::string* out) {
  const size_t start = out->size();
  const size_t room_bytes =
      route.view->machine_version() >= engine::kBacklogs
          ? SIZE_MAX
          : kMaxWholeReplyBytes - std::min(route.earlier_reply_bytes, kMaxWholeReplyBytes);
  if (room_bytes > 0) {
    std::optional<Status> status =
        RunBounded(route, spec, db, args, protocol, room_bytes, /*in_a_moment=*/false, out);
    if (status) return std::move(*status);
  }
  constexpr std::string_view kTooLarge =
      "ERR the reply is too large: the limit inside a transaction or script is 64 MB";
  out->resize(start);
  resp::Writer(out, protocol).Error(kTooLarge);
  return errors::Custom(kTooLarge);
}

bool TransactionReplies::GrowTo(size_t bytes) {
  const MemoryBudget::Scope charged(&budget_);
  return MemoryBudget::TryHold(MemoryBudget::kReplyCopies * bytes - budget_.charges().held_bytes);
}

void DropLongReply(size_t start, size_t other_bytes, std::string* out) {
  if (out->size() - start <= kShortBytes ||
      other_bytes < MemoryBudget::MostReadBytes() / MemoryBudget::kReplyCopies)
    return;
  out->resize(start);
  *out += resp::Refusal{resp::Cause::kReplyDropped,
                        "the reply was dropped: the transaction's replies exceed command-memory. "
                        "The command took effect"}
              .Reply();
}

}  // namespace metastore::commands
