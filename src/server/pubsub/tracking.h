// Tracking: client-side caching for the clients of one io loop. A client is told when a key that it
// has read may have changed, whoever changed it; or, in BCAST mode, of every change to keys with
// its prefixes.
//
// A key is remembered in the moment in which its value is read on the View, so a change that the
// View does not show is told after the reply. Reads in the log arrive as events, in order with the
// changes. io role.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/status.h"
#include "commands/core/command_spec.h"
#include "server/session/event_listener.h"
#include "server/session/push.h"
#include "server/session/session.h"

namespace metastore::server {

class Server;
struct Settings;

struct TrackingOptions {
  bool bcast = false;
  bool optin = false;
  bool optout = false;
  bool noloop = false;
  uint64_t redirect = 0;  // the client that gets the messages; 0: the same
  std::vector<std::string> prefixes;
};

class Tracking : public EventListener {
 public:
  // What the loop does for it.
  class Loop {
   public:
    virtual ~Loop() = default;
    // The session on this loop whose command caused the event; null if there is none.
    virtual Session* OriginOf(const engine::Origin& origin) = 0;
    // Whether that command is one of this loop's, and the keys that it reads are to be remembered.
    virtual bool IsTracked(const engine::Origin& origin) = 0;
    // Later pushes to its client follow the reply to that command.
    virtual void PushesFollow(const engine::Origin& origin) = 0;
    virtual void PushTo(Session* session, const std::shared_ptr<const std::string>& bytes) = 0;
    // False: there is no such client on this node.
    virtual bool SendTo(uint64_t session_id, const Push& push) = 0;
  };

  Tracking(Loop* loop, Server* server, engine::Interest* interest, const Settings* settings);
  ~Tracking() override;

  // CLIENT TRACKING ON, once more too. Redis's errors.
  Status Enable(Session* session, TrackingOptions options);
  void Disable(Session* session);
  // The client is gone.
  void Close(Session* session);
  // Null: it does not track.
  const TrackingOptions* OptionsOf(const Session* session) const;

  // CLIENT CACHING: what the next command does with the keys that it reads.
  void SetCaching(Session* session) { Find(session)->caching = true; }
  bool caching(const Session* session) const { return Find(session)->caching; }
  size_t keys() const { return keys_.size(); }
  // At the taking of a command: whether the keys that it reads are to be remembered.
  bool Takes(Session* session, const commands::CommandSpec& spec);
  // The same for a read that is not taken yet.
  bool WouldTake(const Session& session) const;
  // Called with the View that the command is run on at hand, and before any further event.
  void Remember(Session* session, const commands::CommandSpec& spec, commands::Args args);
  // The same for the events of a read-only script that has run on that View.
  void Remember(Session* session, const engine::Event& event);

  // A read goes on on another thread, and later returns. Its keys are remembered only then, so if
  // any key has changed in between, the client is told to drop its cache.
  void OnReadLeaves(Session* session);
  void OnReadEnded(Session* session);
  // The memory of the remembered keys, which counts towards maxmemory-clients.
  uint64_t bytes() const { return bytes_; }

  // Brings the table back to its limit. Never before the replies to what was remembered are in the
  // outputs: a client must not be told of a key in front of the value that it then keeps.
  void EndOfTurn();

  size_t Handle(const engine::Event& event) override;
  void EndOfCommit(uint64_t index) override;

 private:
  void Listen();
  void SendDeferred();
  struct Client {
    Session* session;
    TrackingOptions options;
    bool caching = false;
    uint64_t changes_before_job = 0;
  };
  struct Key {
    std::string name;
    std::vector<uint64_t> clients;  // ids, ascending; some may be gone
  };
  using Keys = std::list<Key>;  // the one remembered first in front
  struct Prefix {
    std::vector<uint64_t> clients;
    // What the commit has changed so far, and who did.
    std::map<std::string, engine::Origin, std::less<>> changed;
  };

  Client* Find(const Session* session);
  const Client* Find(const Session* session) const;
  void Remember(uint64_t id, std::string_view key);
  void RememberLoggedRead(const engine::Event& event);
  void Forget(Keys::iterator key);
  size_t Invalidate(std::string_view key, const engine::Origin& origin);
  size_t InvalidateAll(const engine::Origin& origin);
  // `origin`: the command that caused it, where it may be the client's own.
  size_t Send(Client& client, const Push& push, const engine::Origin& origin);
  void LeavePrefixes(const Client& client);
  // A loop may exceed its share of a limit as long as the node is within it. 0: no limit.
  bool IsOverLimit(uint64_t own, int64_t total, uint64_t limit) const;
  void AddBytes(int64_t bytes);

  Loop* const loop_;
  Server* const server_;
  engine::Interest* const interest_;
  int listening_ = 0;  // what this object has added to it
  const Settings* const settings_;
  std::unordered_map<uint64_t, Client> clients_;
  Keys keys_;
  std::unordered_map<std::string_view, Keys::iterator> by_name_;  // the name within keys_
  uint64_t items_ = 0;                                            // clients of all keys_
  std::map<std::string, Prefix, std::less<>> prefixes_;
  bool told_all_ = false;  // in this commit, since the last read
  uint64_t changes_ = 0;   // events that may have changed a key
  uint64_t bytes_ = 0;
  // Clients that have read keys which this loop does not know, or has not watched in time.
  std::vector<uint64_t> stale_clients_;
  // Invalidations for blocked clients, by client ID, until the end of the commit.
  std::vector<std::pair<uint64_t, std::shared_ptr<const std::string>>> after_commit_;
};

}  // namespace metastore::server
