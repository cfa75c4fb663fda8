// What FUNCTION shares with imports.
#pragma once

#include "base/status.h"
#include "engine/core/txn.h"
#include "types/script_store.h"

namespace metastore::commands {

// Fails, without effect, if a library of another name has one of its functions.
Status ReplaceLibrary(engine::Txn& txn, types::Library library);

}  // namespace metastore::commands
