// Loader: builds the settings from files, variables and flags, where a later value overrides an
// earlier one. It continues after an error, so that one run reports all of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "config/environment.h"
#include "config/redis_options.h"
#include "config/user_lines.h"

namespace metastore::server {

inline constexpr size_t kMaxIncludeDepth = 16;
inline constexpr size_t kMaxConfigFiles = 1000;

// A line of a file, or a flag.
struct Directive {
  std::string name;  // in lower case; empty for a blank line or a comment
  std::vector<std::string> words;
};

Result<Directive> ParseLine(std::string_view line);

// Whether the lower-case name is known, although it is not an option of the table.
bool IsOtherDirective(std::string_view name);

struct Loaded {
  Dialect dialect = Dialect::kNative;
  Settings settings;  // before Complete
  UserLines users;
  std::set<const OptionSpec*> from_environment;
  // The options that were set, and whether a file has the last word on them.
  std::map<const OptionSpec*, bool> given;
  std::vector<std::string> warnings;
  // Where and how Redis would keep its data under this configuration.
  std::string redis_dir;
  bool names_store = false;  // data-dir has the last word, and not dir
  std::string dbfilename = "dump.rdb";
  std::string appenddirname = "appendonlydir";
  std::string appendfilename = "appendonly.aof";
  std::optional<bool> appendonly;
  bool aof_load_truncated = true;
  bool daemonize = false;
  bool is_temporary = false;  // the data directory is deleted at exit
};

class Loader {
 public:
  explicit Loader(Dialect dialect, bool obeys_daemonize = false);

  void ReadFile(const std::string& path);
  // Refuses `include` unless `on_disk` says that `path` is the text's place in the file system.
  void ReadText(std::string_view text, const std::string& path, bool on_disk);
  void ReadVariables(const Environment& environment);
  // These two go before and after the file.
  void ReadDefaults(const Environment& environment);
  void CheckDefaultDirectory(const Environment& environment);
  void ReadFlag(const Directive& flag);
  // `place` is "file:line", a variable or a flag, or empty.
  void AddError(const std::string& place, const std::string& message);

  // After the last source: fills in what depends on several directives.
  void Finish();
  // For sources that may lack node-memory, because it comes from elsewhere.
  void AssumeNodeMemory(int64_t bytes);
  // After Finish: checks the options against each other.
  void CheckTogether();
  // After Finish: reads aclfile.
  void ReadNamedFiles();

  // One line for each error.
  Status status() const;
  const Loaded& loaded() const { return loaded_; }

 private:
  Status Set(const OptionSpec& option, std::string_view text);
  Status Take(const Directive& directive, const std::string& place);
  Status TakeOption(const OptionSpec& option, const Directive& directive, const std::string& place);
  Status TakeRedisOption(const Directive& directive, const std::string& place);
  Status TakeRemovedOption(const RemovedOption& option, std::string_view value,
                           const std::string& place);
  Status Include(const std::string& pattern);
  Status ReadOneFile(const std::string& path);
  void FinishRedisDialect();
  void Warn(const std::string& place, const std::string& message);
  bool IsSet(std::string_view option) const { return places_.contains(option); }
  // The file and line of the first option that `message` names.
  std::string PlaceOf(const std::string& message) const;
  bool in_file() const { return !open_files_.empty(); }

  Loaded loaded_;
  std::vector<std::string> errors_;
  size_t error_count_ = 0;
  std::map<std::string_view, std::string> places_;  // where each option was last set
  std::set<std::string> ignored_;
  std::vector<std::string> open_files_;
  size_t files_read_ = 0;
  std::set<std::string> names_of_port_;  // by which files have set the Redis port
  bool obeys_daemonize_;
  bool tls_replication_ = false;
  int64_t min_replicas_ = 0;
};

}  // namespace metastore::server
