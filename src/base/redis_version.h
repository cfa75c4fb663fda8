// The version of Redis whose commands and replies this server has, as HELLO, INFO and scripts tell
// it.
#pragma once

#include <string_view>

namespace metastore {

inline constexpr std::string_view kRedisVersion = "8.8.0";

// What scripts see is part of the state machine, so another value needs a new version of that.
struct ScriptRedisVersion {
  std::string_view text;
  int number;  // a byte for each part
};
inline constexpr ScriptRedisVersion kFirstScriptRedisVersion = {"7.2.4", 0x00070204};
inline constexpr ScriptRedisVersion kScriptRedisVersion = {"8.8.0", 0x00080800};  // from version 9
inline constexpr ScriptRedisVersion kScriptValkeyVersion = {"9.1.0",
                                                            0x00090100};  // from version 12

}  // namespace metastore
