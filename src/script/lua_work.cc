#include "script/lua_work.h"

#include <xxhash.h>

#include <climits>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <lua5.1/lua.hpp>
#include <new>
#include <string_view>

#include "base/algorithms/elementary.h"
#include "script/arena.h"

namespace metastore::script {

// Lua's objects (lobject.h and lstate.h of 5.1), as far as they are read here.
namespace lua51 {

struct Object {
  Object* next;
  uint8_t type;
  uint8_t marked;
};

struct String {
  Object* next;
  uint8_t type;
  uint8_t marked;
  uint8_t reserved;
  uint32_t hash;
  size_t size;  // the bytes follow
};

struct Value {
  union {
    const void* pointer;
    double number;
    int boolean;
  };
  int type;
};

struct Node {
  Value value;
  Value key;
  Node* next;
};

struct Table {
  Object* next;
  uint8_t type;
  uint8_t marked;
  uint8_t missing_metamethods;
  uint8_t node_bits;  // 2^node_bits nodes
  Table* metatable;
  Value* array;
  Node* nodes;
  Node* last_free;
  Object* gray;
  int array_size;
};

struct Function {
  Object* next;
  uint8_t type;
  uint8_t marked;
  Value* constants;
  const uint32_t* code;
};

struct Compiler {
  Function* function;
  void* constants;
  Compiler* outer;
  void* lexer;
  lua_State* lua;
};

struct Expression {
  int kind;
  double value;
  int jumps_if_true;  // lists, as below
  int jumps_if_false;
};

// An object that has the other white is garbage that the collector has not freed yet.
constexpr uint8_t kWhiteBits = 3;

struct Global {
  Object** buckets;  // of chains of strings
  uint32_t string_count;
  int bucket_count;  // a power of 2
  void* allocate;
  void* allocator;
  uint8_t white;  // has the one of the two kWhiteBits that new objects get
};

struct State {
  Object* next;
  uint8_t type;
  uint8_t marked;
  uint8_t status;
  Value* top;
  Value* base;
  Global* global;
};

static_assert(sizeof(String) == 24 && sizeof(Value) == 16 && sizeof(Node) == 40);
static_assert(offsetof(Function, code) == 24 && offsetof(Expression, jumps_if_true) == 16);
static_assert(offsetof(Table, array_size) == 56 && offsetof(State, global) == 32);

}  // namespace lua51

namespace {

using lua51::Compiler;
using lua51::Expression;
using lua51::Global;
using lua51::Node;
using lua51::Object;
using lua51::State;
using lua51::String;
using lua51::Table;
using lua51::Value;

// Of what is so small that dozens of it take as long as an instruction.
constexpr size_t kBytesPerStep = 16;
constexpr size_t kValuesPerStep = 8;
constexpr size_t kLinksPerStep = 4;  // each may be a cache miss
// Of what is always more than an instruction: it may have been a number until now.
constexpr size_t kStepsPerString = 4;
constexpr size_t kStepsPerCoroutine = 100;
constexpr size_t kStepsPerError = 100;
constexpr size_t kStepsPerUpvalue = 10;

const State& StateOf(const lua_State* lua) { return *reinterpret_cast<const State*>(lua); }

// False: the script has taken all its steps.
bool ChargeAt(const void* inside, uint64_t steps) {
  return steps == 0 || Arena::Holding(inside).Charge(steps);
}

bool IsSame(const void* a, const void* b) { return a == b; }

// From the last step on each instruction is asked whether it may run, not every thousandth.
void ChargeIn(lua_State* lua, uint64_t steps) {
  if (!ChargeAt(lua, steps)) lua_sethook(lua, lua_gethook(lua), LUA_MASKCOUNT, 1);
}

size_t NodeCount(const Table& table) { return size_t{1} << table.node_bits; }

// Where the chain begins that would hold the key.
const Node* FirstNode(const Table& table, const Value& key) {
  const size_t count = NodeCount(table);
  const auto odd = [&](uint32_t hash) { return &table.nodes[hash % ((count - 1) | 1)]; };
  switch (key.type) {
    case LUA_TSTRING:
      return &table.nodes[static_cast<const String*>(key.pointer)->hash & (count - 1)];
    case LUA_TBOOLEAN:
      return &table.nodes[static_cast<uint32_t>(key.boolean) & (count - 1)];
    case LUA_TNUMBER: {
      if (key.number == 0) return table.nodes;
      uint32_t halves[2];
      std::memcpy(halves, &key.number, sizeof halves);
      return odd(halves[0] + halves[1]);
    }
    default:
      return odd(static_cast<uint32_t>(reinterpret_cast<uintptr_t>(key.pointer)));
  }
}

bool IsInArray(const Table& table, const Value* slot) {
  const uintptr_t offset =
      reinterpret_cast<uintptr_t>(slot) - reinterpret_cast<uintptr_t>(table.array);
  return offset < static_cast<size_t>(table.array_size) * sizeof(Value);
}

// What finding the slot of the key took; it may be one outside of the table that holds nothing.
void ChargeLookup(const Table& table, const Value& key, const Value* found) {
  const bool missing = found->type == LUA_TNIL;
  if (missing && table.metatable != nullptr) ChargeAt(&table, 1);  // which Lua asks next
  if (key.type == LUA_TNIL || IsInArray(table, found)) return;
  const Node* node = FirstNode(table, key);
  if (&node->value == found) return;
  // A key that is not there was compared with its whole chain.
  size_t links = 0;
  for (; node != nullptr && (missing || &node->value != found); node = node->next) ++links;
  ChargeAt(&table, links / kLinksPerStep);
}

// The same where the key was added if it was not there.
Value* ChargeAddition(const Table& table, const Value& key, const Node* nodes_before, Value* slot) {
  ChargeLookup(table, key, slot);
  // For a new size all was counted that it holds; what was moved is charged as memory.
  if (table.nodes != nodes_before) {
    ChargeAt(&table, static_cast<size_t>(table.array_size) / kValuesPerStep);
  }
  return slot;
}

// To add a jump, the compiler goes to the end of the list of those that will have the same target.
// Each has the distance to the next one where its own target will be.
void ChargeJumps(const Compiler& compiler, int first) {
  constexpr int kNone = -1;
  constexpr int kZero = (1 << 17) - 1;  // of the 18 bits for a distance
  uint64_t links = 0;
  for (int at = first; at != kNone; ++links) {
    const int distance = static_cast<int>(compiler.function->code[at] >> 14) - kZero;
    at = distance == kNone ? kNone : at + 1 + distance;
  }
  if (!ChargeAt(compiler.lua, links / kLinksPerStep)) ThrowOutOfMemory(compiler.lua);
}

Value KeyOf(int number) { return {.number = static_cast<double>(number), .type = LUA_TNUMBER}; }
Value KeyOf(const String* string) { return {.pointer = string, .type = LUA_TSTRING}; }

std::string_view TextOf(const String& string) {
  return {reinterpret_cast<const char*>(&string + 1), string.size};
}

// Lua hashes all bytes of a shorter string.
constexpr size_t kLongStringBytes = 32;

// A text of a key's size gets the value that Lua would compute from all its bytes. Tables with such
// keys then have the order that they have in Redis.
uint32_t HashOfLong(std::string_view text) {
  constexpr size_t kMaxKeyBytes = 128;
  if (text.size() > kMaxKeyBytes)
    return static_cast<uint32_t>(XXH3_64bits(text.data(), text.size()));
  auto hash = static_cast<uint32_t>(text.size());
#pragma GCC unroll 8
  for (size_t i = text.size(); i > 0; --i) {
    hash ^= hash * 32 + hash / 4 + static_cast<uint8_t>(text[i - 1]);
  }
  return hash;
}

// The strings that share a bucket with this one.
const Object* ChainOf(const lua_State* lua, const String& string) {
  const Global& global = *StateOf(lua).global;
  return global.buckets[string.hash & static_cast<uint32_t>(global.bucket_count - 1)];
}

}  // namespace

bool CountsWorkOf(lua_State* lua) {
  constexpr std::string_view kKey = "a key that no table has";
  bool known = true;
  lua_createtable(lua, 3, 4);
  lua_pushlstring(lua, kKey.data(), kKey.size());
  const auto* string = reinterpret_cast<const String*>(lua_tostring(lua, -1)) - 1;
  known = known && string->type == LUA_TSTRING && string->size == kKey.size();
  const Object* chained = ChainOf(lua, *string);
  while (chained != nullptr && !IsSame(chained, string)) chained = chained->next;
  known = known && chained != nullptr;
  lua_pushboolean(lua, 1);
  lua_rawset(lua, -3);
  const auto& table = *static_cast<const Table*>(lua_topointer(lua, -1));
  known = known && table.array_size == 3 && NodeCount(table) == 4;
  known = known && FirstNode(table, KeyOf(string))->key.pointer == string;
  lua_pop(lua, 1);
  return known;
}

// In the place of Lua's own, by their names as the compiler mangles them.
extern "C" {

String* _Z12luaS_newlstrP9lua_StatePKcm(lua_State* lua, const char* text, size_t size);
const Value* _Z8luaH_getP5TablePK10lua_TValue(Table* table, const Value* key);
const Value* _Z11luaH_getnumP5Tablei(Table* table, int key);
const Value* _Z11luaH_getstrP5TableP7TString(Table* table, String* key);
Value* _Z8luaH_setP9lua_StateP5TablePK10lua_TValue(lua_State* lua, Table* table, const Value* key);
Value* _Z11luaH_setnumP9lua_StateP5Tablei(lua_State* lua, Table* table, int key);
Value* _Z11luaH_setstrP9lua_StateP5TableP7TString(lua_State* lua, Table* table, String* key);
int _Z9luaH_nextP9lua_StateP5TableP10lua_TValue(lua_State* lua, Table* table, Value* key);
int _Z12luaD_precallP9lua_StateP10lua_TValuei(lua_State* lua, Value* function, int results);
int _Z9luaH_getnP5Table(Table* table);
void _Z9luaD_callP9lua_StateP10lua_TValuei(lua_State* lua, Value* function, int results);
lua_State* _Z14luaE_newthreadP9lua_State(lua_State* lua);
int _Z20luaD_rawrunprotectedP9lua_StatePFvS0_PvES1_(lua_State* lua, void (*run)(lua_State*, void*),
                                                    void* data);
void* _Z14luaF_findupvalP9lua_StateP10lua_TValue(lua_State* lua, Value* variable);
void _Z11luaK_concatP9FuncStatePii(Compiler* compiler, int* list, int jump);
void _Z10luaK_infixP9FuncState6BinOprP7expdesc(Compiler* compiler, int operation, Expression* left);
[[noreturn]] void _Z10luaD_throwP9lua_Statei(lua_State* lua, int status);
int _Z10luaO_str2dPKcPd(const char* text, double* number);

void* _Z13luaM_realloc_P9lua_StatePvmm(lua_State* lua, void* block, size_t old_size, size_t size);
void _Z11luaS_resizeP9lua_Statei(lua_State* lua, int bucket_count);

// Lua hashes a sample of at most 32 bytes, so texts that differ only in an ID would share a bucket.
// This interns a string under the hash of all its bytes.
static String* InternLong(lua_State* lua, std::string_view text) {
  Global& global = *StateOf(lua).global;
  const uint8_t white = global.white & lua51::kWhiteBits;
  const uint32_t hash = HashOfLong(text);
  Object*& bucket = global.buckets[hash & static_cast<uint32_t>(global.bucket_count - 1)];
  for (Object* chained = bucket; chained != nullptr; chained = chained->next) {
    auto* known = reinterpret_cast<String*>(chained);
    if (known->hash != hash || TextOf(*known) != text) continue;
    if ((known->marked & (white ^ lua51::kWhiteBits)) != 0) known->marked ^= lua51::kWhiteBits;
    return known;
  }
  char* const block = static_cast<char*>(
      _Z13luaM_realloc_P9lua_StatePvmm(lua, nullptr, 0, sizeof(String) + text.size() + 1));
  text.copy(block + sizeof(String), text.size());
  block[sizeof(String) + text.size()] = 0;
  auto* const added = new (block) String{bucket, LUA_TSTRING, white, 0, hash, text.size()};
  bucket = reinterpret_cast<Object*>(added);
  if (++global.string_count > static_cast<uint32_t>(global.bucket_count)) {
    _Z11luaS_resizeP9lua_Statei(lua, 2 * global.bucket_count);
  }
  return added;
}

// Makes a string, or finds the one that has the same bytes.
String* hook__Z12luaS_newlstrP9lua_StatePKcm(lua_State* lua, const char* text, size_t size) {
  String* string = size >= kLongStringBytes && Arena::Holding(lua).hashes_whole_strings
                       ? InternLong(lua, {text, size})
                       : _Z12luaS_newlstrP9lua_StatePKcm(lua, text, size);
  const Object* chained = ChainOf(lua, *string);
  // A new one stands in front, and has been compared with all others.
  if (IsSame(chained, string)) chained = chained->next;
  size_t links = 0;
  for (; chained != nullptr && !IsSame(chained, string); chained = chained->next) ++links;
  ChargeIn(lua, kStepsPerString + size / kBytesPerStep + links / kLinksPerStep);
  return string;
}

const Value* hook__Z8luaH_getP5TablePK10lua_TValue(Table* table, const Value* key) {
  const Value* found = _Z8luaH_getP5TablePK10lua_TValue(table, key);
  // Names of fields and globals, mostly, which stand first in their chains.
  if (key->type == LUA_TSTRING && found->type != LUA_TNIL &&
      found == &FirstNode(*table, *key)->value) {
    return found;
  }
  ChargeLookup(*table, *key, found);
  return found;
}
const Value* hook__Z11luaH_getnumP5Tablei(Table* table, int key) {
  const Value* found = _Z11luaH_getnumP5Tablei(table, key);
  ChargeLookup(*table, KeyOf(key), found);
  return found;
}
const Value* hook__Z11luaH_getstrP5TableP7TString(Table* table, String* key) {
  const Value* found = _Z11luaH_getstrP5TableP7TString(table, key);
  ChargeLookup(*table, KeyOf(key), found);
  return found;
}
Value* hook__Z8luaH_setP9lua_StateP5TablePK10lua_TValue(lua_State* lua, Table* table,
                                                        const Value* key) {
  const Node* nodes = table->nodes;
  return ChargeAddition(*table, *key, nodes,
                        _Z8luaH_setP9lua_StateP5TablePK10lua_TValue(lua, table, key));
}
Value* hook__Z11luaH_setnumP9lua_StateP5Tablei(lua_State* lua, Table* table, int key) {
  const Node* nodes = table->nodes;
  return ChargeAddition(*table, KeyOf(key), nodes,
                        _Z11luaH_setnumP9lua_StateP5Tablei(lua, table, key));
}
Value* hook__Z11luaH_setstrP9lua_StateP5TableP7TString(lua_State* lua, Table* table, String* key) {
  const Node* nodes = table->nodes;
  return ChargeAddition(*table, KeyOf(key), nodes,
                        _Z11luaH_setstrP9lua_StateP5TableP7TString(lua, table, key));
}

// Looks for the next slot that has a value.
int hook__Z9luaH_nextP9lua_StateP5TableP10lua_TValue(lua_State* lua, Table* table, Value* key) {
  const size_t array_size = static_cast<size_t>(table->array_size);
  const size_t end = array_size + NodeCount(*table);
  size_t slot = 0;
  if (key->type != LUA_TNIL) {
    const Value* last = hook__Z8luaH_getP5TablePK10lua_TValue(table, key);
    if (IsInArray(*table, last)) {
      slot = static_cast<size_t>(last - table->array) + 1;
    } else {
      // A key that was removed and then collected is found by Lua alone: it counts from the first
      // slot, once for each collection.
      const size_t node =
          (reinterpret_cast<uintptr_t>(last) - reinterpret_cast<uintptr_t>(table->nodes)) /
          sizeof(Node);
      if (node < NodeCount(*table)) slot = array_size + node + 1;
    }
  }
  const size_t first = slot;
  while (slot < array_size && table->array[slot].type == LUA_TNIL) ++slot;
  if (slot >= array_size) {
    while (slot < end && table->nodes[slot - array_size].value.type == LUA_TNIL) ++slot;
  }
  ChargeIn(lua, (slot - first) / kLinksPerStep);
  return _Z9luaH_nextP9lua_StateP5TableP10lua_TValue(lua, table, key);
}

// The border that `#` finds. Where it meets keys up to the largest number it tries each from 1 on.
int hook__Z9luaH_getnP5Table(Table* table) {
  const int border = _Z9luaH_getnP5Table(table);
  if (table->array_size > 0 && table->array[table->array_size - 1].type == LUA_TNIL) return border;
  int64_t key = int64_t{table->array_size} + 1;
  while (key <= INT_MAX &&
         hook__Z11luaH_getnumP5Tablei(table, static_cast<int>(key))->type != LUA_TNIL) {
    key *= 2;
  }
  if (key > INT_MAX) ChargeAt(table, static_cast<size_t>(border));
  return border;
}

// Calls by instructions. Arguments are moved for a function that takes any number of them.
int hook__Z12luaD_precallP9lua_StateP10lua_TValuei(lua_State* lua, Value* function, int results) {
  ChargeIn(lua, static_cast<size_t>(StateOf(lua).top - function) / kValuesPerStep);
  return _Z12luaD_precallP9lua_StateP10lua_TValuei(lua, function, results);
}
// Calls by functions of C, as often as they like.
void hook__Z9luaD_callP9lua_StateP10lua_TValuei(lua_State* lua, Value* function, int results) {
  ChargeIn(lua, 1 + static_cast<size_t>(StateOf(lua).top - function) / kValuesPerStep);
  _Z9luaD_callP9lua_StateP10lua_TValuei(lua, function, results);
}

// A coroutine has a count of instructions of its own, and may end before that is looked at.
lua_State* hook__Z14luaE_newthreadP9lua_State(lua_State* lua) {
  ChargeIn(lua, kStepsPerCoroutine);
  lua_State* created = _Z14luaE_newthreadP9lua_State(lua);
  lua_sethook(created, lua_gethook(lua), LUA_MASKCOUNT, kStepsPerCoroutine);
  return created;
}

// What a new function has of a variable outside of it, which is looked for among all those that
// functions have.
void* hook__Z14luaF_findupvalP9lua_StateP10lua_TValue(lua_State* lua, Value* variable) {
  ChargeIn(lua, kStepsPerUpvalue);
  return _Z14luaF_findupvalP9lua_StateP10lua_TValue(lua, variable);
}

// Jumps to one place: of all `break`s of a loop, all `elseif`s, all parts of an `and` or `or`.
void hook__Z11luaK_concatP9FuncStatePii(Compiler* compiler, int* list, int jump) {
  ChargeJumps(*compiler, *list);
  _Z11luaK_concatP9FuncStatePii(compiler, list, jump);
}
void hook__Z10luaK_infixP9FuncState6BinOprP7expdesc(Compiler* compiler, int operation,
                                                    Expression* left) {
  ChargeJumps(*compiler, left->jumps_if_true);
  ChargeJumps(*compiler, left->jumps_if_false);
  _Z10luaK_infixP9FuncState6BinOprP7expdesc(compiler, operation, left);
}

// coroutine.resume asks for the stack of a coroutine that does not run, where Lua has nobody to
// tell that there is no memory, and would end the process.
int hook_lua_checkstack(lua_State* lua, int size) {
  struct Request {
    int size;
    int granted;
  };
  Request request = {size, 0};
  const auto grow = [](lua_State* inner, void* data) {
    Request& wanted = *static_cast<Request*>(data);
    wanted.granted = lua_checkstack(inner, wanted.size);
    lua_checkstack(inner, 2);  // for the message, should it not start
  };
  return _Z20luaD_rawrunprotectedP9lua_StatePFvS0_PvES1_(lua, grow, &request) == 0 &&
                 request.granted != 0
             ? 1
             : 0;
}

// To name what an error was about, Lua has gone through its function from the beginning.
void hook__Z10luaD_throwP9lua_Statei(lua_State* lua, int status) {
  ChargeIn(lua, kStepsPerError + Arena::Holding(lua).longest_text() / kBytesPerStep);
  _Z10luaD_throwP9lua_Statei(lua, status);
}

// Both are given Lua's strings, whose bytes end with a 0, and are not worth waiting for when the
// script will be stopped at its next instructions.
int hook__Z10luaO_str2dPKcPd(const char* text, double* number) {
  if (!ChargeAt(text, 1 + std::strlen(text))) return 0;
  return _Z10luaO_str2dPKcPd(text, number);
}
// Of bytes, wherever the process runs.
int hook_strcoll(const char* a, const char* b) {
  constexpr size_t kPiece = 64;
  for (;; a += kPiece, b += kPiece) {
    // One at least: Lua comes here once for each 0 within the strings.
    if (!ChargeAt(a, kPiece / kBytesPerStep)) return -1;
    const int order = std::strncmp(a, b, kPiece);
    if (order != 0 || std::memchr(a, 0, kPiece) != nullptr) return order;
  }
}

// The last bits of the C library's result depend on the processor.
double hook_pow(double x, double y) { return Power(x, y); }

}  // extern "C"

bool CheckStack(lua_State* lua, int size) { return hook_lua_checkstack(lua, size) != 0; }

void ThrowOutOfMemory(lua_State* lua) { _Z10luaD_throwP9lua_Statei(lua, LUA_ERRMEM); }

}  // namespace metastore::script
