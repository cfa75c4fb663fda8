#include "machine/reply_keeper.h"

#include <algorithm>
#include <cstdint>

#include "base/check.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "machine/prefix.h"
#include "resp/value.h"
#include "resp/writer.h"

namespace metastore::replica {
namespace {

// No RESP type starts with it, so no command or script can reply with a placeholder.
constexpr char kPlaceholder = '&';
// A shorter reply takes about as much memory as the record of its place on disk.
constexpr size_t kMinSpilledBytes = 256;
// A shorter reply is kept even when neither memory nor the disk has room.
constexpr size_t kMinDroppedBytes = size_t{16} << 10;
// ONCE stores a transaction's reply up to this length, on every replica. So the elements that start
// within it stay as they are until the transaction has ended.
constexpr size_t kIntactBytes = kMaxStoredReplyBytes;

}  // namespace

std::shared_ptr<const SpilledBytes> FindSpilled(const BatchReply& batch, std::string_view value) {
  if (!value.starts_with(kPlaceholder)) return nullptr;
  int64_t index = 0;
  CHECK(ParseInt64(value.substr(1, value.size() - 3), &index));
  return batch.spilled.at(static_cast<size_t>(index));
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
    if (std::shared_ptr<const SpilledBytes> spilled = file->Write(reply)) {
      batch_->spilled.push_back(std::move(spilled));
      return kPlaceholder + std::to_string(batch_->spilled.size() - 1) + "\r\n";
    }
  }
  // One string of any length must be possible without a disk too.
  if (reply.size() < kMinDroppedBytes ||
      lane_->HasRoomForReplies(bytes - std::min(reply.size(), commands::kMaxStringBytes))) {
    return std::nullopt;
  }
  std::string error;
  resp::Writer writer(&error, 2);
  commands::WriteError(commands::errors::NoRoomForReply(), writer);
  return error;
}

}  // namespace metastore::replica
