// XDELEX and XACKDEL: deleting entries with regard to the consumer groups that reference them.
#include <optional>
#include <vector>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/notify.h"
#include "commands/stream_arguments.h"
#include "commands/streams/stream_handlers.h"
#include "types/stream_references.h"

namespace metastore::commands {
namespace {

using types::StreamId;
using types::WritableStream;

// The reply for each ID.
enum class Deletion : int8_t { kNoEntry = -1, kDeleted = 1, kReferenced = 2 };

struct DeleteOptions {
  ReferencePolicy policy;
  Args ids;
};

// [KEEPREF | DELREF | ACKED] IDS numids id...
Result<DeleteOptions> ParseDeleteOptions(Args args) {
  std::optional<ReferencePolicy> policy;
  Args ids;
  for (size_t i = 0; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "IDS") && i + 1 < args.size()) {
      int64_t count = 0;
      if (!ParseInt64(args[++i], &count) || count < 1) {
        return errors::Custom("ERR Number of IDs must be a positive integer");
      }
      if (static_cast<uint64_t>(count) >= args.size() - i) {
        return errors::Custom("ERR The `numids` parameter must match the number of arguments");
      }
      ids = args.subspan(i + 1, static_cast<size_t>(count));
      i += ids.size();
    } else if (const auto given = ReferencePolicyOf(args[i]); given && !policy) {
      policy = given;
    } else {
      return Status(Code::kSyntax);
    }
  }
  return DeleteOptions{policy.value_or(ReferencePolicy::kKeep), ids};
}

class EntryDeleter {
 public:
  EntryDeleter(WritableStream* stream, ReferencePolicy policy)
      : stream_(stream), policy_(policy), old_size_(stream->size()) {
    if (policy != ReferencePolicy::kKeep) references_.emplace(stream);
  }

  Deletion Delete(StreamId id) {
    if (policy_ == ReferencePolicy::kAcknowledged && references_->IsReferenced(id)) {
      return Deletion::kReferenced;
    }
    if (policy_ == ReferencePolicy::kDelete) references_->ErasePending(id);
    return stream_->Erase(id) ? Deletion::kDeleted : Deletion::kNoEntry;
  }

  void Save(WriteContext& ctx, std::string_view key) {
    if (references_) references_->Save();
    if (stream_->size() == old_size_) return;
    stream_->Save();
    Notify(ctx, engine::kNotifyStream, "xdel", key);
  }

 private:
  WritableStream* const stream_;
  const ReferencePolicy policy_;
  const uint64_t old_size_;
  std::optional<types::StreamReferences> references_;
};

Status ReplyDeletions(const std::vector<Deletion>& outcomes, resp::Writer& reply) {
  reply.Array(outcomes.size());
  for (const Deletion outcome : outcomes) reply.Integer(static_cast<int64_t>(outcome));
  return Status::Ok();
}

}  // namespace

Status XDelEx(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  const Result<DeleteOptions> options = ParseDeleteOptions(args.subspan(2));
  if (!options.ok()) return options.status();
  std::vector<Deletion> outcomes(options->ids.size(), Deletion::kNoEntry);
  if (!stream->existed()) return ReplyDeletions(outcomes, reply);
  const Result<std::vector<StreamId>> ids = ParseStreamIds(options->ids);
  if (!ids.ok()) return ids.status();
  EntryDeleter deleter(&*stream, options->policy);
  for (size_t i = 0; i < ids->size(); ++i) outcomes[i] = deleter.Delete((*ids)[i]);
  deleter.Save(ctx, args[1]);
  return ReplyDeletions(outcomes, reply);
}

Status XAckDel(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  const Result<DeleteOptions> options = ParseDeleteOptions(args.subspan(3));
  if (!options.ok()) return options.status();
  std::vector<Deletion> outcomes(options->ids.size(), Deletion::kNoEntry);
  std::optional<types::WritableGroup> group = types::WritableGroup::Open(*stream, args[2]);
  if (!group) return ReplyDeletions(outcomes, reply);
  const Result<std::vector<StreamId>> ids = ParseStreamIds(options->ids);
  if (!ids.ok()) return ids.status();
  std::vector<size_t> acknowledged;
  for (size_t i = 0; i < ids->size(); ++i) {
    if (group->ErasePending((*ids)[i])) acknowledged.push_back(i);
  }
  if (acknowledged.empty()) return ReplyDeletions(outcomes, reply);
  group->Save();  // before the deleter opens it again
  EntryDeleter deleter(&*stream, options->policy);
  for (const size_t i : acknowledged) {
    // A pending entry that was deleted earlier also counts as deleted.
    const bool kept = deleter.Delete((*ids)[i]) == Deletion::kReferenced;
    outcomes[i] = kept ? Deletion::kReferenced : Deletion::kDeleted;
  }
  deleter.Save(ctx, args[1]);
  return ReplyDeletions(outcomes, reply);
}

}  // namespace metastore::commands
