// `metaStore backup`: fetches an archive from a node and verifies it as it arrives.
#pragma once

#include <string>

#include "backup/manifest.h"
#include "client/endpoint.h"

namespace metastore::backup {

// `output` is a path, or "-" for standard output. A failure leaves an existing file unchanged.
Result<Manifest> Download(const client::Endpoint& endpoint, const std::string& output);

}  // namespace metastore::backup
