// Keeps passwords out of the process list, in which every local user can read a program's
// arguments.
#pragma once

#include <string_view>

namespace metastore::cli {

// Whether the value of the option is a secret. It includes Redis's options that a node ignores.
bool IsSecretOption(std::string_view name);

// Overwrites each secret with asterisks. Scripts find a process by the other arguments, which stay.
void HideSecretArguments(char** argv);

}  // namespace metastore::cli
