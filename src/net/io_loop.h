// IoLoop: one thread with one libevent base; it owns its connections, their sessions and a
// Dispatcher. IoLoops is all of them with the listening sockets.
//
// One turn: everything that is ready is received, parsed and dispatched; then once, at its end,
// the Dispatcher hands over the batch and serves the reads, and every client with replies gets
// them in one send. So the work per command shrinks as the load grows.
#pragma once

#include <event2/event.h>
#include <event2/event_struct.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <variant>
#include <vector>

#include "base/mailbox.h"
#include "base/mutex.h"
#include "base/os/sockets.h"
#include "base/relay.h"
#include "base/shared_total.h"
#include "base/status.h"
#include "base/thread_role.h"
#include "disk/spill_file.h"
#include "net/client_guide.h"
#include "net/http_server.h"
#include "net/input_turns.h"
#include "net/listener.h"
#include "net/tls.h"
#include "server/dispatch/dispatcher.h"
#include "server/node/server.h"

namespace metastore::net {

class Connection;

// Events that wait for a loop. Past it the apply role waits, and so do all that have something
// applied.
inline constexpr size_t kMaxWaitingEventBytes = 4 << 20;

// Received into, then parsed in place; what remains of it is copied to the connection.
inline constexpr size_t kReceiveBytes = 128 << 10;

// Where the unread replies of all loops are.
struct UnreadReplies {
  std::atomic<uint64_t> mailed_bytes{0};  // on their way from apply to a connection
  std::atomic<uint64_t> unsent_bytes{0};  // in the memory of connections
  std::atomic<uint64_t> shared_bytes{0};  // at least the part of those that clients share
  // The most that one HTTP client holds, while unsent_bytes is over its limit.
  std::atomic<uint64_t> most_http_bytes{0};
  std::shared_ptr<SpillFile> file;  // may be null
};

class IoLoop : public replica::LaneSink, public server::LoopWaker {
 public:
  // `tls` is null where no port speaks it.
  IoLoop(server::Server* server, replica::Lane lane, const TlsCredentials* tls,
         UnreadReplies* unread, InputTurns* input_turns);
  ~IoLoop() override;

  // --- any thread ------------------------------------------------------------------------------
  void Deliver(replica::BatchReply reply) override;
  void Deliver(replica::ReadPermission permission) override;
  void Deliver(std::shared_ptr<const engine::CommitEvents> events) override;
  void AwaitRoomForEvents() override;
  bool HasRoomForEvents() const override { return waiting_event_bytes_ < kMaxWaitingEventBytes; }
  SpillFile* SpillFileFor(size_t bytes) const override;
  bool HasRoomForReplies(size_t bytes) const override;
  void WakeForKill(uint64_t session_id) override;
  void Send(uint64_t session_id, const server::Push& push) override;
  // A connected, non-blocking socket and its session, which is in the registry.
  void Adopt(int fd, std::unique_ptr<server::Session> session);
  void Post(std::function<void()> task);

  void Start();
  // Answers what is under way for at most `grace_ms`, closes every connection, ends the thread.
  void BeginStop(int64_t grace_ms);
  void Join();
  // Instead of Start, for a test that controls time: one tick and one turn on the calling thread,
  // which does not wait. False: the loop has stopped.
  bool Step();

  // --- loop thread -----------------------------------------------------------------------------
  event_base* base() { return base_; }
  server::Server& server() { return *server_; }
  server::Dispatcher& dispatcher() { return dispatcher_; }
  server::LoopStats& stats() { return *stats_; }
  const ThreadRole& role() const { return role_; }
  char* receive_buffer() { return receive_buffer_.get(); }
  std::vector<std::string_view>& args() { return args_; }
  // Whether this turn has time for one more step of a handshake.
  bool TakeHandshake() { return handshakes_++ < kMaxHandshakesPerTurn; }
  // The users that the certificate may log in, by tls-auth-clients-user.
  std::vector<std::string> CertifiedNames(const TlsStream& stream);

  void AddStalled(Connection* connection);
  // Asks for Connection::ReviewKeptReplies at the next tick.
  void OnRepliesKept() { keeps_replies_ = true; }
  // The connection is deleted at the end of the turn.
  void Remove(Connection* connection);
  void AddUnsent(size_t before, size_t after);
  void AddMemory(uint64_t before, uint64_t after);
  // The node's output-memory is used up: unread replies go to disk, or their clients must wait.
  bool TooMuchUnsent() const;
  SpillFile* spill_file() const { return unread_->file.get(); }
  // Clients are close to maxmemory-clients: no more input is read ahead.
  bool IsMemoryNearlyFull() const;
  // With `more_bytes`, clients would hold more than so many quarters of it.
  bool IsMemoryShort(uint64_t quarters, uint64_t more_bytes) const;
  // Delivers the events that wait in the mailbox, ahead of its wake-up.
  void TakeWaitingEvents() {
    role_.Assert();
    if (waiting_event_bytes_ > 0) TakeMail();
  }
  InputTurns& input_turns() { return *input_turns_; }
  // Pipelined requests that HTTP connections have read ahead.
  size_t& http_backlog_bytes() { return http_backlog_bytes_; }

  // Loop 0 only; before Start. They live on this loop's thread.
  void set_listener(std::unique_ptr<Listener> listener) { listener_ = std::move(listener); }
  void set_http(std::unique_ptr<HttpServer> http) { http_ = std::move(http); }
  HttpServer* http() { return http_.get(); }

 private:
  struct Adopted {
    int fd;
    std::unique_ptr<server::Session> session;
  };
  struct Kill {
    uint64_t session_id;
  };
  struct Sent {
    uint64_t session_id;
    server::Push push;
    size_t bytes() const { return sizeof(Sent) + push.resp3->size(); }
  };
  using Message = std::variant<replica::BatchReply, replica::ReadPermission,
                               std::shared_ptr<const engine::CommitEvents>, Sent, Adopted, Kill,
                               std::function<void()>>;

  static void OnWake(evutil_socket_t, short, void* self);
  static void OnTick(evutil_socket_t, short, void* self);
  static void OnDeadline(evutil_socket_t, short, void* self);
  // False, from these two and from EndOfTurn: the standby thread has taken the loop over
  // (base/relay.h).
  bool Run();
  bool Turn(bool may_wait) REQUIRES(role_);
  // After BeginStop: closes what is left once the loop is drained or its time is over.
  bool EndIfStopped() REQUIRES(role_);
  void Wake();
  void WakeByDescriptor();
  // What came from other roles. Events that fill the outputs of many clients are left in the
  // middle, with all that came behind them, until these have been sent.
  void TakeMail() REQUIRES(role_);
  bool TakeLeftMail() REQUIRES(role_);
  // False: it is to be gone on with.
  bool Take(Message& message) REQUIRES(role_);
  void SendReplies() REQUIRES(role_);
  bool EndOfTurn() REQUIRES(role_);
  // So that a turn comes when the first of the clients that wait has waited long enough.
  void ArmDeadline(int64_t deadline_ns);
  void ResumeStalled() REQUIRES(role_);
  struct LargestClient {
    uint64_t id = 0;
    uint64_t bytes = 0;
  };
  // Searches the clients of all loops. Only its own loop may close the result; if that loop is
  // idle, it does so at its next tick.
  LargestClient FindLargestClient(
      const std::function<uint64_t(const server::Session&)>& size_of) const;
  // Brings the messages that clients share up to date in both totals.
  void CountShared() REQUIRES(role_);
  // The total without shared messages, unless this client holds some. Null is an HTTP client.
  // Another loop may be about to move those to disk.
  uint64_t TotalFor(const Connection* client, const SharedTotal& total) const;
  // Keeps unread replies within twice output-memory.
  void LimitUnsent() REQUIRES(role_);
  // What maxmemory-clients says.
  void LimitMemory() REQUIRES(role_);
  void Tick() REQUIRES(role_);
  void PaceTicks() REQUIRES(role_);
  // These two do the loop's part of replica/intake/README.md.
  void NoticeAbsence() REQUIRES(role_);
  void ReportDrain() REQUIRES(role_);
  // At shutdown. A pipeline that has begun to write may finish first, unless it takes too long.
  void FinishConnections() REQUIRES(role_);
  bool Drained() const REQUIRES(role_);
  bool TakeEvents(const engine::CommitEvents& events) REQUIRES(role_);
  void TakeSent(const Sent& sent) REQUIRES(role_);
  // False: the loop has ended.
  bool AddWaitingEvents(size_t bytes);
  void TookEvents(size_t bytes);
  // A copy: closing one takes it out of the map.
  std::vector<Connection*> AllConnections() const REQUIRES(role_);

  server::Server* const server_;
  const TlsCredentials* const tls_;
  UnreadReplies* const unread_;
  InputTurns* const input_turns_;
  server::LoopStats* const stats_;
  server::Dispatcher dispatcher_;
  ThreadRole role_;
  ClientGuide guide_{server_, &dispatcher_};
  replica::Intake::Loop& intake_ = server_->replica().intake().loops.emplace_back();
  int64_t returned_ns_ = 0;  // from the last absence
  event_base* base_;
  os::Wakeup wakeup_;
  struct event wake_event_;
  struct event tick_event_;
  struct event deadline_event_;
  int64_t armed_deadline_ns_ = INT64_MAX;
  int64_t armed_at_ns_ = 0;
  int unpolled_turns_ = 0;
  bool clock_has_stopped_ = false;  // it did not advance while the deadline's timer ran
  Mailbox<Message> mailbox_;
  std::vector<Message> mail_ GUARDED_BY(role_);
  size_t next_mail_ GUARDED_BY(role_) = 0;
  size_t next_event_ GUARDED_BY(role_) = 0;  // of mail_[next_mail_]
  Mutex events_mutex_;
  CondVar events_taken_;
  std::atomic<size_t> waiting_event_bytes_ = 0;  // changes under events_mutex_
  bool takes_events_ GUARDED_BY(events_mutex_) = true;

  std::unique_ptr<char[]> receive_buffer_;
  std::vector<std::string_view> args_;
  std::unordered_map<uint64_t, std::unique_ptr<Connection>> connections_ GUARDED_BY(role_);
  std::vector<std::unique_ptr<Connection>> removed_ GUARDED_BY(role_);
  // Have input that could not be taken, or are not read; and those of them that are served at the
  // start of the next turn.
  std::vector<Connection*> stalled_ GUARDED_BY(role_);
  std::vector<Connection*> runnable_ GUARDED_BY(role_);
  std::vector<server::Session*> dirty_ GUARDED_BY(role_);
  int handshakes_ = 0;  // steps in this turn
  SharedTotal unsent_ GUARDED_BY(role_);
  SharedTotal memory_ GUARDED_BY(role_);  // of its clients
  // Replies taken from the mailbox in this turn, which unsent_ does not include yet.
  size_t taken_reply_bytes_ GUARDED_BY(role_) = 0;
  uint64_t tracking_bytes_ GUARDED_BY(role_) = 0;  // the part of memory_ that tracked keys have
  uint64_t shared_bytes_ GUARDED_BY(role_) = 0;
  size_t http_backlog_bytes_ = 0;
  bool keeps_replies_ = false;
  std::atomic<size_t> output_memory_bytes_;  // the option, for the apply role
  int64_t last_sweep_ns_ GUARDED_BY(role_) = 0;
  bool has_ticked_ GUARDED_BY(role_) = false;  // in this turn
  bool sleeps_ GUARDED_BY(role_) = false;      // it ticks only once a second

  // The loop's own thread has put something into the mailbox, and has not signalled wakeup_.
  std::atomic<bool> woken_here_{false};

  bool stopping_ GUARDED_BY(role_) = false;
  int64_t cut_pipelines_ns_ GUARDED_BY(role_) = 0;
  int64_t stop_deadline_ns_ GUARDED_BY(role_) = 0;
  std::unique_ptr<Listener> listener_;
  std::unique_ptr<HttpServer> http_;
  Relay relay_;
};

// What the loops need besides the server's Settings.
struct IoOptions {
  const TlsCredentials* tls = nullptr;  // loaded, where TLS is spoken; outlives the loops
  size_t http_connections = 1024;       // open at once; each may hold one body
  bool takes_free_ports = false;        // instead of those that the options name
};

class IoLoops {
 public:
  // Makes the loops and sets them as the replica's lanes: before Replica::Start, and it must
  // outlive the replica.
  IoLoops(server::Server* server, const IoOptions& options);
  ~IoLoops();

  // Binds the ports (errors are sentences for an operator), then runs the threads.
  Status Start();
  // Stops accepting, answers what is under way for at most `grace_ms`, closes. The replica must
  // still run, or nothing more is answered. Once.
  void Stop(int64_t grace_ms);

  // The ports that are bound.
  int redis_port() const { return redis_port_; }
  int tls_port() const { return tls_port_; }
  int http_port() const { return http_port_; }

 private:
  // Nothing unless the port is positive.
  Status Open(const char* flag, int64_t port, int* bound, std::vector<int>* sockets);

  server::Server* const server_;
  const IoOptions options_;
  const std::shared_ptr<const server::Settings> settings_;  // as at the start
  UnreadReplies unread_;
  InputTurns input_turns_;
  std::vector<std::unique_ptr<IoLoop>> loops_;
  int redis_port_ = 0;
  int tls_port_ = 0;
  int http_port_ = 0;
  bool running_ = false;
};

}  // namespace metastore::net
