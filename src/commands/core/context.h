// What a command handler gets. The type of its context is its route: a ReadHandler runs on a View
// on the node that took the command, a WriteHandler runs in apply on every replica, a
// LocalHandler is answered at once by the session's own node. A ReadContext cannot write: the
// compiler says so.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "base/check.h"
#include "base/random.h"
#include "base/status.h"
#include "engine/core/txn.h"
#include "engine/core/view.h"
#include "resp/writer.h"
#include "types/core/encoding.h"

namespace metastore::server {
class LocalContext;  // server/dispatch/local_context.h
}

namespace metastore::commands {

// args[0] is the command's name as the client wrote it. The bytes live as long as the call.
using Args = std::span<const std::string_view>;

// Redis's proto-max-bulk-len default. Apply must not depend on a node's own configuration, so the
// longest string is a constant of the state machine.
inline constexpr uint64_t kMaxStringBytes = uint64_t{512} << 20;

class Scripting;  // commands/scripting.h
class User;       // acl/user.h

// What a handler may know about the sender of its command.
struct Sender {
  // Whose rights a script's commands need. Null: they may do everything.
  const User* user = nullptr;
  // What runs scripts for this thread; null if none can run.
  Scripting* scripting = nullptr;
  // This node's; only what is shown may depend on it.
  const types::EncodingLimits* encoding = &types::kDefaultEncodingLimits;
  // Whether the client is one of this node's. No state may depend on it.
  bool is_own = false;
  // A script calls the command, or ONCE stores its reply.
  bool in_script = false;
  // The command is a read-only script in a transaction that all replicas run.
  bool is_read_only = false;
};

// What reads and writes have in common.
class CommandContext {
 public:
  int db() const { return db_; }
  const Sender& sender() const { return sender_; }
  const User* user() const { return sender_.user; }
  bool in_script() const { return sender_.in_script; }
  Scripting& scripting() const {
    CHECK(sender_.scripting != nullptr);
    return *sender_.scripting;
  }

 protected:
  CommandContext(int db, const Sender& sender) : sender_(sender), db_(db) {}

 private:
  Sender sender_;
  int db_;
};

class ReadContext : public CommandContext {
 public:
  // `seed` is for RANDOMKEY and its like: another one for each command. Replies to reads are no
  // part of the replicated state, so any number does.
  ReadContext(const engine::View& view, int db, uint64_t seed, const Sender& sender = {})
      : CommandContext(db, sender), view_(view), seed_(seed) {}
  const engine::View& view() const { return view_; }
  int64_t now_ms() const { return view_.now_ms(); }
  int64_t wall_ms() const { return view_.wall_ms(); }
  // Whether the behaviour of this state-machine version is in force.
  bool Has(uint8_t version) const { return view_.machine_version() >= version; }
  const types::EncodingLimits& encoding_limits() const { return *sender().encoding; }
  // The same sequence each time it is called.
  Random random() const { return Random(seed_); }

 private:
  const engine::View& view_;
  uint64_t seed_;
};

class WriteContext : public CommandContext {
 public:
  WriteContext(engine::Txn& txn, int db, const Sender& sender = {})
      : CommandContext(db, sender), txn_(txn) {}
  engine::Txn& txn() { return txn_; }
  int64_t now_ms() const { return txn_.now_ms(); }
  int64_t wall_ms() const { return txn_.wall_ms(); }
  bool Has(uint8_t version) const { return txn_.machine_version() >= version; }
  Random& random() { return txn_.random(); }
  // What this node's clients are told beside the reply.
  engine::Events& events() { return txn_.events(); }
  bool own() const { return sender().is_own; }
  bool read_only() const { return sender().is_read_only; }
  // How many clients of this node a message on the channel reaches; 0 where the command's client is
  // elsewhere, and within scripts. Only for the reply.
  int64_t Receivers(bool shard, std::string_view channel) {
    return own() && !in_script() ? events().Receivers(shard, channel) : 0;
  }

 private:
  engine::Txn& txn_;
};

using ReadHandler = Status (*)(ReadContext&, Args, resp::Writer&);
using WriteHandler = Status (*)(WriteContext&, Args, resp::Writer&);
using LocalHandler = Status (*)(server::LocalContext&, Args, resp::Writer&);

}  // namespace metastore::commands
