#include "commands/core/bounded_read.h"

#include <algorithm>

#include "base/memory_budget.h"
#include "base/unwind.h"
#include "commands/core/budgeted.h"
#include "commands/core/errors.h"
#include "types/core/key_uses.h"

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

// False: the handler was left by an exception of its sink. Otherwise *status is the handler's.
bool RunBounded(const CommandSpec& spec, ReadContext& context, Args args, int protocol,
                size_t limit_bytes, bool in_a_moment, std::string* out, Status* status,
                size_t earlier_bytes = 0) {
  Bound bound(out->size(), limit_bytes, in_a_moment);
  const bool charges = context.Has(engine::kFullBudget);
  resp::Writer writer(out, protocol, &bound,
                      charges ? std::min(limit_bytes, kUnchargedBytes) : limit_bytes);
  try {
    *status = RunBudgetedRead(spec, context, args, writer, earlier_bytes);
    return true;
  } catch (const unwind::ReplyLeft&) {
    if (in_a_moment) types::UseRecorder::Retract();  // the stream that follows counts them
    return false;
  }
}

// Replaces what a failed read has written from `start` on with its error.
void ReplaceWithError(const Status& status, size_t start, int protocol, std::string* out) {
  out->resize(start);
  resp::Writer writer(out, protocol);
  WriteError(status, writer);
}

}  // namespace

std::optional<Status> RunIfShort(const CommandSpec& spec, ReadContext& context, Args args,
                                 int protocol, size_t limit_bytes, std::string* out) {
  const size_t start = out->size();
  Status status;
  if ((spec.flags & kLargeReply) == 0) {
    resp::Writer writer(out, protocol);
    status = RunBudgetedRead(spec, context, args, writer);
  } else if (!RunBounded(spec, context, args, protocol, limit_bytes, /*in_a_moment=*/true, out,
                         &status)) {
    return std::nullopt;
  }
  if (!status.ok()) ReplaceWithError(status, start, protocol, out);
  return status;
}

Status RunWhole(const CommandSpec& spec, ReadContext& context, Args args, int protocol,
                size_t earlier_bytes, std::string* out) {
  const size_t start = out->size();
  const size_t room_bytes =
      context.Has(engine::kBacklogs)
          ? SIZE_MAX
          : kMaxWholeReplyBytes - std::min(earlier_bytes, kMaxWholeReplyBytes);
  Status status;
  bool fits = room_bytes > 0;
  if (fits && (spec.flags & kLargeReply) != 0) {
    fits =
        RunBounded(spec, context, args, protocol, room_bytes, false, out, &status, earlier_bytes);
  } else if (fits) {
    resp::Writer writer(out, protocol);
    status = RunBudgetedRead(spec, context, args, writer, earlier_bytes);
  }
  if (!fits) {
    status = errors::Custom(
        "ERR the reply is too large: the limit inside a transaction or script is 64 MB");
  }
  if (!status.ok()) ReplaceWithError(status, start, protocol, out);
  return status;
}

bool TransactionReplies::GrowTo(size_t bytes) {
  bool fits = true;
  MemoryBudget::Exchange(&budget_);
  try {
    MemoryBudget::Hold(MemoryBudget::kReplyCopies * bytes - budget_.charges().held_bytes);
  } catch (const unwind::MemoryExceeded&) {
    fits = false;
  }
  MemoryBudget::Exchange(nullptr);
  return fits;
}

void DropLongReply(size_t start, size_t other_bytes, std::string* out) {
  if (out->size() - start <= kShortBytes ||
      other_bytes < MemoryBudget::MostReadBytes() / MemoryBudget::kReplyCopies)
    return;
  out->resize(start);
  resp::Writer writer(out, 2);
  WriteError(errors::Custom("ERR the reply was dropped: the transaction's replies exceed "
                            "command-memory. The command took effect"),
             writer);
}

}  // namespace metastore::commands
