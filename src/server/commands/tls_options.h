// The part of CONFIG SET that reads the certificate and key files.
#pragma once

#include "config/settings.h"
#include "server/commands/cluster_options.h"

namespace metastore::server {

// Has a disk reader put the command's tls- options in force, and then calls `set` with the other
// options. Nothing changes unless all values are valid, `check` accepts them and the files load.
// The files are read even if no value changes, because they may have been replaced.
Status WithTlsOptions(LocalContext& ctx, commands::Args args, const engine::SettingValues& changes,
                      CheckOptions check, SetOptions set, resp::Writer& reply);

// Reads the files that the options name now. Any thread that may wait for the disk.
Status ReloadTlsFiles(Server* server);

}  // namespace metastore::server
