#include "machine/item_check.h"

#include "commands/core/keys.h"
#include "machine/feature.h"

namespace metastore::replica {
namespace {

Status Bad(const std::string& what) { return Status::Corruption(what); }

Status CheckTransaction(const Item& transaction, CommandFinder find_command) {
  if (transaction.args.size() != 2) return Bad("a transaction that does not have two parts");
  std::string_view keys = transaction.args[0];
  for (WatchedKeyView watched;;) {
    Status next = TakeWatchedKey(&keys, &watched);
    if (next.code() == Code::kNotFound) break;
    RETURN_IF_ERROR(next);
  }
  std::string_view items = transaction.args[1];
  for (Item item;;) {
    Status next = TakeItem(&items, &item);
    if (next.code() == Code::kNotFound) return Status::Ok();
    RETURN_IF_ERROR(next);
    if (item.kind != ItemKind::kWrite && item.kind != ItemKind::kRead) {
      return Bad("a transaction with an item that is not a command");
    }
    RETURN_IF_ERROR(CheckItem(item, find_command).status());
  }
}

Result<const commands::CommandSpec*> CheckCommand(const Item& item, CommandFinder find_command) {
  if (item.args.empty()) return Bad("a command without a name");
  const commands::CommandSpec* spec =
      commands::FindSubcommand(find_command(item.args[0]), item.args);
  // An item from before a command was replaced is a read, and may have any number of arguments.
  if (spec != nullptr && spec->predecessor != nullptr && item.kind == ItemKind::kRead &&
      (spec->handler.read == nullptr || !commands::ArityFits(*spec, item.args))) {
    spec = spec->predecessor;
  }
  const auto name = [&item] { return std::string(item.args[0].substr(0, 64)); };
  if (spec == nullptr || (spec->handler.write == nullptr && spec->handler.read == nullptr)) {
    return Bad("a command that this version does not know: " + name() + "; upgrade this node");
  }
  const int argc = static_cast<int>(item.args.size());
  if (spec->arity > 0 ? argc != spec->arity : argc < -spec->arity) {
    return Bad(name() + " with " + std::to_string(argc) + " arguments");
  }
  const commands::Handler& handler = spec->handler;
  const bool runs =
      item.kind == ItemKind::kWrite
          ? handler.write != nullptr
          : handler.read != nullptr && (handler.is_read == nullptr || handler.is_read(item.args));
  if (!runs) return Bad(name() + " as the wrong kind of item");
  return spec;
}

}  // namespace

Result<const commands::CommandSpec*> CheckItem(const Item& item, CommandFinder find_command,
                                               raft::NodeId sender) {
  if (item.kind == ItemKind::kTransaction) {
    RETURN_IF_ERROR(CheckTransaction(item, find_command));
    return nullptr;
  }
  if (IsCommandKind(item.kind)) return CheckCommand(item, find_command);
  const FeatureSet::RegisteredItem* registered = Features().Find(item.kind);
  if (registered == nullptr) return Bad("an unknown kind of item");
  if (registered->type.check != nullptr) {
    RETURN_IF_ERROR(registered->type.check({item.args, find_command, sender}));
  }
  return nullptr;
}

Status CheckForwardedBatch(std::string_view batch, raft::NodeId from, CommandFinder find_command) {
  BatchHeader header;
  RETURN_IF_ERROR(ReadBatch(batch, &header));
  if (header.node != from) return Bad("a batch of node " + std::to_string(header.node));
  EntryReader reader(batch);
  RETURN_IF_ERROR(reader.NextBatch(&header));
  Item item;
  uint32_t count = 0;
  for (;; ++count) {
    Status next = reader.NextItem(&item);
    if (next.code() == Code::kNotFound) break;
    RETURN_IF_ERROR(next);
    RETURN_IF_ERROR(CheckItem(item, find_command, from).status());
  }
  return count == header.count ? Status::Ok() : Bad("a batch with the wrong number of items");
}

}  // namespace metastore::replica
