// The change stream's part of `metaStore check`. A node does not start without the stream's key.
#include "features/changes/change_stream.h"
#include "features/changes/shared_values.h"
#include "types/core/keyspace.h"
#include "types/core/keyspace_rows.h"

namespace metastore::changes {

std::vector<std::string> ChangeStream::CheckAgainstKeys(
    const engine::View& view, const engine::DatabaseMap& databases) const {
  const StreamSettings settings = StreamSettings::Read(view);
  if (!settings.on()) return {};
  std::optional<types::Header> header;
  if (std::string record;
      view.Get(engine::Family::kMeta, types::MetaKey(databases.prefix[0], settings.key), &record)) {
    std::string_view bytes = record;
    header = types::Record::ParseHeader(&bytes);
  }
  if (!header || header->type != types::Type::kStream || header->deadline_ms) {
    return {"the change stream is on, but its key is not a stream without a TTL"};
  }
  // The default limit applies only from the first change after an upgrade.
  if (header->tree_bytes > settings.max_bytes &&
      settings.max_bytes != static_cast<uint64_t>(SharedValues().max_bytes)) {
    return {"the change stream is larger than change-stream-max-bytes"};
  }
  return {};
}

}  // namespace metastore::changes
