#include "machine/reply_keeper.h"

#include <algorithm>
#include <cstdint>

#include "base/check.h"
#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "machine/prefix.h"
#include "resp/value.h"
#include "resp/writer.h"

namespace metastore::replica {
namespace {

// No RESP type starts with it, so no command or script can reply with a placeholder.
constexpr char kPlaceholder = '&';
// A shorter reply is kept even when neither memory nor the disk has room.
constexpr size_t kMinDroppedBytes = size_t{16} << 10;
// ONCE stores a transaction's reply up to this length, on every replica. So the elements that start
// within it stay as they are until the transaction has ended.
constexpr size_t kIntactBytes = kMaxStoredReplyBytes;

std::string NoRoomError() {
  std::string error;
  resp::Writer writer(&error, 2);
  commands::WriteError(commands::errors::NoRoomForReply(), writer);
  return error;
}

}  // namespace

// placeholder := '&' first ' ' count CRLF
std::span<const std::shared_ptr<const SpilledBytes>> FindSpilled(const BatchReply& batch,
                                                                 std::string_view value) {
  if (!value.starts_with(kPlaceholder)) return {};
  const size_t space = value.find(' ');
  int64_t first = 0;
  int64_t count = 0;
  CHECK(ParseInt64(value.substr(1, space - 1), &first));
  CHECK(ParseInt64(value.substr(space + 1, value.size() - space - 3), &count));
  CHECK_LE(first + count, std::ssize(batch.spilled));
  return std::span(batch.spilled).subspan(static_cast<size_t>(first), static_cast<size_t>(count));
}

std::string ReplyKeeper::PlaceholderFor(
    std::span<const std::shared_ptr<const SpilledBytes>> parts) {
  const size_t first = batch_->spilled.size();
  batch_->spilled.insert(batch_->spilled.end(), parts.begin(), parts.end());
  return kPlaceholder + std::to_string(first) + " " + std::to_string(parts.size()) + "\r\n";
}

// Other handlers may fail after they have begun to write, and their replies are charged.
ReplyKeeper::Stream::Stream(ReplyKeeper* keeper, std::string* replies, int protocol,
                            const commands::CommandSpec& spec)
    : keeper_(keeper),
      replies_(replies),
      start_(replies->size()),
      writer_((spec.flags & commands::kLargeReply) != 0
                  ? resp::Writer(&chunk_, protocol, this, kMaxStoredReplyBytes + 1)
                  : resp::Writer(replies, protocol)) {}

void ReplyKeeper::Stream::Take(std::string* chunk) {
  if (!std::exchange(is_long_, true)) ++keeper_->long_replies_;
  if (keeper_->batch_ != nullptr && !is_dropped_) replies_->append(*chunk);
  chunk->clear();
  if (keeper_->lane_ == nullptr || replies_->size() == start_) return;
  const LaneSink& lane = *keeper_->lane_;
  const size_t bytes = keeper_->undelivered_bytes_ + replies_->size();
  // Once a part is on disk, the rest must follow it there.
  SpillFile* const file =
      disk_has_failed_ ? nullptr : lane.SpillFileFor(parts_.empty() ? bytes : SIZE_MAX / 2);
  if (file != nullptr) Spill(file);
  is_dropped_ |= !lane.HasRoomForReplies(bytes) &&
                 !MemoryBudget::Fits(MemoryBudget::kReplyCopies * (replies_->size() - start_));
  if (is_dropped_) replies_->resize(start_);
}

void ReplyKeeper::Stream::Spill(SpillFile* file) {
  if (auto part = file->Write(std::string_view(*replies_).substr(start_))) {
    parts_.push_back(std::move(part));
    return replies_->resize(start_);
  }
  disk_has_failed_ = true;
  size_t bytes = 0;
  for (const auto& part : parts_) bytes += part->size();
  is_dropped_ = !MemoryBudget::Fits(MemoryBudget::kReplyCopies * bytes);
  if (!is_dropped_) replies_->insert(start_, bytes, ' ');
  size_t at = start_;
  for (const auto& part : std::exchange(parts_, {})) {
    is_dropped_ = is_dropped_ || !part->Read(0, {replies_->data() + at, part->size()});
    at += part->size();
  }
}

void ReplyKeeper::Stream::Finish() {
  if (!is_long_) {
    replies_->append(chunk_);
    return;
  }
  Take(&chunk_);
  if (is_dropped_) replies_->append(NoRoomError());
  if (!parts_.empty()) replies_->append(keeper_->PlaceholderFor(parts_));
}

void ReplyKeeper::BeginBatch(Lane lane, BatchReply* batch) {
  batch_ = batch;
  lane_ = batch != nullptr && find_lane_ ? find_lane_(lane) : nullptr;
}

void ReplyKeeper::KeepElement(size_t start, std::string* replies) {
  if (start <= kIntactBytes) return;
  if (batch_ == nullptr) return replies->resize(start);
  if (const auto other = Replace(std::string_view(*replies).substr(start), start)) {
    replies->replace(start, std::string::npos, *other);
  }
}

void ReplyKeeper::Keep(size_t start, bool is_transaction) {
  std::string& bytes = batch_->bytes;
  if (bytes.size() - start >= kMinSpilledBytes) {
    if (is_transaction && bytes[start] == '*') {
      KeepFirstElements(start);
    } else if (const auto other = Replace(std::string_view(bytes).substr(start), 0)) {
      bytes.replace(start, std::string::npos, *other);
    }
  }
  undelivered_bytes_ += bytes.size() - start;
}

// These are the elements that KeepElement has passed over.
void ReplyKeeper::KeepFirstElements(size_t start) {
  std::string& bytes = batch_->bytes;
  const size_t first = bytes.find('\n', start) + 1;
  const std::string_view elements = std::string_view(bytes).substr(first);
  std::string rewritten;  // takes the place of elements[0, rewritten_end)
  size_t rewritten_end = 0;
  std::string_view rest = elements;
  for (size_t at = 0; !rest.empty() && at <= kIntactBytes; at = elements.size() - rest.size()) {
    const std::string_view element = resp::TakeEncoded(&rest);
    const auto other = Replace(element, rewritten.size() + at - rewritten_end);
    if (!other) continue;
    rewritten.append(elements.substr(rewritten_end, at - rewritten_end)).append(*other);
    rewritten_end = at + element.size();
  }
  bytes.replace(first, rewritten_end, rewritten);
}

std::optional<std::string> ReplyKeeper::Replace(std::string_view reply, size_t held_bytes) {
  if (reply.size() < kMinSpilledBytes || lane_ == nullptr) return std::nullopt;
  const size_t bytes = undelivered_bytes_ + held_bytes + reply.size();
  if (SpillFile* file = lane_->SpillFileFor(bytes)) {
    if (const auto spilled = file->Write(reply)) return PlaceholderFor({&spilled, 1});
  }
  // One string of any length must be possible without a disk too.
  if (reply.size() < kMinDroppedBytes ||
      lane_->HasRoomForReplies(bytes -
                               std::min<uint64_t>(reply.size(), commands::kMaxStringBytes))) {
    return std::nullopt;
  }
  return NoRoomError();
}

}  // namespace metastore::replica
