// Session: one client's state on the node that it is connected to, in parts that each have an
// owner.
//
// A session belongs to one io loop, which alone changes it. The Published members are relaxed
// atomics, and the texts are changed under the registry's lock, because CLIENT LIST of any loop
// reads them.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "acl/user.h"
#include "base/published.h"
#include "commands/run/route.h"
#include "config/staleness.h"
#include "engine/core/events.h"
#include "resp/refusal.h"
#include "server/session/account.h"
#include "server/session/client_port.h"
#include "server/session/pipeline.h"
#include "server/session/queued_read.h"
#include "server/session/quirks.h"
#include "server/session/reply_queue.h"
#include "server/session/transaction.h"
#include "server/session/waiter.h"

namespace metastore::server {

class ReadJob;  // server/offload/read_job.h

struct Command;  // command_table.h
class LoopSessions;

// What a command under way counts for: the bytes of its arguments, and this.
inline constexpr size_t kCommandOverheadBytes = 64;
inline size_t ArgumentBytes(commands::Args args) {
  size_t bytes = 0;
  for (std::string_view arg : args) bytes += arg.size();
  return bytes;
}

enum class SessionKind : uint8_t { kResp, kHttp };
// What a client accepts before a planned stop.
enum class Notice : uint8_t { kNone, kWithoutAddress, kWithAddress };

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
  // Where the client comes from and what it calls itself. The listener sets the former, and only
  // ClientRegistry::Set… the names.
  struct Identity {
    bool by_sentinel_port() const { return port == ClientPort::kSentinel; }
    bool Has(Quirk quirk, std::string_view commands = {}) const {
      return HasQuirk(quirk, lib_name, commands);
    }

    std::string user_name{commands::kDefaultUser};
    std::string name;
    std::string lib_name;
    std::string lib_version;
    // ip:port, or of a Unix socket both are path:0.
    std::string peer_address;
    std::string local_address;
    int fd = -1;
    bool (*has_hung_up)(int fd) = nullptr;
    bool by_tls = false;
    bool by_unix_socket = false;
    ClientPort port = ClientPort::kRedis;
  };

  // Owned by Permissions.
  struct Login {
    // Whose rights the commands of its scripts need; null: nobody's.
    const commands::User* restricted_user() const { return cleared == 0 ? user.get() : nullptr; }

    bool authenticated = true;
    // It came before this node knew its users (Server::knows_users): whether it needs a password is
    // looked at again then.
    bool came_early = false;
    // By a password that may have been taken away since: it has to log in again then.
    bool logged_in_early = false;
    bool may_look_up = false;       // it has sent sentinel-password
    bool chooses_commands = false;  // over HTTP, where the server otherwise chooses them
    bool is_shard = false;       // it has proved to be another shard, and may send large messages
    bool must_be_shard = false;  // protected mode refuses its other commands
    // From its certificate. They log it in at its first command, when the node knows the users.
    std::vector<std::string> certified_names;
    // Who it is; null: `default`, without having logged in.
    std::shared_ptr<const commands::User> user;
    uint64_t users_version = 0;      // as of which `user` is
    uint64_t cleared = 0;            // as of which that user may do everything; 0: it may not
    uint64_t catch_up = 0;           // the request that its refusal waits for, or 0
    uint64_t catch_up_bytes_in = 0;  // the last such request covers this much of its input
    // Whom the AUTH or HELLO that is about to run logs in, if that is known (WouldRefuseLogin).
    std::shared_ptr<const commands::User> verified;
  };

  // What the client is sent unasked. Owned by PubSub and Tracking.
  struct Listening {
    uint64_t subscriptions() const {
      return uint64_t{channels} + uint64_t{patterns} + uint64_t{shard_channels};
    }

    Published<bool> monitor{false};
    Published<bool> tracking{false};
    Published<bool> tracking_bcast{false};
    Published<bool> tracking_broken{false};  // the client that it redirects to is gone
    Published<int64_t> redirect{-1};         // to no other one: 0
    Published<uint32_t> channels{0};
    Published<uint32_t> patterns{0};
    Published<uint32_t> shard_channels{0};
    // The report at whose place in the log its last change of subscriptions takes effect.
    uint64_t subscriptions_report = 0;
  };

  // The commands that are taken and not answered. Owned by Batches and Reads.
  struct InFlight {
    uint32_t in_log = 0;
    uint32_t reads_queued = 0;      // for the View at the end of this turn, and parked ones
    uint32_t reads_waiting = 0;     // for permission, since earlier turns
    uint32_t trials = 0;            // those of its reads that are writes, and may enter the log
    uint32_t view_credit = 64;      // see Batches::TakeViewCredit
    uint64_t bytes_in_log = 0;      // what they count for
    uint64_t logged_slots_end = 0;  // no later slot has been in the log
    uint64_t heard_in = 0;          // the loop's last batch during which it sent a command
    uint64_t joined_in = 0;         // the last one that had a command of it
    bool reads_parked = false;      // some of reads_queued wait until replies have drained
    bool awaits_watch = false;      // one of its reads may be a WATCH
    bool has_logged_trial = false;  // so its later reads need a newer View
    uint8_t cold_score = 0;         // see ReadJobs::ExpectsDisk
    uint16_t loads_ahead = 0;       // started since `job`
    // The first parked read, while it runs on another thread, which shares it.
    std::shared_ptr<ReadJob> job;
  };

  // For CLIENT LIST and the limits.
  struct Usage {
    Published<int64_t> created_ms;
    Published<int64_t> last_command_ms;
    Published<const Command*> last_command{nullptr};
    Published<uint64_t> commands{0};
    Published<uint64_t> bytes_in{0};
    Published<uint64_t> bytes_out{0};
    Published<uint64_t> query_bytes{0};     // unparsed input
    Published<uint64_t> query_capacity{0};  // memory that it takes
    Published<bool> is_anonymous{false};    // it needs a user, and has not logged in
    Published<uint64_t> argument_bytes{0};  // of the last command
    Published<uint64_t> output_bytes{0};    // replies not yet sent
    Published<uint64_t> output_memory{0};
    Published<uint64_t> outstanding_count{0};  // commands not yet answered
    Published<int64_t> queued_commands{-1};    // since MULTI; -1: none was said
    Published<uint64_t> watched_keys{0};
    Published<bool> blocked{false};
    Published<uint64_t> transaction_bytes{0};
    Published<uint64_t> standing_bytes{0};  // what it waits for, is subscribed to and tracks
  };

  // Set by ClientRegistry from any thread, which then wakes the owning loop.
  struct Signals {
    std::atomic<uint8_t> unblock_requested{0};  // a Waiter::End
    std::atomic<bool> kill_requested{false};
    // Its ID in QueuedWaitIds, or 0. The loop sets it, and ClientRegistry takes it to cancel it.
    std::atomic<uint64_t> queued_wait_id{0};
  };

  // Owned by ClientGuide.
  struct Cues {
    bool awaits_promotion = false;  // it has asked for the role, and would write to a leader
    bool must_reconnect = false;    // it is closed once nothing is in flight
    Notice notice = Notice::kNone;
  };

  Session(uint64_t id, SessionKind kind, int64_t now_ms) : id_(id), kind_(kind) {
    usage.created_ms = now_ms;
    usage.last_command_ms = now_ms;
  }
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  uint64_t id() const { return id_; }
  SessionKind kind() const { return kind_; }
  // All its memory, about.
  uint64_t memory() const {
    return sizeof(Session) + usage.query_capacity + usage.output_memory + usage.transaction_bytes +
           usage.standing_bytes;
  }
  // As CLIENT LIST and MEMORY STATS have it.
  uint64_t total_memory() const { return memory() + usage.argument_bytes; }
  bool has_reads() const {
    return in_flight.reads_queued + in_flight.reads_waiting > 0 || replies.stream() != nullptr;
  }
  bool has_commands() const { return in_flight.in_log > 0 || has_reads(); }
  // Whether a write could run twice if the client now sent its whole pipeline again.
  bool MayHaveEffect() const {
    return pipeline.has_effect() || in_flight.in_log > 0 || in_flight.trials > 0;
  }

  // The node drops the client, and takes no further command of it. If its pipeline has taken
  // effect, the commands that have arrived get a resp::PartialPipeline first. Otherwise they get no
  // reply, so that its library sends them again elsewhere. `cause` must be a literal.
  void Dismiss(std::string_view cause) {
    pipeline.Dismiss(cause);
    if (kind_ != SessionKind::kResp || login.is_shard || (!MayHaveEffect() && waiter == nullptr)) {
      close_after_reply = true;
    }
  }
  // Remembers the kind of the first refusal, from which an HTTP request gets its status.
  void NoteRefusal(resp::Cause cause) {
    if (first_refusal == resp::Cause::kNone) first_refusal = cause;
  }
  void NoteRefusal(const Status& status) {
    if (!status.ok()) NoteRefusal(resp::Refusal::Of(status).cause);
  }
  commands::Route::Touch touch() const {
    return no_touch ? commands::Route::Touch::kExplicit : commands::Route::Touch::kAll;
  }
  bool is_dismissed() const { return !pipeline.dismissal().empty(); }
  bool is_closing() const { return close_after_reply || is_dismissed(); }
  // Its connection is gone. It lives until no command is in flight.
  void Close() {
    replies.Close();
    owner_ = nullptr;
  }
  bool closed() const { return replies.closed(); }

  // Whether the client has closed, even behind input that is still unread.
  bool HasLeft() const {
    return closed() || (identity.has_hung_up != nullptr && identity.has_hung_up(identity.fd));
  }

  // The front end's object: a connection.
  void set_owner(void* owner) { owner_ = owner; }
  void* owner() const { return owner_; }

  ReplyQueue replies;  // before `waiter`, which holds one of its slots
  Pipeline pipeline;
  InFlight in_flight;
  Identity identity;
  Login login;
  Account account;
  Listening listening;
  Usage usage;
  Signals signals;
  Cues cues;

  // What its commands have chosen.
  Published<int> db{0};
  Published<int> protocol{2};
  Published<bool> no_evict{false};
  Published<bool> no_touch{false};
  Published<bool> readonly{false};
  Published<bool> capa_redirect{false};
  std::optional<MaxStaleness> max_staleness;  // CLIENT CONSISTENCY; nothing: the node's default
  std::unique_ptr<Transaction> transaction;   // from MULTI or WATCH to its end
  std::unique_ptr<Waiter> waiter;             // while it is in a blocking command
  std::shared_ptr<const void> download;  // of ARCHIVE BEGIN; the replica has a weak pointer to it
  SyncOptions sync;
  std::string announced_host;  // by REPLCONF

  // Replies that are due are sent, then the connection is closed; nothing further is read.
  Published<bool> close_after_reply{false};
  // More waits to be sent to it than the limit of its class: it is closed without that.
  bool cut_off = false;
  resp::Cause first_refusal = resp::Cause::kNone;
  // The loop that it belongs to, once that has taken a command of it.
  Published<const LoopSessions*> home{nullptr};
  bool dirty = false;  // LoopSessions has it among those with something to send

 private:
  const uint64_t id_;
  const SessionKind kind_;
  void* owner_ = nullptr;
};

inline const Transaction& TransactionOf(const QueuedRead& exec) {
  return exec.transaction() != nullptr ? *exec.transaction() : *exec.session->transaction;
}

// Whether the reply for that slot is the result of a try.
inline bool IsTry(const Session& session, const ReplySlot& slot) {
  return session.waiter != nullptr && session.waiter->slot.number() == slot.number();
}

}  // namespace metastore::server
