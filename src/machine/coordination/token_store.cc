#include "machine/coordination/token_store.h"

#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "commands/core/errors.h"
#include "engine/core/system_keys.h"
#include "engine/core/table_hash.h"
#include "machine/fields.h"

namespace metastore::coordination {
namespace {

using commands::errors::Custom;
using engine::Family;
using engine::kTokensPrefix;

// Constants of the state machine.
constexpr size_t kChunkBytes = 4 << 10;
constexpr int kSweepChunks = 1024;
constexpr uint64_t kSweepBytes = 1 << 20;

constexpr std::string_view kDamaged = "the stored ONCE tokens are damaged";

struct Record {
  OnceRequest request;
  std::string_view reply;  // empty: it exceeded kMaxStoredReplyBytes
  uint64_t counted_bytes = 0;
};

uint64_t HashOf(const OnceRequest& request) {
  return engine::TableHash(request.token, engine::TableHash(request.user));
}

std::string ChunkKey(uint64_t number) {
  std::string key(kTokensPrefix);
  PutBig64(&key, number);
  return key;
}

// False if the chunk is malformed.
template <class Visit>
bool ForEachRecord(std::string_view chunk, Visit visit) {
  uint64_t time_ms = 0;
  if (!TakeBig64(&chunk, &time_ms)) return false;
  do {
    const size_t before = chunk.size();
    Record record;
    OnceRequest& request = record.request;
    if (!TakeBytes(&chunk, &request.user) || !TakeBytes(&chunk, &request.token) ||
        !TakeBig64(&chunk, &request.fingerprint) || !TakeByte(&chunk, &request.protocol) ||
        !TakeBytes(&chunk, &record.reply)) {
      return false;
    }
    record.counted_bytes = before - chunk.size() + kTokenOverheadBytes;
    visit(record);
  } while (!chunk.empty());
  return true;
}

std::optional<TokenQueue> TryReadQueue(const engine::View& view) {
  TokenQueue queue;
  std::string value;
  if (!view.Get(Family::kSystem, kTokensPrefix, &value)) return queue;
  std::string_view rest = value;
  const bool complete =
      TakeFields(&rest, queue.first, queue.next, queue.tokens, queue.bytes, queue.oldest_ms);
  return complete && rest.empty() ? std::optional(queue) : std::nullopt;
}

// Visits the records of all chunks from the key `from` on. False unless they match the queue.
template <class Visit>
bool ScanChunks(const engine::View& view, const TokenQueue& queue, const std::string& from,
                Visit visit) {
  uint64_t number = queue.first, tokens = 0, bytes = 0;
  const auto count = [&](const Record& record) {
    ++tokens;
    bytes += record.counted_bytes;
    visit(number, record);
  };
  const auto it = view.NewIterator(Family::kSystem, from, engine::PrefixEnd(kTokensPrefix));
  for (it->Seek(from); it->Valid(); it->Next(), ++number) {
    if (it->key() != ChunkKey(number) || !ForEachRecord(it->value(), count)) return false;
  }
  return number == queue.next && tokens == queue.tokens && bytes == queue.bytes;
}

bool IsValidInBothProtocols(std::string_view reply) {
  return std::string_view("+-:$").find(reply[0]) != std::string_view::npos &&
         !reply.starts_with("$-");
}

Result<std::string_view> Replay(const Record& first, const OnceRequest& retry) {
  if (first.request.fingerprint != retry.fingerprint) {
    return Custom(
        "ONCEMISMATCH the token was used with another command or database; use a new token");
  }
  if (first.reply.empty()) {
    return Custom(
        "ONCEREPLY the command has already run, but its reply exceeded 1 MB and was not kept");
  }
  if (first.request.protocol != retry.protocol && !IsValidInBothProtocols(first.reply)) {
    return Custom("ONCEREPLY the command has already run; to get its reply, retry after HELLO " +
                  std::to_string(first.request.protocol));
  }
  return first.reply;
}

}  // namespace

TokenQueue TokenQueue::Read(const engine::View& view) {
  const std::optional<TokenQueue> queue = TryReadQueue(view);
  CHECK_MSG(queue.has_value(), std::string(kDamaged));
  return *queue;
}

void TokenStore::Load(const engine::View& view) {
  *this = TokenStore();
  queue_ = TokenQueue::Read(view);
  const auto index = [this](uint64_t chunk, const Record& record) {
    index_.Insert(HashOf(record.request), static_cast<uint32_t>(chunk));
  };
  CHECK_MSG(ScanChunks(view, queue_, ChunkKey(queue_.first), index), std::string(kDamaged));
}

std::string_view TokenStore::ReadChunk(const engine::View& view, uint64_t number) {
  if (number == queue_.next) return open_chunk_;
  CHECK_MSG(view.Get(Family::kSystem, ChunkKey(number), &read_chunk_), std::string(kDamaged));
  return read_chunk_;
}

Result<std::string_view> TokenStore::Admit(engine::Txn& txn, const TokenLimits& limits,
                                           const OnceRequest& request) {
  // Which chunks are read depends on this process's hash function.
  const engine::Txn::Uncounted uncounted(txn);
  // A request adds at most one chunk, so expiry keeps up with any load.
  DropOldestIfExpired(txn, limits);

  std::optional<Record> first;
  const auto match = [&](const Record& record) {
    if (record.request.token == request.token && record.request.user == request.user)
      first = record;
  };
  const auto contains = [&](uint32_t low_bits) {
    const uint64_t number = queue_.first + static_cast<uint32_t>(low_bits - queue_.first);
    CHECK(ForEachRecord(ReadChunk(txn, number), match));
    return first.has_value();
  };
  if (index_.Find(HashOf(request), contains)) return Replay(*first, request);

  if (queue_.bytes >= limits.max_bytes) {
    return Custom(
        "ONCEFULL the command did not run because tokens fill once-max-bytes; retry later, raise "
        "it, or lower once-retention");
  }
  if (entry_bytes_ >= kMaxEntryTokenBytes) {
    return Custom(
        "ONCEFULL the command did not run because too many large replies were stored at once; "
        "retry");
  }
  return std::string_view();
}

void TokenStore::Add(engine::Txn& txn, const OnceRequest& request, std::string_view reply) {
  CHECK(!reply.empty());
  const auto now_ms = static_cast<uint64_t>(txn.now_ms());
  if (queue_.tokens == 0) queue_.oldest_ms = now_ms;
  if (open_chunk_.empty()) PutBig64(&open_chunk_, now_ms);
  const size_t before = open_chunk_.size();
  PutBytes(&open_chunk_, request.user);
  PutBytes(&open_chunk_, request.token);
  PutBig64(&open_chunk_, request.fingerprint);
  open_chunk_.push_back(static_cast<char>(request.protocol));
  PutBytes(&open_chunk_, reply.size() <= kMaxStoredReplyBytes ? reply : std::string_view());

  index_.Insert(HashOf(request), static_cast<uint32_t>(queue_.next));
  const uint64_t bytes = open_chunk_.size() - before + kTokenOverheadBytes;
  ++queue_.tokens;
  queue_.bytes += bytes;
  entry_bytes_ += bytes;
  queue_changed_ = true;
  if (open_chunk_.size() >= kChunkBytes) CloseChunk(txn);
}

void TokenStore::CloseChunk(engine::Txn& txn) {
  txn.Put(Family::kSystem, ChunkKey(queue_.next++), open_chunk_);
  open_chunk_.clear();
}

void TokenStore::DropOldestIfExpired(engine::Txn& txn, const TokenLimits& limits) {
  if (!queue_.MayHaveExpired(txn.now_ms(), limits)) return;
  const std::string_view chunk = ReadChunk(txn, queue_.first);
  queue_.oldest_ms = ReadBig64(chunk.data());
  queue_changed_ = true;
  if (!queue_.MayHaveExpired(txn.now_ms(), limits)) return;
  const auto forget = [this](const Record& record) {
    index_.Erase(HashOf(record.request), static_cast<uint32_t>(queue_.first));
    --queue_.tokens;
    queue_.bytes -= record.counted_bytes;
  };
  CHECK(ForEachRecord(chunk, forget));
  txn.Delete(Family::kSystem, ChunkKey(queue_.first++));
}

void TokenStore::Sweep(engine::Txn& txn, const TokenLimits& limits) {
  const uint64_t before = queue_.bytes;
  for (int i = 0; i < kSweepChunks && before - queue_.bytes < kSweepBytes; ++i) {
    DropOldestIfExpired(txn, limits);
  }
}

void TokenStore::EndEntry(engine::Txn& txn) {
  if (!std::exchange(queue_changed_, false)) return;
  entry_bytes_ = 0;
  if (!open_chunk_.empty()) CloseChunk(txn);
  std::string value;
  PutFields(&value, queue_.first, queue_.next, queue_.tokens, queue_.bytes, queue_.oldest_ms);
  txn.Put(Family::kSystem, kTokensPrefix, std::move(value));
}

uint64_t CountTokensToSweep(const engine::View& view) {
  constexpr int64_t kDelayMs = 1000;
  const int64_t now_ms = view.now_ms() - kDelayMs;
  const TokenQueue queue = TokenQueue::Read(view);
  if (queue.tokens == 0) return 0;
  const TokenLimits limits = TokenLimits::Of(engine::ReadClusterSettings(view));
  if (!queue.MayHaveExpired(now_ms, limits)) return 0;
  // Chunks are in time order, so a binary search finds the first that has not expired.
  uint64_t low = queue.first;
  std::string chunk;
  for (uint64_t high = queue.next; low < high;) {
    const uint64_t middle = low + (high - low) / 2;
    CHECK_MSG(view.Get(Family::kSystem, ChunkKey(middle), &chunk), std::string(kDamaged));
    if (now_ms - static_cast<int64_t>(ReadBig64(chunk.data())) > limits.retention_ms) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  // Even with none expired, a sweep has to bring TokenQueue::oldest_ms up to date.
  return std::max<uint64_t>(1, queue.tokens * (low - queue.first) / (queue.next - queue.first));
}

Status CheckTokens(const engine::View& view) {
  const std::optional<TokenQueue> queue = TryReadQueue(view);
  const std::string after_queue = std::string(kTokensPrefix) + '\0';
  if (queue && ScanChunks(view, *queue, after_queue, [](uint64_t, const Record&) {}))
    return Status::Ok();
  return Status::Corruption(std::string(kDamaged));
}

}  // namespace metastore::coordination
