#include "commands/slots/key_slots.h"

#include "base/algorithms/crc16.h"
#include "base/parse.h"
#include "commands/core/keys.h"

namespace metastore::commands {
namespace {

int SlotByNumber(std::string_view text) {
  int64_t slot = 0;
  return ParseInt64(text, &slot) && slot >= 0 && slot < kSlots ? static_cast<int>(slot) : kNoSlot;
}

// CLUSTERSCAN, which has no second argument to rely on, names the slot by its cursor's hash tag.
// Any shard can start a scan.
int NamedSlot(const CommandSpec& spec, Args args) {
  if (spec.arity != -2) return SlotByNumber(args[2]);
  return args[1] == "0" ? kNoSlot : KeySlot(args[1]);
}

// Such a command is described by its first key, last key and step, which needs no allocation.
bool HasFixedKeys(const CommandSpec& spec) {
  return spec.keys.step > 0 && spec.find_keys == nullptr && (spec.flags & kMovableKeys) == 0;
}

template <class Visit>
void VisitKeys(const CommandSpec& spec, Args args, Visit visit) {
  if (!HasFixedKeys(spec)) {
    for (const KeyUse& key : FindKeys(spec, args)) visit(args[static_cast<size_t>(key.position)]);
    return;
  }
  const auto argc = static_cast<int>(args.size());
  const int last = spec.keys.last < 0 ? argc + spec.keys.last : spec.keys.last;
  for (int i = spec.keys.first; i <= last && i < argc; i += spec.keys.step) {
    visit(args[static_cast<size_t>(i)]);
  }
}

}  // namespace

bool NamesLock(const CommandSpec& spec) { return spec.Has(Trait::kNamesLock); }

int SlotOfKey(std::string_view key, std::string_view stream_key) {
  return !stream_key.empty() && key == stream_key ? kEveryShard : KeySlot(key);
}

int SlotOfKeys(const CommandSpec& spec, Args args, std::string_view stream_key) {
  if (spec.Has(Trait::kNamesSlot)) return NamedSlot(spec, args);
  if ((spec.flags & kPubsub) != 0) {
    // SUNSUBSCRIBE, whose channels are optional, concerns only its connection.
    if (spec.arity == -1) return kNoSlot;
    stream_key = {};
  }
  int slot = kNoSlot;
  bool names_stream = false;
  VisitKeys(spec, args, [&](std::string_view key) {
    const int own = SlotOfKey(key, stream_key);
    names_stream |= own == kEveryShard;
    slot = JoinSlots(slot, own);
  });
  if (names_stream && NamesLock(spec)) return SlotOfKeys(spec, args, {});
  // The target of a move could not repeat a write whose result depends on this shard's stream.
  return names_stream && slot >= 0 && (spec.flags & kWrite) != 0 ? kCrossSlot : slot;
}

}  // namespace metastore::commands
