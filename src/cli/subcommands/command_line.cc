#include "cli/subcommands/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <charconv>
#include <cstdio>
#include <limits>

namespace metastore::cli {
namespace {

std::string NameOf(const Flag& flag) { return flag.syntax.substr(0, flag.syntax.find(' ')); }
bool HasValue(const Flag& flag) { return NameOf(flag) != flag.syntax; }

template <class Number>
TakeValue IntoNumber(Number* number) {
  return [number](const std::string& value) {
    const char* end = value.data() + value.size();
    *number = std::numeric_limits<Number>::max();  // from_chars leaves it on overflow
    if (!value.starts_with('-') && std::from_chars(value.data(), end, *number).ptr == end) {
      return Status::Ok();
    }
    return Status::InvalidArgument("'" + value + "' is not a whole number of 0 or more");
  };
}

void Declare(const std::vector<Flag>& flags, CLI::App* app) {
  app->set_help_flag();
  app->allow_extras();  // the operands and unknown flags
  for (const Flag& flag : flags) {
    const std::string name = NameOf(flag);
    CLI::Option* option = HasValue(flag) ? app->add_option(name) : app->add_flag(name);
    option->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)->required(flag.required);
  }
  for (const Flag& flag : flags) {
    CLI::Option* option = app->get_option(NameOf(flag));
    if (!flag.needs.empty()) option->needs(app->get_option(flag.needs));
    if (!flag.excludes.empty()) option->excludes(app->get_option(flag.excludes));
  }
}

Status Take(const Flag& flag, const std::string& value) {
  const std::string name = NameOf(flag);
  // CLI11 gives a flag without a value the value "true".
  if (!HasValue(flag) && value != "true") return Status::InvalidArgument(name + " takes no value");
  if (value.empty() && !flag.may_be_empty) return Status::InvalidArgument(name + " needs a value");
  const Status taken = flag.take(value);
  return taken.ok() ? taken : Status::InvalidArgument(name + ": " + taken.message());
}

}  // namespace

TakeValue Into(bool* is_set) {
  return [is_set](const std::string&) {
    *is_set = true;
    return Status::Ok();
  };
}

TakeValue Into(std::string* text) {
  return [text](const std::string& value) {
    *text = value;
    return Status::Ok();
  };
}

TakeValue Into(Arguments* list) {
  return [list](const std::string& value) {
    list->push_back(value);
    return Status::Ok();
  };
}

TakeValue Into(uint64_t* number) { return IntoNumber(number); }
TakeValue Into(int64_t* number) { return IntoNumber(number); }

Flag& CommandLine::Add(std::string syntax, TakeValue take, std::string help) {
  flags_.push_back({std::move(syntax), std::move(take), std::move(help), group_});
  return flags_.back();
}

std::optional<int> CommandLine::Parse(const std::string& footer) const {
  if (std::find(args_.begin(), args_.end(), "--help") != args_.end()) {
    std::printf("%s%s%s", Help().c_str(), footer.empty() ? "" : "\n", footer.c_str());
    return 0;
  }
  const Status read = Read();
  if (read.ok()) return std::nullopt;
  return Refuse(read.message());
}

std::string CommandLine::Help() const {
  size_t width = 0;
  for (const Flag& flag : flags_) width = std::max(width, flag.syntax.size() + 2);
  std::string text = usage_;
  std::string group;
  for (const Flag& flag : flags_) {
    if (std::exchange(group, flag.group) != flag.group) text += "\n" + group + ":\n";
    text += "  " + flag.syntax + std::string(width - flag.syntax.size(), ' ');
    for (const char c : flag.help) text.append(1, c).append(c == '\n' ? width + 2 : 0, ' ');
    text += '\n';
  }
  return text;
}

Status CommandLine::Read() const {
  CLI::App app;
  Declare(flags_, &app);
  Status parsed;
  try {
    app.parse(Arguments(args_.rbegin(), args_.rend()));
  } catch (const CLI::ArgumentMismatch&) {
    // A flag takes the next argument whatever it is, so only the last one can lack its value.
    parsed = Status::InvalidArgument(args_.back() + " needs a value");
  } catch (const CLI::ParseError& error) {
    parsed = Status::InvalidArgument(error.what());
  }
  for (const Flag& flag : flags_) {
    for (const std::string& value : app.get_option(NameOf(flag))->results()) {
      RETURN_IF_ERROR(Take(flag, value));
    }
  }
  // A misspelled flag is reported before the required flag that it was meant to be.
  for (const std::string& arg : app.remaining()) RETURN_IF_ERROR(TakeOperand(arg));
  return parsed;
}

Status CommandLine::TakeOperand(const std::string& arg) const {
  for (const Operand& operand : operands_) {
    if (!operand.value->empty() || arg.starts_with(operand.is_path ? "--" : "-")) continue;
    *operand.value = arg;
    return Status::Ok();
  }
  if (arg.starts_with('-')) {
    return Status::InvalidArgument("unknown option " + arg.substr(0, arg.find('=')));
  }
  // A URL may hold a password.
  const bool may_be_secret = arg.find('@') != arg.npos;
  return Status::InvalidArgument("unexpected argument " + (may_be_secret ? "with a URL" : arg));
}

int CommandLine::Refuse(const std::string& cause) const {
  PrintNote("metaStore " + name_ + ": " + cause + "; see metaStore " + name_ + " --help");
  return kExitBadFlags;
}

int CommandLine::Finish(const Status& status, int failure_code) const {
  if (std::fflush(stdout) == 0 && status.ok()) return 0;
  PrintNote("metaStore " + name_ + ": " +
            (status.ok() ? "cannot write standard output" : status.message()));
  if (!hint_.empty()) {
    PrintNote(hint_);
  } else if (status.message().find("NOAUTH") != std::string::npos) {
    PrintNote("The server needs a password; metaStore help " + name_ + " shows how to give it.");
  }
  return failure_code;
}

void PrintLine(const std::string& line) { std::printf("%s\n", line.c_str()); }
void PrintNote(const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); }

}  // namespace metastore::cli
