// What redis.call gives to a script and what a script replies: Redis's conversions between RESP and
// Lua's values (its documentation, "Lua API reference", data type conversion).
#pragma once

#include <string_view>

#include "resp/writer.h"

struct lua_State;

namespace metastore::script {

// Pushes the whole reply, which a Writer wrote in RESP2 or RESP3. False: it is an error, pushed as
// a table.
bool PushReply(lua_State* lua, std::string_view reply);

// Pushes {err = line}, where a line without an error code gets "ERR".
void PushError(lua_State* lua, std::string_view line);
// Raises {err = line}, to which Interface::ExplainError adds the place.
int Raise(lua_State* lua, std::string_view line);

// Writes the value on top of the stack, and leaves it there. `protocol` is what the script has
// chosen with redis.setresp. Charges the script for it and raises an error where it becomes too
// long, if `limits_size`. See Call::measures_reply for `measures`.
void WriteValue(lua_State* lua, int protocol, bool limits_size, bool measures, resp::Writer& reply);

}  // namespace metastore::script
