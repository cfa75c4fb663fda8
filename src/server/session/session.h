// Session: one client's state on the node that it is connected to, and the order of its replies.
//
// A session belongs to one io loop, which alone changes it. The counters are relaxed atomics, and
// the texts are changed under the registry's lock, because CLIENT LIST of any loop reads them.
//
// Replies leave in the order of the requests. When nothing is outstanding a reply is appended to
// the output at once; otherwise each command has a slot, and slots are emptied from the front.
// Pushes go before the replies that are still due, except those of commands that have taken effect.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "acl/user.h"
#include "base/published.h"
#include "config/staleness.h"
#include "engine/core/events.h"
#include "server/session/client_port.h"
#include "server/session/group_commit.h"
#include "server/session/output_buffer.h"
#include "server/session/queued_read.h"
#include "server/session/transaction.h"
#include "server/session/waiter.h"

namespace metastore::server {

class ReadJob;  // server/offload/read_job.h

struct Command;  // command_table.h
class LoopSessions;
class ReplyStream;

// Replies of one client that may wait to be sent before its next command is taken, or its large
// reply is gone on with. They must fall to half of it again.
inline constexpr size_t kMaxReplyBytes = 256 << 10;
// What a command under way counts for: the bytes of its arguments, and this.
inline constexpr size_t kCommandOverheadBytes = 64;
inline size_t ArgumentBytes(commands::Args args) {
  size_t bytes = 0;
  for (std::string_view arg : args) bytes += arg.size();
  return bytes;
}

enum class SessionKind : uint8_t { kResp, kHttp };
enum class ReplyMode : uint8_t {
  kOn,
  kOff,
  kSkipNext,  // CLIENT REPLY SKIP was said: the next command's reply is dropped
  kSkipThis,  // that next command is running
};

// What REPLCONF has requested for the next SYNC.
struct SyncOptions {
  bool rdb_only = false;
  bool accepts_end_mark = false;
  bool functions_only = false;
  bool allow_loss = false;
  uint8_t rdb_version = 0;    // 0: the oldest that can hold the data
  bool has_version = false;   // Valkey and metaStore announce one, and Redis does not
  bool is_streaming = false;  // it has become a standby
  std::optional<uint16_t> listening_port;
};

class Session {
 public:
  Session(uint64_t id, SessionKind kind, int64_t now_ms);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  uint64_t id() const { return id_; }
  SessionKind kind() const { return kind_; }

  // --- what commands see and set (owning loop) -----------------------------------------------
  Published<int> db{0};
  Published<int> protocol{2};
  bool authenticated = true;
  // It came before this node knew its users (Server::knows_users): whether it needs a password is
  // looked at again then.
  bool came_early = false;
  // By a password that may have been taken away since: it has to log in again then.
  bool logged_in_early = false;
  // From its certificate. They log it in at its first command, when the node knows the users.
  std::vector<std::string> certified_names;
  bool is_shard = false;       // it has proved to be another shard, and may send large messages
  bool must_be_shard = false;  // protected mode refuses its other commands
  // The first parked read, while it runs on another thread, which shares it.
  std::shared_ptr<ReadJob> job;
  uint8_t cold_score = 0;    // see ReadJobs::ExpectsDisk
  uint16_t loads_ahead = 0;  // started since that job
  // Who it is; null: `default`, without having logged in.
  std::shared_ptr<const commands::User> user;
  uint64_t users_version = 0;  // as of which `user` is
  uint64_t cleared = 0;        // as of which that user may do everything; 0: he may not
  // Whose rights the commands of its scripts need; null: nobody's.
  const commands::User* restricted_user() const { return cleared == 0 ? user.get() : nullptr; }
  // Between MULTI or WATCH and the end of it.
  std::unique_ptr<Transaction> transaction;
  // While its client is in a blocking command.
  std::unique_ptr<Waiter> waiter;
  // Set by ARCHIVE BEGIN. The replica watches it through a weak pointer.
  std::shared_ptr<const void> download;
  ReplyMode reply_mode = ReplyMode::kOn;
  SyncOptions sync;
  std::string announced_host;  // by REPLCONF
  // CLIENT CONSISTENCY; nothing: the node's default.
  std::optional<MaxStaleness> max_staleness;
  // Replies that are due are sent, then the connection is closed; nothing further is read.
  Published<bool> close_after_reply{false};
  Published<bool> no_evict{false};
  Published<bool> no_touch{false};
  Published<bool> readonly{false};
  Published<bool> capa_redirect{false};
  // Client-side caching: Tracking sets them.
  Published<bool> tracking{false};
  Published<bool> tracking_bcast{false};
  Published<bool> tracking_broken{false};  // the client that it redirects to is gone
  Published<int64_t> redirect{-1};         // to no other one: 0
  // The loop that it belongs to, once that has taken a command of it.
  Published<const LoopSessions*> home{nullptr};
  // What it is subscribed to: PubSub sets them.
  Published<uint32_t> channels{0};
  Published<uint32_t> patterns{0};
  Published<uint32_t> shard_channels{0};
  uint64_t subscriptions() const {
    return uint64_t{channels} + uint64_t{patterns} + uint64_t{shard_channels};
  }
  Published<bool> monitor{false};
  // More waits to be sent to it than the limit of its class: it is closed without that.
  bool cut_off = false;

  // Set by ClientRegistry::Set… only; read on the owning loop, or under the registry's lock.
  std::string user_name{commands::kDefaultUser};
  std::string name;
  std::string lib_name;
  std::string lib_version;
  // ip:port, or of a Unix socket both are path:0.
  std::string peer_address;
  std::string local_address;
  int fd = -1;
  bool (*has_hung_up)(int fd) = nullptr;  // whether the client has closed, even behind unread input
  bool by_tls = false;
  bool by_unix_socket = false;
  ClientPort port = ClientPort::kRedis;
  bool by_sentinel_port() const { return port == ClientPort::kSentinel; }

  // See ClientGuide.
  bool awaits_promotion = false;  // it has asked for the role, and would write to a leader
  bool must_reconnect = false;    // it is closed once nothing is in flight
  enum class Notice : uint8_t { kNone, kWithoutAddress, kWithAddress };
  Notice notice = Notice::kNone;  // what it accepts before a planned stop

  // --- published for CLIENT LIST and limits ---------------------------------------------------
  Published<int64_t> created_ms;
  Published<int64_t> last_command_ms;
  Published<const Command*> last_command{nullptr};
  Published<uint64_t> commands{0};
  Published<uint64_t> bytes_in{0};
  Published<uint64_t> bytes_out{0};
  Published<uint64_t> query_bytes{0};     // unparsed input
  Published<uint64_t> query_capacity{0};  // memory that it takes
  Published<uint64_t> argument_bytes{0};  // of the last command
  Published<uint64_t> output_bytes{0};    // replies not yet sent
  Published<uint64_t> output_memory{0};
  Published<uint64_t> outstanding_count{0};  // commands not yet answered
  Published<int64_t> queued_commands{-1};    // since MULTI; -1: none was said
  Published<uint64_t> watched_keys{0};
  Published<bool> blocked{false};
  Published<uint64_t> transaction_bytes{0};
  // What it waits for, is subscribed to and tracks.
  Published<uint64_t> standing_bytes{0};
  // All of it, about.
  uint64_t memory() const {
    return sizeof(Session) + query_capacity + output_memory + transaction_bytes + standing_bytes;
  }
  // As CLIENT LIST and MEMORY STATS have it.
  uint64_t total_memory() const { return memory() + argument_bytes; }
  // Set by ClientRegistry::Unblock from any thread, as below; a Waiter::End.
  std::atomic<uint8_t> unblock_requested{0};
  // Set by ClientRegistry::Kill from any thread; the owning loop is woken and closes.
  std::atomic<bool> kill_requested{false};
  // Its ID in QueuedWaitIds, or 0. The owning loop sets it; ClientRegistry takes it to cancel it.
  std::atomic<uint64_t> queued_wait_id{0};

  // --- commands under way: taken and not answered (owning loop) -------------------------------
  uint32_t in_log = 0;         // Batches counts them
  uint32_t reads_queued = 0;   // for the View at the end of this turn, and parked ones
  uint32_t reads_waiting = 0;  // for permission, since earlier turns
  bool reads_parked = false;   // some of reads_queued wait until replies have drained
  bool has_reads() const { return reads_queued + reads_waiting > 0 || stream_ != nullptr; }
  uint64_t bytes_in_log = 0;      // what they count for
  uint64_t logged_slots_end = 0;  // no later slot has been in the log
  uint32_t view_credit = 64;      // see Batches::TakeViewCredit
  bool awaits_watch = false;      // one of its reads may be a WATCH
  bool has_commands() const { return in_log > 0 || has_reads(); }
  // Why its next command was not taken, as the Dispatcher found.
  enum class WaitsFor : uint8_t {
    kNothing,
    kReads,
    kLog,
    kPause,
    kReplies,
    kUsers,
    kSpace,
    kRoomInLog,
    kSettings,
    kSlots,
    kIntake,
    kResumption,
    kRace
  };
  WaitsFor waits_for = WaitsFor::kNothing;
  bool input_is_drained = false;  // nothing has arrived after the command that is offered
  GroupCommit::Client pace;       // how soon it comes back
  bool dirty = false;             // LoopSessions has it among those with something to send

  // See LateWrites.
  int64_t waits_since_ns = 0;                // 0: no command is postponed
  Published<uint64_t> absences{UINT64_MAX};  // that this node had had when the client connected
  bool has_written = false;
  bool had_replies = false;         // when its write was held
  bool in_write_pipeline = false;   // more input follows a write that was taken
  bool waits_behind_write = false;  // its blocking command is not the first write of a pipeline
  // Unless it is empty, the error for all writes that have arrived. The connection clears it.
  std::string_view refusal;
  // Libraries repeat a whole pipeline after some errors, so its later writes must not run.
  void RefuseWritesAfter(std::string_view reply);

  // Set by HeldReplies: nothing is sent to the client, and with kAll no command is taken either.
  enum class Hold : uint8_t { kNone, kOutput, kAll };
  Hold hold = Hold::kNone;
  // The node has caught up with the log since bytes_in had this value.
  uint64_t caught_up_bytes_in = 0;

  // The report at whose place in the log its last change of subscriptions takes effect.
  uint64_t subscriptions_report = 0;

  // --- replies (owning loop) -------------------------------------------------------------------
  OutputBuffer& output() { return output_; }
  const OutputBuffer& output() const { return output_; }

  bool has_slots() const { return slot_count_ != 0; }
  size_t slot_count() const { return slot_count_; }
  // Bytes of replies that wait behind an unanswered command, plus the output's.
  size_t reply_bytes() const { return slot_bytes_ + output_.bytes(); }
  // Those of the former that are in memory.
  size_t resident_slot_bytes() const { return slot_bytes_ - spilled_slot_bytes_; }
  // False from kMaxReplyBytes on, until half of them are gone.
  bool HasRoomForReplies() {
    const size_t bytes = reply_bytes();
    if (bytes >= kMaxReplyBytes) output_full_ = true;
    if (bytes <= kMaxReplyBytes / 2) output_full_ = false;
    return !output_full_;
  }

  // Whether CLIENT REPLY drops the reply of the command that is being taken. To be asked once.
  bool TakeDrop() {
    if (reply_mode == ReplyMode::kOn || reply_mode == ReplyMode::kOff) {
      return reply_mode == ReplyMode::kOff;
    }
    reply_mode = ReplyMode::kOn;
    return true;
  }
  // Adds a slot at the back; `drop`: its reply is not sent. Returns its number.
  uint64_t AddSlot(bool drop);
  uint64_t AddSlot() { return AddSlot(TakeDrop()); }
  // What the client is sent unasked, between replies.
  void Push(const std::shared_ptr<const std::string>& bytes);
  // The command of that slot has taken effect, so no later push may precede its reply.
  void PushesFollow(uint64_t slot) { pushes_from_ = std::max(pushes_from_, slot + 1); }
  // Takes that back for the first slot, whose command turns out to block.
  void ReleasePushes();
  // The answer for a slot; moves what is ready at the front to the output.
  void Fill(uint64_t slot, std::string_view reply);
  void Fill(uint64_t slot, std::string&& reply);
  // The same for a reply of which parts are on disk.
  void Fill(uint64_t slot, OutputBuffer reply);
  bool IsFilled(uint64_t slot) { return slot < first_slot_ || At(slot).ready; }

  // The reply for the first slot may also be written to the output itself, if that does not drop
  // it; then FirstIsReady is said in place of Fill.
  bool IsFirst(uint64_t slot) const { return slot == first_slot_; }
  bool Drops(uint64_t slot) { return At(slot).drop; }
  void FirstIsReady();
  // A stream makes the reply of the first slot. What is pushed meanwhile comes behind it.
  const ReplyStream* stream() const { return stream_; }
  void BeginStream(const ReplyStream* stream) {
    stream_ = stream;
    PushesFollow(first_slot_);
  }
  void EndStream() { stream_ = nullptr; }

  // Its connection is gone: nothing is sent any more. It lives until no command is under way.
  void Close();
  bool closed() const { return closed_; }

  // The front end's object: a connection.
  void set_owner(void* owner) { owner_ = owner; }
  void* owner() const { return owner_; }

 private:
  struct Slot {
    std::string reply;
    std::unique_ptr<OutputBuffer> rest;  // follows `reply`: its parts on disk, and pushes
    bool ready = false;
    bool drop = false;
  };
  Slot& At(uint64_t number) { return slots_[number & (slots_.size() - 1)]; }
  void MoveRestToOutput(Slot* slot);

  const uint64_t id_;
  const SessionKind kind_;
  OutputBuffer output_;
  bool output_full_ = false;  // until the replies have drained below half
  const ReplyStream* stream_ = nullptr;

  // A ring; its size is 0 or a power of two. Slot numbers count up over the session's life.
  std::vector<Slot> slots_;
  uint64_t first_slot_ = 0;
  size_t slot_count_ = 0;
  size_t slot_bytes_ = 0;
  size_t spilled_slot_bytes_ = 0;
  uint64_t pushes_from_ = 0;  // the first slot that pushes may precede

  bool closed_ = false;
  void* owner_ = nullptr;
};

inline const Transaction& TransactionOf(const QueuedRead& exec) {
  return exec.transaction() != nullptr ? *exec.transaction() : *exec.session->transaction;
}

// Whether the reply for that slot is the result of a try.
inline bool IsTry(const Session& session, uint64_t slot) {
  return session.waiter != nullptr && session.waiter->slot == slot;
}

}  // namespace metastore::server
