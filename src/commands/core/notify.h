// Keyspace notifications as Redis sends them: which events a command causes, in which order. They
// cost a load where nobody of this node listens.
#pragma once

#include <string_view>

#include "commands/core/command_spec.h"
#include "commands/core/context.h"
#include "engine/core/uncharged.h"
#include "types/core/keyspace.h"

namespace metastore::commands {

inline void Notify(WriteContext& ctx, engine::NotifyClass notify_class, std::string_view event,
                   std::string_view key) {
  ctx.events().Notify(notify_class, event, ctx.db(), key);
}

// For notices, which not every replica sends.
inline bool ExistsForNotice(WriteContext& ctx, std::string_view key) {
  const engine::NodeLocalWork uncharged;
  return types::Exists(ctx.txn(), ctx.db(), key);
}

inline void NotifyIfDeleted(WriteContext& ctx, std::string_view key) {
  if (!ctx.events().Notifies(engine::kNotifyGeneric)) return;
  if (!ExistsForNotice(ctx, key)) Notify(ctx, engine::kNotifyGeneric, "del", key);
}

// Of a command that takes elements away: "del" follows where the key went with the last one.
inline void NotifyRemoval(WriteContext& ctx, engine::NotifyClass notify_class,
                          std::string_view event, std::string_view key) {
  Notify(ctx, notify_class, event, key);
  NotifyIfDeleted(ctx, key);
}

// Of a read: "keymiss" for each of its keys that is not there.
void NotifyMisses(const engine::View& view, int db, const CommandSpec& spec, Args args,
                  engine::Events* events);

// Of a command that stores a result under a key: made before it does, and told after it.
class StoreNotice {
 public:
  StoreNotice(WriteContext& ctx, std::string_view key)
      : ctx_(ctx),
        key_(key),
        existed_(ctx.events().Notifies(engine::kNotifyGeneric) && ExistsForNotice(ctx, key)) {}
  // An empty result deletes what was there.
  void Tell(engine::NotifyClass notify_class, std::string_view event, bool empty) {
    if (!empty) {
      Notify(ctx_, notify_class, event, key_);
    } else if (existed_) {
      Notify(ctx_, engine::kNotifyGeneric, "del", key_);
    }
  }

 private:
  WriteContext& ctx_;
  const std::string_view key_;
  const bool existed_;
};

// Whether key tracking covers the keys that the command names. For a script it covers the keys of
// the commands that the script calls instead.
inline bool ReadsItsKeys(const CommandSpec& spec) {
  return (spec.flags & kReadonly) != 0 && (spec.categories & kAclScripting) == 0;
}
// Reports these keys for a command that runs in the log or in a script.
void NotifyReads(const CommandSpec& spec, Args args, engine::Events* events);

}  // namespace metastore::commands
