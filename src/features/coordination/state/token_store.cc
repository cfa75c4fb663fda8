#include "features/coordination/state/token_store.h"

#include <tuple>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "commands/core/errors.h"
#include "engine/core/slot_states.h"
#include "engine/core/system_keys.h"
#include "engine/core/table_hash.h"
#include "engine/core/uncharged.h"
#include "features/coordination/state/token_moves.h"
#include "features/coordination/state/token_rows.h"
#include "machine/fields.h"
#include "machine/shards/move_requests.h"

namespace metastore::coordination {
namespace {

using commands::errors::Custom;
using engine::Family;
using engine::kTokensPrefix;

// Constants of the state machine.
constexpr size_t kChunkBytes = 4 << 10;
constexpr int kSweepChunks = 1024;
constexpr uint64_t kSweepBytes = 1 << 20;

uint64_t HashOf(const OnceRequest& request) {
  return engine::TableHash(request.token, engine::TableHash(request.user));
}

std::optional<TokenQueue> TryReadQueue(const engine::View& view) {
  TokenQueue queue;
  std::string value;
  if (!view.Get(Family::kSystem, kTokensPrefix, &value)) return queue;
  std::string_view rest = value;
  const bool complete =
      TakeFields(&rest, queue.first, queue.next, queue.tokens, queue.bytes, queue.oldest_ms) &&
      (rest.empty() || TakeFields(&rest, queue.slotted, queue.slotless_ms));
  return complete && rest.empty() ? std::optional(queue) : std::nullopt;
}

// A missing chunk has no records, and the earliest time.
void ReadStoredChunk(const engine::View& view, uint64_t number, std::string* chunk) {
  if (!view.Get(Family::kSystem, TokenChunkKey(number), chunk)) chunk->assign(sizeof number, '\0');
}

// Visits the records of the queue, and returns it with their counts. Nothing if a chunk is
// malformed or lies after its end.
template <class Visit>
std::optional<TokenQueue> Recount(const engine::View& view, TokenQueue queue, Visit visit) {
  queue.tokens = queue.slotted = queue.bytes = 0;
  const std::string first = TokenChunkKey(queue.first);
  const auto it = view.NewIterator(Family::kSystem, first, engine::PrefixEnd(kTokensPrefix));
  for (it->Seek(first); it->Valid(); it->Next()) {
    if (it->key().size() != first.size() || it->key() >= TokenChunkKey(queue.next)) return {};
    const auto count = [&](const StoredToken& record) {
      ++queue.tokens;
      if (record.request.slot) ++queue.slotted;
      queue.bytes += record.counted_bytes;
      visit(ReadBig64(it->key().data() + kTokensPrefix.size()), record);
    };
    if (!ForEachToken(it->value(), count)) return {};
  }
  return queue;
}

// Those whose deletion was rolled back.
std::vector<std::string> ChunksBefore(const engine::View& view, const TokenQueue& queue) {
  std::vector<std::string> keys;
  const auto it = view.NewIterator(Family::kSystem, TokenChunkKey(0), TokenChunkKey(queue.first));
  for (it->Seek(TokenChunkKey(0)); it->Valid(); it->Next()) keys.emplace_back(it->key());
  return keys;
}

bool MayBeMiscounted(const engine::View& view) {
  return engine::ReadEntrySettings(view).machine_version == engine::kStoppableCommands;
}

bool IsValidInBothProtocols(std::string_view reply) {
  return std::string_view("+-:$").find(reply[0]) != std::string_view::npos &&
         !reply.starts_with("$-");
}

Result<std::string_view> Replay(const StoredToken& first, const OnceRequest& retry) {
  if (first.request.fingerprint != retry.fingerprint) {
    return commands::errors::Refused(
        resp::Cause::kOnceMismatch,
        "the token was used with another command or database; use a new token");
  }
  if (first.reply.empty()) {
    return commands::errors::Refused(
        resp::Cause::kOnceReply,
        "the command has already run, but its reply exceeded 1 MB and was not kept");
  }
  if (first.request.protocol != retry.protocol && !IsValidInBothProtocols(first.reply)) {
    return commands::errors::Refused(
        resp::Cause::kOnceReply,
        "the command has already run; to get its reply, retry after HELLO " +
            std::to_string(first.request.protocol));
  }
  return first.reply;
}

// Copies that a move has left behind do not concern the commands of other slots.
bool Concerns(const engine::View& view, const StoredToken& stored, const OnceRequest& request) {
  const OnceRequest& first = stored.request;
  if (first.token != request.token || first.user != request.user) return false;
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  return states == nullptr || !stored.may_move() || first.slot == request.slot ||
         IsReadable(states->Of(*first.slot));
}

}  // namespace

bool StoredToken::HasExpiredEverywhere(int64_t now_ms, const TokenLimits& limits) const {
  return now_ms - time_ms - shards::kMaxClockDifferenceMs > limits.retention_ms;
}

TokenQueue TokenQueue::Read(const engine::View& view) {
  const std::optional<TokenQueue> queue = TryReadQueue(view);
  CHECK_MSG(queue.has_value(), std::string(kDamagedTokens));
  return *queue;
}

int64_t TokenQueue::LastSlotlessMs(const engine::View& view) const {
  if (slotted > 0) return slotless_ms;
  std::string chunk;
  for (uint64_t number = next; number-- > first;) {
    if (view.Get(Family::kSystem, TokenChunkKey(number), &chunk)) {
      return static_cast<int64_t>(ReadBig64(chunk.data()));
    }
  }
  return 0;
}

void TokenStore::Load(const engine::View& view) {
  *this = TokenStore();
  queue_ = TokenQueue::Read(view);
  const auto index = [this](uint64_t chunk, const StoredToken& record) {
    index_.Insert(HashOf(record.request), static_cast<uint32_t>(chunk));
  };
  const std::optional<TokenQueue> counted = Recount(view, queue_, index);
  may_be_miscounted_ = MayBeMiscounted(view);
  CHECK_MSG(counted && (may_be_miscounted_ || counted == queue_), std::string(kDamagedTokens));
}

void TokenStore::BeginEntry(engine::Txn& txn) {
  const bool is_old = txn.machine_version() == engine::kStoppableCommands;
  if (!std::exchange(may_be_miscounted_, is_old) || is_old) return;
  for (const std::string& key : ChunksBefore(txn, queue_)) txn.Delete(Family::kSystem, key);
  const TokenQueue counted = Recount(txn, queue_, [](uint64_t, const StoredToken&) {}).value();
  queue_changed_ |= std::exchange(queue_, counted) != counted;
}

template <class Undo>
void TokenStore::Change(engine::Txn& txn, Undo undo) {
  const bool was_changed = std::exchange(queue_changed_, true);
  if (txn.machine_version() < engine::kEqualRoutes) return;
  txn.OnRollback([this, was_changed, queue = queue_, bytes = entry_bytes_, undo = std::move(undo)] {
    std::tie(queue_changed_, queue_, entry_bytes_) = std::tie(was_changed, queue, bytes);
    undo();
  });
}

std::string_view TokenStore::ReadChunk(const engine::View& view, uint64_t number) {
  if (number == queue_.next) return open_chunk_;
  ReadStoredChunk(view, number, &read_chunk_);
  return read_chunk_;
}

// Moves can bring several records of one token together, because each shard accepts it once. That
// of the request's slot goes first, and then the newest. The order of the candidates differs
// between replicas, so the chunk number breaks ties.
std::optional<StoredToken> TokenStore::Find(const engine::View& view, const TokenLimits& limits,
                                            const OnceRequest& request) {
  const engine::NodeLocalWork uncharged;  // the candidates depend on this process's hash function
  std::optional<StoredToken> best;
  std::tuple<bool, int64_t, uint64_t> best_rank;
  index_.Find(HashOf(request), [&](uint32_t low_bits) {
    const uint64_t number = queue_.first + static_cast<uint32_t>(low_bits - queue_.first);
    CHECK(ForEachToken(ReadChunk(view, number), [&](const StoredToken& record) {
      if (!Concerns(view, record, request)) return;
      if (record.has_moved && record.HasExpiredEverywhere(view.now_ms(), limits)) return;
      const std::tuple rank(record.request.slot == request.slot, record.time_ms, number);
      if (best && rank <= best_rank) return;
      best_rank = rank;
      best = record;
      best->request.user = request.user;
      best->request.token = request.token;
      best->reply = found_reply_ = record.reply;
    }));
    return false;
  });
  return best;
}

Result<std::string_view> TokenStore::Admit(engine::Txn& txn, const TokenLimits& limits,
                                           const OnceRequest& request) {
  const engine::UnpaidWork unpaid(txn);
  // A request adds at most one chunk, so expiry keeps up with any load.
  DropOldestIfExpired(txn, limits);

  if (const std::optional<StoredToken> first = Find(txn, limits, request)) {
    return Replay(*first, request);
  }

  if (queue_.bytes >= limits.max_bytes) {
    return commands::errors::Refused(
        resp::Cause::kOnceFull,
        "the command did not run because tokens fill once-max-bytes; retry later, raise "
        "it, or lower once-retention",
        Code::kLimit);
  }
  if (entry_bytes_ >= kMaxEntryTokenBytes) {
    return commands::errors::Refused(
        resp::Cause::kOnceFull,
        "the command did not run because too many large replies were stored at once; "
        "retry",
        Code::kLimit);
  }
  return std::string_view();
}

void TokenStore::Add(engine::Txn& txn, const OnceRequest& request, std::string_view reply) {
  CHECK(!reply.empty());
  const StoredToken token = {
      request, reply.size() <= kMaxStoredReplyBytes ? reply : std::string_view(), txn.now_ms()};
  entry_bytes_ += Append(txn, token);
  SpoolToken(txn, token);
}

bool TokenStore::Adopt(engine::Txn& txn, const TokenLimits& limits, const StoredToken& token) {
  const engine::UnpaidWork unpaid(txn);
  DropOldestIfExpired(txn, limits);
  const std::optional<StoredToken> known = Find(txn, limits, token.request);
  if (known && known->request.slot == token.request.slot && known->time_ms >= token.time_ms) {
    return true;
  }
  if (queue_.bytes >= limits.max_bytes) return false;
  Append(txn, token);
  return true;
}

uint64_t TokenStore::Append(engine::Txn& txn, const StoredToken& token) {
  const auto now_ms = static_cast<uint64_t>(txn.now_ms());
  const uint64_t hash = HashOf(token.request);
  Change(txn, [this, hash, size = open_chunk_.size()] {
    index_.Erase(hash, static_cast<uint32_t>(queue_.next));
    open_chunk_.resize(size);
  });
  if (queue_.tokens == 0) queue_.oldest_ms = now_ms;
  if (!token.request.slot) {
    queue_.slotless_ms = txn.now_ms();
  } else {
    if (queue_.slotted == 0) {
      // The stored queue has no slotless_ms so far.
      const engine::UnpaidWork unpaid(txn);
      const bool is_written = queue_.tokens > 0 && open_chunk_.empty();
      queue_.slotless_ms = is_written ? queue_.LastSlotlessMs(txn) : txn.now_ms();
    }
    ++queue_.slotted;
  }
  if (open_chunk_.empty()) PutBig64(&open_chunk_, now_ms);
  const size_t before = open_chunk_.size();
  PutToken(&open_chunk_, token);

  index_.Insert(hash, static_cast<uint32_t>(queue_.next));
  const uint64_t bytes = open_chunk_.size() - before + kTokenOverheadBytes;
  ++queue_.tokens;
  queue_.bytes += bytes;
  if (open_chunk_.size() >= kChunkBytes) CloseChunk(txn);
  return bytes;
}

void TokenStore::CloseChunk(engine::Txn& txn) {
  if (txn.machine_version() >= engine::kEqualRoutes) {
    txn.OnRollback([this, chunk = open_chunk_] { open_chunk_ = chunk; });
  }
  txn.Put(Family::kSystem, TokenChunkKey(queue_.next++), open_chunk_);
  open_chunk_.clear();
}

// A chunk holds tokens of one log entry, so they expire together. oldest_ms is only a lower bound
// on the time of the first chunk. It spares most calls the read, and is raised to that chunk's time
// whenever it suggests an expiry.
void TokenStore::DropOldestIfExpired(engine::Txn& txn, const TokenLimits& limits) {
  if (!queue_.MayHaveExpired(txn.now_ms(), limits)) return;
  const std::string_view chunk = ReadChunk(txn, queue_.first);
  Change(txn, [] {});
  queue_.oldest_ms = ReadBig64(chunk.data());
  if (!queue_.MayHaveExpired(txn.now_ms(), limits)) return;
  const auto forget = [&](const StoredToken& record) {
    const uint64_t hash = HashOf(record.request);
    Change(txn, [this, hash] { index_.Insert(hash, static_cast<uint32_t>(queue_.first)); });
    index_.Erase(hash, static_cast<uint32_t>(queue_.first));
    --queue_.tokens;
    if (record.request.slot) --queue_.slotted;
    queue_.bytes -= record.counted_bytes;
  };
  CHECK(ForEachToken(chunk, forget));
  txn.Delete(Family::kSystem, TokenChunkKey(queue_.first++));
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
  if (queue_.slotted > 0) PutFields(&value, queue_.slotted, queue_.slotless_ms);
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
    ReadStoredChunk(view, middle, &chunk);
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
  const std::optional<TokenQueue> counted =
      queue ? Recount(view, *queue, [](uint64_t, const StoredToken&) {}) : std::nullopt;
  if (counted &&
      (MayBeMiscounted(view) || (counted == queue && ChunksBefore(view, *queue).empty())))
    return Status::Ok();
  return Status::Corruption(std::string(kDamagedTokens));
}

}  // namespace metastore::coordination
