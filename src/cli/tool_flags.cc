#include "cli/tool_flags.h"

#include <algorithm>
#include <cstdio>
#include <new>

#include "backup/files.h"
#include "base/log.h"
#include "base/parse.h"
#include "cli/subcommands.h"

namespace metastore::tool {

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

TakeValue Into(uint64_t* number) {
  return [number](const std::string& value) {
    if (ParseUint64(value, number)) return Status::Ok();
    return Status::InvalidArgument("'" + value + "' is not a number");
  };
}

TakeValue Into(std::optional<backup::LogPoint>* point) {
  return [point](const std::string& value) {
    const Result<backup::LogPoint> parsed = backup::LogPoint::Parse(value);
    if (parsed.ok()) *point = *parsed;
    return parsed.status();
  };
}

Status ReadFlags(const Arguments& args, std::initializer_list<Flag> flags) {
  bool has_first = false;
  for (size_t i = 0; i < args.size(); ++i) {
    const std::string& name = args[i];
    const Flag* flag =
        std::find_if(flags.begin(), flags.end(), [&](const Flag& f) { return f.name == name; });
    if (flag == flags.end()) return Status::InvalidArgument("bad option " + name);
    has_first |= flag == flags.begin();
    if (flag->is_set != nullptr) {
      *flag->is_set = true;
      continue;
    }
    if (++i == args.size() || args[i].empty())
      return Status::InvalidArgument(name + " needs a value");
    RETURN_IF_ERROR(flag->take(args[i]));
  }
  if (has_first) return Status::Ok();
  return Status::InvalidArgument(std::string(flags.begin()->name) + " is missing");
}

bool PrintHelpIfAsked(const Arguments& args, const char* usage, const char* more) {
  if (std::find(args.begin(), args.end(), "--help") == args.end()) return false;
  std::printf("%s%s", usage, more);
  return true;
}

void PrintLine(const std::string& line) { std::printf("%s\n", line.c_str()); }
void PrintNote(const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); }

int BadFlags(const std::string& subcommand, const std::string& cause) {
  PrintNote("metaStore " + subcommand + ": " + cause + "; see metaStore " + subcommand + " --help");
  return kExitBadFlags;
}

int Finish(const std::string& subcommand, const Status& status) {
  if (std::fflush(stdout) == 0 && status.ok()) return 0;
  PrintNote("metaStore " + subcommand + ": " +
            (status.ok() ? "cannot write standard output" : status.message()));
  return 1;
}

void PrepareForReplay() {
  CHECK_OK(log::SetLevel("warn"));
  backup::FailReadsOnInterrupt();
  // As in a node: a script must not see a failed allocation as its own error.
  std::set_new_handler([] { CheckFailed(__FILE__, __LINE__, "out of memory"); });
}

}  // namespace metastore::tool
