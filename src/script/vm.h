// Vm: runs Lua scripts with Redis's interface, so that every replica gets the same result and the
// same effects (arena.h), within limits.
//
// A script or a library of functions is compiled once: what comes of it is the image of the whole
// state. Each run begins with that image, so that nothing of an earlier run is left: globals, the
// sequence of math.random and upvalues are those of the moment behind compiling.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "resp/writer.h"
#include "script/arena.h"

struct lua_State;
struct lua_Debug;

namespace metastore::script {

// What a script reaches outside of its state.
class Host {
 public:
  virtual ~Host() = default;

  enum class Answer : uint8_t {
    kReplied,
    kStop,  // the script may not go on; the reply is an error that says why
  };
  // redis.call and redis.pcall: adds the reply to *reply.
  // Lua would take any exception for an error of the script, on this replica alone.
  virtual Answer Call(std::span<const std::string_view> args, int protocol,
                      std::string* reply) noexcept = 0;
  // Steps that the last command took beside its reply.
  virtual uint64_t work() const { return 0; }
  // Asked after each command and every few thousand steps. False ends the run as a limit does.
  virtual bool MayContinue(uint64_t /*steps*/) noexcept { return true; }
  // redis.acl_check_cmd. kNotFound: there is no such command.
  virtual Result<bool> MayCall(std::span<const std::string_view> args) = 0;
  // redis.log; 0 debug, 1 verbose, 2 notice, 3 warning.
  virtual void Log(int level, std::string_view line) = 0;
};

// A function that a library has registered.
struct Function {
  std::string name;
  std::string description;
  bool has_description = false;
  std::vector<std::string> flags;  // checked, in lower case
};

// Letters, digits and underscores: what libraries and functions may be called.
bool IsLibraryName(std::string_view name);

// What is run: a function with its keys and arguments, or a script with KEYS and ARGV.
struct Call {
  std::string_view name;  // of the function; of a script its SHA-1
  bool is_function = false;
  std::span<const std::string_view> keys = {};
  std::span<const std::string_view> args = {};
  uint64_t seed = 0;  // of math.random
  // A large reply is measured before it is written, so that its buffer never grows and the budget
  // is charged for one copy beside the heap, not two.
  bool measures_reply = false;
};

enum class End : uint8_t {
  kReplied,
  kFailed,   // the reply is the error that the script has raised; what it did before stays
  kStopped,  // it met a limit; the reply says which. Nothing that it did may stay
};

// The globals that a script finds. They decide the layout of its memory, and so the order of
// pairs().
enum class Dialect : uint8_t {
  kRedis7,
  kRedis8,  // adds os.clock
  // The globals of kRedis8. Compiling a short script collects no garbage.
  kRedis8Uncollected,
  // Adds the global `server`, and hashes all bytes of a long string.
  kValkey9,
  // Adds cjson.decode_array_with_array_mt, and ignores case in the keywords of a library.
  kRedis88,
};

// Whether `text` is that keyword of a library's first line or of redis.register_function.
bool IsLibraryWord(Dialect dialect, std::string_view text, std::string_view keyword);

// os.clock counts steps, since replicas have no common clock.
inline constexpr uint64_t kStepsPerClockSecond = 200'000'000;

std::string StepLimitError(uint64_t steps);

// One thread at a time. The state is made with the first script.
class Vm final : private Arena {
 public:
  Vm() = default;
  explicit Vm(Dialect dialect) : dialect_(dialect) {
    hashes_whole_strings = dialect >= Dialect::kValkey9;
  }

  // Both within the default Limits, whatever a run may take: whether a source compiles must not
  // depend on when a replica does it.
  //
  // Compiles a script without its shebang line; kReply: Redis's error. Images are good for this Vm
  // alone.
  Result<std::string> Compile(std::string_view source);
  // Runs a library, which registers its functions. A library that is not stored yet may be held to
  // `memory_bytes`, for its heap and again for what it registers. `globals`, unless empty, is a
  // program that returns the table which the library sees instead of the usual globals.
  Result<std::string> Load(std::string_view source, std::vector<Function>* functions,
                           uint64_t memory_bytes = 0, std::string_view globals = {});
  // If set, Compile and Load ask it as a run asks Host::MayContinue. It must not throw.
  std::function<bool(uint64_t steps)> poll;

  // The reply is written in the client's protocol, that of `reply`.
  End Run(std::string_view image, const Call& call, const Limits& limits, Host* host,
          resp::Writer& reply);

  using Arena::steps;
  // The error of the last run if it met one of its Limits, and otherwise empty.
  std::string LimitError() const { return stopped() && stop_reason_.empty() ? WhyStopped() : ""; }

 private:
  friend struct Interface;  // what Lua calls
  friend class PinnedProgram;

  bool MayContinue() override {
    return host_ != nullptr ? host_->MayContinue(steps()) : !poll || poll(steps());
  }
  void Prepare();
  void Begin(const Limits& limits);
  // Run, for an arena that holds the image already.
  End RunRestored(const Call& call, const Limits& limits, Host* host, resp::Writer& reply);
  // The error that stands on the stack, as Redis words it. `name`: of what has run.
  std::string TakeError(std::string_view name);
  std::string WhyStopped() const;
  bool stopped() const { return !stop_reason_.empty() || steps() > limits().steps; }

  const Dialect dialect_ = Dialect::kRedis8;
  lua_State* lua_ = nullptr;
  std::string script_base_;   // before a script is compiled
  std::string library_base_;  // before a library is loaded

  // Of the run under way.
  Host* host_ = nullptr;
  std::vector<Function>* loading_ = nullptr;
  uint64_t registrable_bytes_ = 0;
  const Call* call_ = nullptr;
  resp::Writer* reply_ = nullptr;
  int protocol_ = 2;  // redis.setresp
  std::string stop_reason_;
  std::vector<std::string_view> args_;  // of redis.call
  std::string scratch_;                 // its reply
};

}  // namespace metastore::script
