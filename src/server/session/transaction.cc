#include "server/session/transaction.h"

#include <utility>

#include "base/parse.h"
#include "commands/core/write_rules.h"
#include "types/core/watch.h"

namespace metastore::server {
namespace {

using commands::Args;

Transaction::Kind KindOf(const commands::Handler& handler, Args args) {
  if (handler.write != nullptr) return Transaction::Kind::kWrite;
  const bool local =
      handler.local != nullptr && (handler.is_read == nullptr || !handler.is_read(args));
  return local ? Transaction::Kind::kLocal : Transaction::Kind::kRead;
}

}  // namespace

void Transaction::Queue(const Command* command, Args args, int databases) {
  const Kind kind = KindOf(command->spec->handler, args);
  // What SELECT will refuse changes nothing.
  int64_t db = 0;
  const bool selects = command->spec->Has(commands::Trait::kSelects) && ParseInt64(args[1], &db) &&
                       db >= 0 && db < databases;
  queue_.push_back({command, kind, /*verdict=*/{}, db_, selects, ends_.size(), args.size()});
  if (selects) db_ = static_cast<int>(db);
  for (std::string_view arg : args) {
    arguments_.append(arg);
    ends_.push_back(arguments_.size());
    bytes_ += sizeof(size_t) + arg.size();
  }
  bytes_ += kOverheadBytes;
  // Without arguments, those commands only report.
  if (command->spec->Has(commands::Trait::kSteersCommands) && !ChoosesCaching(*command) &&
      args.size() > (command->parent == nullptr ? 1 : 2)) {
    steers_commands_ = command;
  }
  if (command->spec->Has(commands::Trait::kSteersListeners)) steers_listeners_ = command;
  writes_ += kind == Kind::kWrite;
  reads_ += kind == Kind::kRead;
  may_grow_data_ = may_grow_data_ || commands::NeedsDiskSpace(*command->spec);
  changes_users_ = changes_users_ || (command->spec->flags & commands::kChangesUsers) != 0;
  has_script_ = has_script_ || (command->spec->categories & commands::kAclScripting) != 0;
}

const Command* Transaction::WouldOvertake(const Command& command, Args args) const {
  const Kind kind = KindOf(command.spec->handler, args);
  if (kind == Kind::kLocal) return nullptr;
  // An administrator may replace their own user with others in one step.
  if (changes_own_user_ != nullptr && (command.spec->flags & commands::kAdmin) == 0) {
    return changes_own_user_;
  }
  return kind == Kind::kRead || steers_commands_ != nullptr ? steers_commands_ : steers_listeners_;
}

void Transaction::Refuse(size_t i, const commands::Verdict& verdict) {
  Place& place = queue_[i];
  writes_ -= place.kind == Kind::kWrite;
  reads_ -= place.kind == Kind::kRead;
  place.kind = Kind::kRefused;
  place.verdict = verdict;
  if (!std::exchange(place.selects, false)) return;
  // Those behind it stay where it was, as far as the next one.
  for (size_t next = i + 1; next < queue_.size(); ++next) {
    queue_[next].db = place.db;
    if (queue_[next].selects) break;
  }
}

Transaction::Queued Transaction::at(size_t i) const {
  const Place& place = queue_[i];
  args_view_.clear();
  size_t begin = place.first_arg == 0 ? 0 : ends_[place.first_arg - 1];
  for (size_t arg = place.first_arg; arg < place.first_arg + place.argc; ++arg) {
    args_view_.push_back(std::string_view(arguments_).substr(begin, ends_[arg] - begin));
    begin = ends_[arg];
  }
  return {place.command, place.kind, place.db, args_view_, place.verdict};
}

std::vector<replica::WatchedKey> KeysToWatch(const engine::View& view, int db, Args keys) {
  std::vector<replica::WatchedKey> watched;
  for (std::string_view key : keys) {
    watched.push_back({db, types::WatchToken(view, db, key), std::string(key)});
  }
  return watched;
}

void Transaction::Watch(std::vector<replica::WatchedKey> keys) {
  for (replica::WatchedKey& key : keys) {
    bytes_ += kOverheadBytes + key.key.size();
    watched_.push_back(std::move(key));
  }
}

bool Transaction::Holds(const engine::View& view) const {
  std::vector<types::Watched> keys;
  for (const replica::WatchedKey& key : watched_) keys.push_back({key.db, key.version, key.key});
  return types::AreUnchanged(view, keys);
}

bool EnterReplies(std::string_view* reply) {
  const std::string_view head = reply->substr(0, reply->find("\r\n"));
  if (head[0] != '*' || head == "*-1") return false;  // an error, or null
  reply->remove_prefix(head.size() + 2);
  return true;
}

}  // namespace metastore::server
