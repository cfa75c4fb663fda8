// Flags, messages and exit codes of the subcommands that move data.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/text.h"
#include "base/status.h"

namespace metastore::tool {

using Arguments = std::vector<std::string>;
using TakeValue = std::function<Status(const std::string& value)>;

struct Flag {
  std::string_view name;
  TakeValue take;
  bool* is_set = nullptr;  // instead of `take`, for a flag without a value
};

TakeValue Into(std::string* text);
TakeValue Into(Arguments* list);  // for a flag that can be repeated
TakeValue Into(uint64_t* number);
TakeValue Into(std::optional<backup::LogPoint>* point);

// The first flag is required.
Status ReadFlags(const Arguments& args, std::initializer_list<Flag> flags);
bool PrintHelpIfAsked(const Arguments& args, const char* usage, const char* more);

void PrintLine(const std::string& line);
void PrintNote(const std::string& line);  // to standard error

// These print any error and return the exit code.
int BadFlags(const std::string& subcommand, const std::string& cause);
int Finish(const std::string& subcommand, const Status& status);

// Sets up the process for restoring a backup.
void PrepareForReplay();

}  // namespace metastore::tool
