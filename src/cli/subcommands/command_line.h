// CommandLine: the flags, help, messages and exit codes of one run of a subcommand. CLI11 does the
// parsing. It is slow to compile, so only command_line.cc includes it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"

namespace metastore::cli {

inline constexpr int kExitBadFlags = 2;

using Arguments = std::vector<std::string>;
// Called for each occurrence of a flag, so the last value wins unless it goes into a list.
using TakeValue = std::function<Status(const std::string& value)>;

TakeValue Into(bool* is_set);  // for a flag without a value
TakeValue Into(std::string* text);
TakeValue Into(Arguments* list);
// Numbers are not negative. One that is too large becomes the largest of its type.
TakeValue Into(uint64_t* number);
TakeValue Into(int64_t* number);

struct Flag {
  std::string syntax;  // "--output FILE", or "--list" for a flag without a value
  TakeValue take;
  std::string help;
  std::string group;
  bool required = false;
  bool may_be_empty = false;
  // The names of other flags.
  std::string needs = {};
  std::string excludes = {};
};

class CommandLine {
 public:
  CommandLine(std::string name, std::string usage, Arguments args)
      : name_(std::move(name)), usage_(std::move(usage)), args_(std::move(args)) {}

  // The reference is valid until the next Add.
  Flag& Add(std::string syntax, TakeValue take, std::string help);
  // The heading in the help of the flags that are added from now on.
  void BeginGroup(std::string heading) { group_ = std::move(heading); }
  // Each argument that is not a flag goes to the first operand that is still empty. Only a path may
  // start with a single dash.
  void AddOperand(std::string* value) { operands_.push_back({value, false}); }
  void AddPathOperand(std::string* path) { operands_.push_back({path, true}); }

  // Returns the exit code if it has printed an error, or the help, which ends with `footer`.
  std::optional<int> Parse(const std::string& footer = "") const;

  // These print any error and return the exit code.
  int Refuse(const std::string& cause) const;
  int Finish(const Status& status, int failure_code = 1) const;
  // A likely cause, which Finish prints after an error.
  void SetHint(std::string hint) { hint_ = std::move(hint); }

  const Arguments& args() const { return args_; }

 private:
  struct Operand {
    std::string* value;
    bool is_path;
  };

  std::string Help() const;
  Status Read() const;
  Status TakeOperand(const std::string& arg) const;

  const std::string name_;
  const std::string usage_;
  const Arguments args_;
  std::string group_ = "Options";
  std::string hint_;
  std::vector<Flag> flags_;
  std::vector<Operand> operands_;
};

void PrintLine(const std::string& line);
void PrintNote(const std::string& line);  // to standard error

}  // namespace metastore::cli
