// `metaStore backup`: fetches an archive from a node and verifies it as it arrives.
#pragma once

#include <functional>
#include <string>

#include "client/endpoint.h"
#include "features/backup/node/manifest.h"

namespace metastore::backup {

// Sees the manifest before anything is written. An error abandons the download.
using InspectManifest = std::function<Status(const Manifest& manifest)>;

// `output` is a path, or "-" for standard output. A failure leaves an existing file unchanged.
Result<Manifest> Download(const client::Endpoint& endpoint, const std::string& output,
                          const InspectManifest& inspect = nullptr);

}  // namespace metastore::backup
