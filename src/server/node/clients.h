// The clients of all io loops: CLIENT LIST, INFO, KILL, maxclients. Any thread; one lock, taken
// when a client comes, goes or is renamed, and when clients are listed, never per command.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "server/node/queued_wait_ids.h"
#include "server/session/session.h"

namespace metastore::server {

inline constexpr std::string_view kKilledCause = "the connection was killed";

// How a loop is told that something of its sessions needs attention. Any thread may call it.
struct Push;  // push.h

class LoopWaker {
 public:
  virtual ~LoopWaker() = default;
  // The session with this id has kill_requested or unblock_requested set (it may be gone by the
  // time this arrives).
  virtual void WakeForKill(uint64_t session_id) = 0;
  // Something for a client of that loop: invalidations that another client redirects to it, or what
  // MONITOR shows.
  virtual void Send(uint64_t session_id, const Push& push) = 0;
};

// Of one client, by its own loop or under the registry's lock:
// "normal" or "pubsub"; the kinds master and replica have no members here.
std::string_view TypeOf(const Session& session);
std::string FlagsOf(const Session& session);
// The line of CLIENT LIST and CLIENT INFO, without a line end: Redis 7.2's fields, and newer ones.
std::string FormatClient(const Session& session, int64_t now_ms);

class ClientRegistry {
 public:
  // Remove, Kill and Unblock cancel a client's wait in `wait_ids` before they return, because the
  // next write can enter the log before the client's loop reacts. It outlives the object.
  explicit ClientRegistry(QueuedWaitIds* wait_ids) : wait_ids_(wait_ids) {}

  // Gives each node a range of its own, so that an ID sent to another node cannot hit the wrong
  // client. IDs stay below 2^53 for JavaScript. Before the first client.
  void UseIdsOfNode(uint64_t node) { next_id_ = ((node - 1) % 8192 << 40) + 1; }
  // Numbers are positive and never used twice in one run.
  uint64_t NextId() { return next_id_.fetch_add(1, std::memory_order_relaxed); }

  void Add(Session* session, LoopWaker* waker);
  void Remove(Session* session);
  // RESP clients. HTTP clients are counted by their front end.
  size_t count() const { return count_.load(std::memory_order_relaxed); }

  // Calls `visit` under the lock if there is such a client.
  bool Visit(uint64_t id, const std::function<void(Session*, LoopWaker*)>& visit) const;
  // Of all, in order of id.
  void VisitAll(const std::function<void(const Session&)>& visit) const;

  // Asks for the close of each client for which `chosen` is true and returns how many there were.
  // `self`, which may be null, is closed after its reply.
  size_t Kill(Session* self, const std::function<bool(const Session&)>& chosen);
  // Ends the wait of a client as its timeout would, or with an error. False: there is no such
  // client, or it does not wait.
  bool Unblock(uint64_t id, bool with_error);
  // Keeps later batches from serving the clients that connected before that many absences.
  void CancelWaitsBefore(uint64_t absences);

  void SetName(Session* session, std::string_view name);
  void SetUser(Session* session, std::string_view name);
  void SetLibName(Session* session, std::string_view name);
  void SetLibVersion(Session* session, std::string_view version);

 private:
  struct Client {
    Session* session;
    LoopWaker* waker;
  };

  // Interrupts the client on its own loop, which finds a request in the session.
  void Interrupt(const Client& client);

  QueuedWaitIds* const wait_ids_;
  std::atomic<uint64_t> next_id_{1};
  std::atomic<size_t> count_{0};
  mutable Mutex mutex_;
  std::map<uint64_t, Client> clients_ GUARDED_BY(mutex_);
};

}  // namespace metastore::server
