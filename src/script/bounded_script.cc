#include "script/bounded_script.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <lua5.1/lua.hpp>
#include <utility>

#include "base/check.h"

namespace metastore::script {
namespace {

// A script that reads only these names cannot reach any other function, not even through the
// methods of a string.
constexpr std::string_view kBoundedGlobals[] = {"KEYS",     "ARGV",     "redis", "math",
                                                "tonumber", "tostring", "type"};
constexpr std::string_view kBoundedFields[] = {"err",   "ok",   "error_reply", "status_reply",
                                               "floor", "ceil", "min",         "max"};
// How many times longer than its inputs a string may become. Each `s = s .. s` doubles it.
constexpr uint64_t kMaxStringGrowth = 64;
// Commands can double a string too, by appending a key's value to that key.
constexpr size_t kMaxCommands = 8;
// Calls and arithmetic may read a whole string. `<` and `<=` do, and are by far the slowest.
constexpr int kMaxCallsAndOperators = 48;
constexpr int kMaxOrderings = 8;

// Instructions of Lua 5.1. A bounded script has none that loop, make functions, call methods or
// store into tables: tables that contain each other can make the reply take exponential time.
enum class Opcode : uint8_t {
  kMove = 0,  // up to kLoadNil: loads of a register
  kLoadConstant = 1,
  kLoadNil = 3,
  kGetGlobal = 5,
  kGetField = 6,
  kNewTable = 10,
  kFirstOperator = 12,
  kLastOperator = 20,
  kConcatenate = 21,
  kJump = 22,
  kEqual = 23,  // up to kReturn: comparisons, tests and calls
  kLess = 24,
  kLessOrEqual = 25,
  kCall = 28,
  kTailCall = 29,
  kReturn = 30,
  kSetList = 34,
};

// instruction := b:9 c:9 a:8 opcode:6, from the highest bit down. `bx` joins b and c.
struct Instruction {
  static constexpr uint32_t kConstantFlag = 256;  // in b or c
  static constexpr uint32_t kZeroJump = (1 << 17) - 1;

  Opcode opcode() const { return static_cast<Opcode>(bits & 63); }
  uint32_t a() const { return bits >> 6 & 255; }
  uint32_t b() const { return bits >> 23; }
  uint32_t c() const { return bits >> 14 & 511; }
  uint32_t bx() const { return bits >> 14; }
  bool a_is_register() const { return opcode() < Opcode::kJump || opcode() > Opcode::kLessOrEqual; }

  uint32_t bits;
};

// The main function in the output of lua_dump, which uses the sizes and byte order of this machine.
class DumpedFunction {
 public:
  explicit DumpedFunction(std::string_view bytecode) : rest_(bytecode) {
    constexpr size_t kHeaderBytes = 12;
    Skip(kHeaderBytes);
    Skip(Take<size_t>());       // the chunk's name
    Skip(2 * sizeof(int) + 4);  // its lines, and four counts of one byte
    code.resize(static_cast<size_t>(Take<int>()));
    for (Instruction& instruction : code) instruction = Take<Instruction>();
    strings.resize(static_cast<size_t>(Take<int>()));
    for (std::optional<std::string_view>& string : strings) {
      const char type = Take<char>();
      if (type == LUA_TBOOLEAN) Skip(1);
      if (type == LUA_TNUMBER) Skip(sizeof(lua_Number));
      if (type != LUA_TSTRING) continue;
      string = Skip(Take<size_t>() - 1);
      Skip(1);  // the final 0
    }
  }

  std::vector<Instruction> code;
  std::vector<std::optional<std::string_view>> strings;  // for each constant; none: another type

 private:
  std::string_view Skip(size_t bytes) {
    CHECK_LE(bytes, rest_.size());
    const std::string_view skipped = rest_.substr(0, bytes);
    rest_.remove_prefix(bytes);
    return skipped;
  }
  template <class T>
  T Take() {
    T value;
    std::memcpy(&value, Skip(sizeof value).data(), sizeof value);
    return value;
  }

  std::string_view rest_;
};

class BoundsCheck {
 public:
  explicit BoundsCheck(std::string_view bytecode) : function_(bytecode) {}

  std::optional<std::vector<std::string>> Run() && {
    while (next_ < function_.code.size()) {
      const Instruction instruction = function_.code[next_++];
      if (!KeepsOpenCalls(instruction) || !IsBounded(instruction)) return std::nullopt;
    }
    const auto calls_and_operators = Count(Opcode::kCall, Opcode::kTailCall) +
                                     Count(Opcode::kFirstOperator, Opcode::kLastOperator);
    if (commands_.size() > kMaxCommands || calls_and_operators > kMaxCallsAndOperators ||
        Count(Opcode::kLess, Opcode::kLessOrEqual) > kMaxOrderings) {
      return std::nullopt;
    }
    return std::move(commands_);
  }

 private:
  // From the load of `redis.call` and a name until their call, only the registers of the later
  // arguments may be used. A script that keeps the function in a variable fails this at the latest
  // with its final return, whose register is 0.
  bool KeepsOpenCalls(Instruction instruction) {
    if (open_calls_.empty() || !instruction.a_is_register()) return true;
    const bool calls =
        instruction.opcode() == Opcode::kCall || instruction.opcode() == Opcode::kTailCall;
    if (calls && instruction.a() == open_calls_.back()) open_calls_.pop_back();
    return open_calls_.empty() || instruction.a() > open_calls_.back() + 1;
  }

  bool IsBounded(Instruction instruction) {
    switch (instruction.opcode()) {
      case Opcode::kGetGlobal:
        return std::ranges::count(kBoundedGlobals, function_.strings[instruction.bx()]) > 0;
      case Opcode::kGetField:
        return IsBoundedField(instruction);
      case Opcode::kNewTable:
        return ++tables_ == 1;
      case Opcode::kConcatenate:
        string_growth_ *= instruction.c() - instruction.b() + 1;
        return string_growth_ <= kMaxStringGrowth;
      case Opcode::kJump:
        return instruction.bx() >= Instruction::kZeroJump;
      case Opcode::kSetList:
        return instruction.c() != 0;  // otherwise the next word is not an instruction
      default:
        return IsBetween(instruction, Opcode::kMove, Opcode::kLoadNil) ||
               IsBetween(instruction, Opcode::kFirstOperator, Opcode::kLastOperator) ||
               IsBetween(instruction, Opcode::kEqual, Opcode::kReturn);
    }
  }

  bool IsBoundedField(Instruction get) {
    if (get.c() < Instruction::kConstantFlag) return false;
    const std::optional<std::string_view> field =
        function_.strings[get.c() - Instruction::kConstantFlag];
    if (!field || std::ranges::count(kBoundedFields, *field) > 0) return true;
    if (*field != "call" && *field != "pcall") return false;
    // There is a next one, because every function ends with a return.
    const Instruction load = function_.code[next_++];
    if (load.opcode() != Opcode::kLoadConstant || load.a() != get.a() + 1) return false;
    const std::optional<std::string_view> name = function_.strings[load.bx()];
    if (!name) return false;
    commands_.emplace_back(*name);
    open_calls_.push_back(get.a());
    return true;
  }

  static bool IsBetween(Instruction instruction, Opcode first, Opcode last) {
    return instruction.opcode() >= first && instruction.opcode() <= last;
  }

  ptrdiff_t Count(Opcode first, Opcode last) const {
    return std::ranges::count_if(function_.code, [first, last](Instruction instruction) {
      return IsBetween(instruction, first, last);
    });
  }

  const DumpedFunction function_;
  size_t next_ = 0;
  std::vector<uint32_t> open_calls_;  // the registers that hold the function, innermost last
  std::vector<std::string> commands_;
  int tables_ = 0;
  uint64_t string_growth_ = 1;
};

}  // namespace

std::optional<std::vector<std::string>> CommandsOfBoundedScript(std::string_view bytecode) {
  return BoundsCheck(bytecode).Run();
}

}  // namespace metastore::script
