// Which servers can load a function library. While a library loads, Redis and Valkey show it almost
// no globals, and metaStore shows it all. They exit on a snapshot with a library that they refuse.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "rdb/file_writer.h"

namespace metastore::migration {

// A set of kinds of server. metaStore, which loads everything, is in each.
enum class Loader : uint8_t { kMetaStore = 0, kRedis = 1, kValkey = 2, kAll = 3 };
inline Loader operator|(Loader a, Loader b) {
  return static_cast<Loader>(static_cast<uint8_t>(a) | static_cast<uint8_t>(b));
}

// Runs the library unless the result is cached, and charges no work. Any thread.
bool Loads(Loader loader, std::string_view code);

// Makes the file set aside the libraries that such a server would refuse.
rdb::FileOptions ForLoader(Loader loader, rdb::FileOptions options);

std::string LibraryName(std::string_view code);
// A clause with the quoted name and the remedy.
std::string DescribeRefusal(std::string_view code);

}  // namespace metastore::migration
