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

class ReadContext {
 public:
  // `seed` is for RANDOMKEY and its like: another one for each command. Replies to reads are no
  // part of the replicated state, so any number does.
  ReadContext(const engine::View& view, int db, uint64_t seed)
      : view_(view), db_(db), seed_(seed) {}
  const engine::View& view() const { return view_; }
  int db() const { return db_; }
  int64_t now_ms() const { return view_.now_ms(); }
  int64_t wall_ms() const { return view_.wall_ms(); }
  // Whether the behaviour of this state-machine version is in force.
  bool Has(uint8_t version) const { return view_.machine_version() >= version; }
  // This node's; only what is shown may depend on it.
  const types::EncodingLimits& encoding_limits() const { return *encoding_limits_; }
  void set_encoding_limits(const types::EncodingLimits* limits) { encoding_limits_ = limits; }
  // What runs scripts for this thread.
  Scripting& scripting() const {
    CHECK(scripting_ != nullptr);
    return *scripting_;
  }
  void set_scripting(Scripting* scripting) { scripting_ = scripting; }
  // Called by a script.
  bool in_script() const { return in_script_; }
  void set_in_script() { in_script_ = true; }
  // Whose rights a script's commands need. Null: they may do everything.
  const User* user() const { return user_; }
  void set_user(const User* user) { user_ = user; }
  // The same sequence each time it is called.
  Random random() const { return Random(seed_); }

 private:
  const engine::View& view_;
  int db_;
  uint64_t seed_;
  bool in_script_ = false;
  const User* user_ = nullptr;
  const types::EncodingLimits* encoding_limits_ = &types::kDefaultEncodingLimits;
  Scripting* scripting_ = nullptr;
};

class WriteContext {
 public:
  WriteContext(engine::Txn& txn, int db) : txn_(txn), db_(db) {}
  engine::Txn& txn() { return txn_; }
  int db() const { return db_; }
  int64_t now_ms() const { return txn_.now_ms(); }
  int64_t wall_ms() const { return txn_.wall_ms(); }
  bool Has(uint8_t version) const { return txn_.machine_version() >= version; }
  Random& random() { return txn_.random(); }
  // What this node's clients are told beside the reply.
  engine::Events& events() { return txn_.events(); }
  // Whether the command's client is one of this node's. No state may depend on it.
  bool own() const { return own_; }
  void set_own(bool own) { own_ = own; }
  // How many clients of this node a message on the channel reaches; 0 where the command's client is
  // elsewhere, and within scripts. Only for the reply.
  int64_t Receivers(bool shard, std::string_view channel) {
    return own_ && !in_script_ ? events().Receivers(shard, channel) : 0;
  }
  bool in_script() const { return in_script_; }
  void set_in_script() { in_script_ = true; }
  // The command is a read-only script in a transaction that all replicas run.
  bool read_only() const { return read_only_; }
  void set_read_only() { read_only_ = true; }
  // As in ReadContext.
  const User* user() const { return user_; }
  void set_user(const User* user) { user_ = user; }
  Scripting& scripting() const {
    CHECK(scripting_ != nullptr);
    return *scripting_;
  }
  void set_scripting(Scripting* scripting) { scripting_ = scripting; }

 private:
  engine::Txn& txn_;
  int db_;
  bool own_ = false;
  bool read_only_ = false;
  bool in_script_ = false;
  const User* user_ = nullptr;
  Scripting* scripting_ = nullptr;
};

using ReadHandler = Status (*)(ReadContext&, Args, resp::Writer&);
using WriteHandler = Status (*)(WriteContext&, Args, resp::Writer&);
using LocalHandler = Status (*)(server::LocalContext&, Args, resp::Writer&);

}  // namespace metastore::commands
