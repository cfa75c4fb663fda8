// Transaction: what a client has said since MULTI, and the keys that it watches. It ends with EXEC,
// DISCARD, RESET or the connection. Owning loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "acl/selector.h"
#include "commands/core/command_table.h"
#include "commands/core/context.h"
#include "engine/core/view.h"
#include "replica/replica.h"

namespace metastore::server {

class Transaction {
 public:
  enum class Kind : uint8_t { kWrite, kRead, kLocal, kRefused };
  struct Queued {
    const Command* command;
    Kind kind;
    int db;  // in which it will run: a SELECT in front of it counts
    commands::Args args;
    commands::Verdict verdict;  // on a refused one
    bool in_log() const { return kind == Kind::kWrite || kind == Kind::kRead; }
  };

  // --- MULTI ----------------------------------------------------------------------------------
  bool open() const { return open_; }
  void Open(int db) {
    open_ = true;
    db_ = db;
  }
  // The database of the next command that is queued.
  int db() const { return db_; }
  // A command was refused when it was to be queued: EXEC will refuse them all.
  void Break() { broken_ = true; }
  bool broken() const { return broken_; }
  // SELECT may choose among so many databases: in cluster mode there is one.
  void Queue(const Command* command, commands::Args args, int databases);
  // Local commands run after the others. Returns a queued one that would therefore fail to affect
  // this command, or null.
  const Command* WouldOvertake(const Command& command, commands::Args args) const;
  // For a queued command whose arguments make it act like one with Trait::kSteersCommands.
  void SteersCommands(const Command* command) { steers_commands_ = command; }
  // For a queued change of the session's own user, whose rights are checked before EXEC.
  void ChangesOwnUser(const Command* command) { changes_own_user_ = command; }
  // Whether the command is a CLIENT CACHING that covers all commands on data.
  bool ChoosesCaching(const Command& command) const {
    return command.spec->Has(commands::Trait::kChoosesCaching) && writes_ + reads_ == 0;
  }

  // It was allowed when it was queued, and is no more at EXEC: an error takes its place.
  void Refuse(size_t i, const commands::Verdict& verdict);

  // EXEC was said and waits for the log, in that slot of the session. By the time of the answer the
  // session may have another transaction.
  void ExecuteAt(uint64_t slot) { exec_slot_ = slot; }
  bool ExecutesAt(uint64_t slot) const { return exec_slot_ == slot; }

  size_t size() const { return queue_.size(); }
  Queued at(size_t i) const;
  const Command& command(size_t i) const { return *queue_[i].command; }
  size_t writes() const { return writes_; }
  size_t reads() const { return reads_; }
  // What the loop answers itself behind the log's part: local commands and refused ones.
  size_t locals() const { return queue_.size() - writes_ - reads_; }
  // Whether it is a sequence of plain reads that leaves the session as it is: without writes,
  // scripts, local commands or watched keys.
  bool OnlyReads() const { return reads_ == queue_.size() && !has_script_ && watched_.empty(); }
  bool may_grow_data() const { return may_grow_data_; }
  bool changes_users() const { return changes_users_; }

  // --- WATCH ----------------------------------------------------------------------------------
  void Watch(std::vector<replica::WatchedKey> keys);
  const std::vector<replica::WatchedKey>& watched() const { return watched_; }
  // No key has it, because log indexes start at 1.
  static constexpr uint64_t kNoVersion = 1;
  // Makes EXEC fail as if the watched keys had changed.
  void FailWatches() {
    for (replica::WatchedKey& key : watched_) key.version = kNoVersion;
  }
  void Unwatch() { watched_.clear(); }
  // Whether every watched key is the version that it was.
  bool Holds(const engine::View& view) const;

  // While its EXEC yields to another node (server/dispatch/races.h).
  struct Yield {
    int64_t until_ns = 0;
    uint64_t changes = 0;
  } yield;

  // What a queued command and a watched key take beside their bytes, about.
  static constexpr size_t kOverheadBytes = 64;
  size_t bytes() const { return bytes_; }

 private:
  struct Place {
    const Command* command;
    Kind kind;
    commands::Verdict verdict;
    int db;
    bool selects;  // a database for those behind it
    size_t first_arg;
    size_t argc;
  };

  bool open_ = false;
  bool broken_ = false;
  bool may_grow_data_ = false;
  bool changes_users_ = false;
  bool has_script_ = false;
  const Command* steers_commands_ = nullptr;
  const Command* steers_listeners_ = nullptr;
  const Command* changes_own_user_ = nullptr;
  std::optional<uint64_t> exec_slot_;
  int db_ = 0;
  std::vector<Place> queue_;
  std::string arguments_;
  std::vector<size_t> ends_;                         // of each argument in arguments_
  mutable std::vector<std::string_view> args_view_;  // what at() hands out
  size_t writes_ = 0;
  size_t reads_ = 0;
  std::vector<replica::WatchedKey> watched_;
  size_t bytes_ = 0;
};

// With the versions that the view shows. Any thread.
std::vector<replica::WatchedKey> KeysToWatch(const engine::View& view, int db, commands::Args keys);

// Takes the head off EXEC's reply, so that those of its commands are left. False: none has run.
bool EnterReplies(std::string_view* reply);

}  // namespace metastore::server
