// Compares the texts of two JSON documents. It reads numbers as they are written, and not through
// json::ParseText, which would round the source's numbers just as it rounded those of the copy.
#pragma once

#include <string>

namespace metastore::migration {

// Ignores the order of members, the spelling of strings and numbers, the last bit of a double, and
// whether a short float in an array has its exact or its shortest digits. Integers must be exact.
bool AreSameDocument(std::string a, std::string b);

}  // namespace metastore::migration
