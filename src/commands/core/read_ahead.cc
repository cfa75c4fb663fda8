#include "commands/core/read_ahead.h"

#include <string_view>
#include <utility>

#include "base/shortcuts.h"
#include "commands/core/keys.h"
#include "types/core/keyspace.h"
#include "types/core/keyspace_rows.h"

namespace metastore::commands {
namespace {

// The memory for keys is kept. Larger ones are rare.
constexpr size_t kMostKeyBytes = 1 << 10;

}  // namespace

void ReadAhead::Add(const engine::View& view, const CommandSpec& spec, int db, Args args) {
  if (db < 0 || db >= engine::kDatabases || !shortcuts::kKeysAhead) return;
  const uint8_t prefix = view.databases().prefix[static_cast<size_t>(db)];
  const auto add = [&](int position) {
    const std::string_view key = args[static_cast<size_t>(position)];
    if (full() || key.size() > kMostKeyBytes) return;
    // A pipeline often works on one collection.
    if (!ends_.empty()) {
      const std::string_view previous =
          std::string_view(bytes_).substr(ends_.size() == 1 ? 0 : ends_[ends_.size() - 2]);
      if (static_cast<uint8_t>(previous[0]) == prefix && types::UserKeyOf(previous) == key) return;
    }
    types::AppendMetaKey(prefix, key, &bytes_);
    ends_.push_back(bytes_.size());
  };
  const int argc = static_cast<int>(args.size());
  const auto [first, last, step] = spec.keys;
  if (step > 0) {
    for (int i = first; i < argc && i <= (last < 0 ? argc + last : last); i += step) add(i);
  } else if (ArityFits(spec, args)) {
    for (const KeyUse& key : FindKeys(spec, args)) add(key.position);
  }
}

void ReadAhead::Read(const engine::View& view) {
  std::vector<std::string_view> keys;
  keys.reserve(ends_.size());
  size_t begin = 0;
  for (size_t end : ends_) {
    keys.push_back(std::string_view(bytes_).substr(begin, end - begin));
    begin = end;
  }
  view.ReadAhead(std::move(keys));
  bytes_.clear();
  ends_.clear();
}

}  // namespace metastore::commands
