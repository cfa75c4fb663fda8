// The text of values and the values of a text, as cjson has them. Neither direction recurses: the
// levels that are open stand on the Lua stack and in a list beside it, so no nesting overflows the
// C stack.
#pragma once

#include <string_view>

struct lua_State;

namespace metastore::script {

enum class InvalidNumbers { kRefuse, kAllow, kNull };

// A table whose metatable has this field is encoded as an array, even if it is empty.
inline constexpr const char* kArrayMark = "__is_cjson_array";

// Its size is part of the memory layout of every Dialect, and must not change.
struct JsonSettings {
  bool convert_sparse_arrays = false;
  int sparse_ratio = 2;
  int sparse_safe = 10;
  int encode_max_depth = 1000;
  int decode_max_depth = 1000;
  int precision = 14;
  bool keep_buffer = true;
  bool knows_array_mark = false;
  bool marks_decoded_arrays = false;
  InvalidNumbers encode_invalid = InvalidNumbers::kRefuse;
  InvalidNumbers decode_invalid = InvalidNumbers::kAllow;
};

// Replaces the value on the top of the stack with its text.
void EncodeJson(lua_State* lua, const JsonSettings& settings);
// Pushes the value. The text must end with a NUL, as Lua's strings do.
void DecodeJson(lua_State* lua, const JsonSettings& settings, std::string_view text);

}  // namespace metastore::script
