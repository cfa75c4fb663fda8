// `metaStore export`. The file appears under its name only when it is complete and durable; the
// path "-" is standard output.
#pragma once

#include <span>
#include <string>

#include "base/status.h"
#include "client/endpoint.h"
#include "engine/core/view.h"
#include "rdb/file_writer.h"

namespace metastore::migration {

// Sets aside the libraries that the file's server would refuse, and names them.
rdb::FileOptions WithLibraryWarnings(rdb::FileOptions options);

// Downloads the file with SYNC, and validates it on the way. A node with several shards stands for
// all of them, which needs space in `temp_dir`.
Status DownloadFile(const client::Endpoint& endpoint, const rdb::FileOptions& options,
                    const std::string& temp_dir, const rdb::Sink& sink);
Status ExportNode(const client::Endpoint& endpoint, const rdb::FileOptions& options,
                  const std::string& path, const std::string& temp_dir);
Status ExportView(const engine::View& view, const rdb::FileOptions& options,
                  const std::string& path);
// Each slot is readable in exactly one of the Views.
Status ExportShardViews(std::span<const engine::View* const> views, const rdb::FileOptions& options,
                        const std::string& path);

}  // namespace metastore::migration
