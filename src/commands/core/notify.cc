#include "commands/core/notify.h"

#include "commands/core/keys.h"

namespace metastore::commands {

void NotifyMisses(const engine::View& view, int db, const CommandSpec& spec, Args args,
                  engine::Events* events) {
  if (!events->Notifies(engine::kNotifyKeyMiss)) return;
  if ((spec.flags & kReadonly) == 0 || spec.Has(Trait::kNoKeyMiss)) return;
  for (const KeyUse& use : FindKeys(spec, args)) {
    const std::string_view key = args[static_cast<size_t>(use.position)];
    if (types::Exists(view, db, key)) continue;
    events->Notify(engine::kNotifyKeyMiss, "keymiss", db, key);
  }
}

void NotifyReads(const CommandSpec& spec, Args args, engine::Events* events) {
  if (!events->WantsReads() || !ReadsItsKeys(spec)) return;
  for (const KeyUse& use : FindKeys(spec, args)) {
    events->Read(args[static_cast<size_t>(use.position)]);
  }
}

}  // namespace metastore::commands
