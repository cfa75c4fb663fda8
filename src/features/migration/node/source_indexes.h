// Reads the definitions of a source's search indexes, which its snapshot has in a private format.
#pragma once

#include <string>

#include "client/client.h"

namespace metastore::migration {

// Returns the body of a kCommands step that creates them. What the source refuses to show is
// logged and left out.
Result<std::string> ReadIndexDefinitions(client::Client* source);

}  // namespace metastore::migration
