// `metaStore export`. The file appears under its name only when it is complete and durable; the
// path "-" is standard output.
#pragma once

#include <string>

#include "base/status.h"
#include "client/endpoint.h"
#include "engine/core/view.h"
#include "rdb/file_writer.h"

namespace metastore::transfer {

// Downloads the file with SYNC, and validates it on the way.
Status ExportNode(const client::Endpoint& endpoint, const rdb::FileOptions& options,
                  const std::string& path);
Status ExportView(const engine::View& view, const rdb::FileOptions& options,
                  const std::string& path);

}  // namespace metastore::transfer
