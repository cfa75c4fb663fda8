// Skips the values that metaStore cannot store, so that the rest of a file can be read.
//
//   module := id:length (kind:length datum)* 0        see module_codec.h
//   array  := count:length (0 | 1 cursor:length) (index:length kind:length datum)*
//   key metadata := count:length (class:4 bytes (kind:length datum)* 0)*
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "rdb/decoder.h"

namespace metastore::rdb {

enum ModuleField : uint64_t {
  kModuleEnd,
  kModuleSigned,
  kModuleUnsigned,
  kModuleFloat,
  kModuleDouble,
  kModuleString,
};

// What begins a module's value.
struct ModuleId {
  static ModuleId Decode(uint64_t id);
  uint64_t Encode() const;

  std::string name;  // nine characters
  uint16_t version = 0;
};

// Up to and including the end mark. `owner` is for the error.
bool SkipModuleFields(Decoder& decoder, const std::string& owner);
bool SkipModuleValue(Decoder& decoder, std::string* type_name);
bool SkipArray(Decoder& decoder);
// What modules of Redis have attached to the next key.
bool SkipKeyMetadata(Decoder& decoder);

}  // namespace metastore::rdb
