#include "commands/core/categories.h"

#include "base/parse.h"
#include "engine/core/released_versions.h"

namespace metastore::commands {
namespace {

constexpr CategoryName kNames[] = {
    {kAclKeyspace, "keyspace"},
    {kAclRead, "read"},
    {kAclWrite, "write"},
    {kAclSet, "set"},
    {kAclSortedSet, "sortedset"},
    {kAclList, "list"},
    {kAclHash, "hash"},
    {kAclString, "string"},
    {kAclBitmap, "bitmap"},
    {kAclHyperloglog, "hyperloglog"},
    {kAclGeo, "geo"},
    {kAclStream, "stream"},
    {kAclPubsub, "pubsub"},
    {kAclAdmin, "admin"},
    {kAclFast, "fast"},
    {kAclSlow, "slow"},
    {kAclBlocking, "blocking"},
    {kAclDangerous, "dangerous"},
    {kAclConnection, "connection"},
    {kAclTransaction, "transaction"},
    {kAclScripting, "scripting"},
    {kAclSearch, "search"},
    {kAclJson, "json"},
    {kAclBloom, "bloom"},
};

}  // namespace

std::span<const CategoryName> CategoryNames() { return kNames; }

uint32_t CategoryByName(std::string_view name) {
  for (const CategoryName& category : kNames) {
    if (EqualsIgnoreCase(category.name, name)) return category.bit;
  }
  return 0;
}

uint8_t MachineVersionOfCategory(uint32_t category) {
  return (category & (kAclSearch | kAclJson | kAclBloom)) != 0 ? engine::kBoundedWork : 0;
}

uint32_t CategoriesOf(const CommandSpec& spec) {
  uint32_t categories = spec.categories;
  if (spec.flags & kWrite) categories |= kAclWrite;
  if ((spec.flags & kReadonly) && !(categories & kAclScripting)) categories |= kAclRead;
  if (spec.flags & kAdmin) categories |= kAclAdmin | kAclDangerous;
  if (spec.flags & kPubsub) categories |= kAclPubsub;
  if (spec.flags & kFast) categories |= kAclFast;
  if (spec.flags & kBlocking) categories |= kAclBlocking;
  if (!(categories & kAclFast)) categories |= kAclSlow;
  return categories;
}

}  // namespace metastore::commands
