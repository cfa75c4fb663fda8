#include "config/loader.h"

#include <dirent.h>
#include <fmt/ranges.h>
#include <glob.h>
#include <spdlog/fmt/fmt.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <sstream>
#include <system_error>
#include <utility>

#include "base/parse.h"
#include "base/text/text_file.h"
#include "config/option_values.h"
#include "config/temporary_store.h"
#include "disk/storage.h"

namespace metastore::server {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kMinReplicas = "min-replicas-to-write";
// Bounds the search for a comment among the quoted # signs of a line.
constexpr int kMaxCommentTries = 16;

Status Bad(std::string why) { return Status::InvalidArgument(std::move(why)); }

std::string Joined(const std::vector<std::string>& words) {
  return fmt::format("{}", fmt::join(words, " "));
}

bool IsInTemporaryStore(const std::string& path) {
  std::error_code error;
  return std::ranges::any_of(fs::weakly_canonical(path, error), [](const fs::path& folder) {
    return folder.native().starts_with(kTemporaryPrefix);
  });
}

std::string At(const std::string& place, const std::string& message) {
  return place.empty() ? message : place + ": " + message;
}

// A comment after a value starts with a # that stands alone, since passwords and their hashes may
// begin with one.
bool SplitBeforeComment(std::string_view line, std::vector<std::string>* words) {
  int tries = 0;
  for (size_t at = 1; at < line.size() && tries < kMaxCommentTries; ++at) {
    if (line[at] != '#' || !IsSpace(line[at - 1])) continue;
    if (at + 1 < line.size() && !IsSpace(line[at + 1])) continue;
    if (SplitWords(line.substr(0, at), words) && words->size() >= 2) return true;
    words->clear();
    ++tries;
  }
  return SplitWords(line, words);
}

Status UnknownOption(const std::string& name) {
  // What follows a wrong separator may be a password.
  const size_t end = name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_");
  if (end != std::string::npos && end > 0) {
    return Bad(fmt::format("'{}' is followed by '{}'; write `name value` with a plain space",
                           Visible(name.substr(0, end)), Visible(name.substr(end, 1))));
  }
  return Bad("unknown option '" + Visible(name) + "'");
}

// glob takes a failed readdir or stat for the absence of a file, so its calls go through Noting.
thread_local int passing_error = 0;

template <auto kCall, class... Args>
auto Noting(Args... args) {
  errno = 0;
  const auto result = kCall(args...);
  if (errno != 0 && engine::storage::MayPass(std::strerror(errno))) passing_error = errno;
  return result;
}

// Sorted. A directory that cannot be read is an error, since it may hold the passwords.
Result<std::vector<std::string>> Matches(const std::string& pattern) {
  glob_t found = {};
  found.gl_opendir = [](const char* path) -> void* { return Noting<::opendir>(path); };
  found.gl_readdir = [](void* open) { return Noting<::readdir>(static_cast<DIR*>(open)); };
  found.gl_closedir = [](void* open) { ::closedir(static_cast<DIR*>(open)); };
  found.gl_stat = [](const char* path, struct stat* out) { return Noting<::stat>(path, out); };
  found.gl_lstat = [](const char* path, struct stat* out) { return Noting<::lstat>(path, out); };
  const auto is_fatal = [](const char*, int error) {
    return error == ENOENT || error == ENOTDIR ? 0 : 1;
  };
  const int result = ::glob(pattern.c_str(), GLOB_ALTDIRFUNC, is_fatal, &found);
  std::vector<std::string> paths(found.gl_pathv, found.gl_pathv + found.gl_pathc);
  ::globfree(&found);
  if (const int error = std::exchange(passing_error, 0); error != 0) {
    return Bad("cannot list " + pattern + ": " + std::strerror(error));
  }
  if (result != 0 && result != GLOB_NOMATCH) {
    return Bad("cannot list " + pattern + "; check the permissions of its directory");
  }
  return paths;
}

}  // namespace

Result<Directive> ParseLine(std::string_view line) {
  while (!line.empty() && IsSpace(line.front())) line.remove_prefix(1);
  if (line.empty() || line.front() == '#') return Directive();
  std::vector<std::string> words;
  if (!SplitBeforeComment(line, &words)) return Bad("unbalanced quotes");
  if (words.empty() || words[0].empty()) return Bad("the line does not start with a name");
  if (words.size() > 2 && words[1] == "=") return Bad("write `name value`, without '='");
  std::transform(words[0].begin(), words[0].end(), words[0].begin(), ToLowerAscii);
  return Directive{words[0], {words.begin() + 1, words.end()}};
}

bool IsOtherDirective(std::string_view name) {
  return name == "include" || name == "user" || name == "tls-replication" ||
         FindRemovedOption(name) != nullptr ||
         TreatmentOf(name, "").kind != Treatment::Kind::kUnknown;
}

Loader::Loader(Dialect dialect, bool obeys_daemonize) : obeys_daemonize_(obeys_daemonize) {
  loaded_.dialect = dialect;
  loaded_.settings = Defaults();
}

void Loader::ReadFile(const std::string& path) {
  if (const Status read = ReadOneFile(path); !read.ok()) AddError("", read.message());
}

Status Loader::ReadOneFile(const std::string& path) {
  for (const std::string& open : open_files_) {
    std::error_code error;
    if (fs::equivalent(open, path, error)) return Bad(path + " includes itself");
  }
  if (open_files_.size() >= kMaxIncludeDepth || ++files_read_ > kMaxConfigFiles) {
    return Bad(fmt::format("includes are limited to {} levels and {} files", kMaxIncludeDepth,
                           kMaxConfigFiles));
  }
  const Result<std::string> text = ReadTextFile(path);
  if (text.ok()) ReadText(*text, path, /*on_disk=*/true);
  return text.status();
}

void Loader::ReadText(std::string_view text, const std::string& path, bool on_disk) {
  open_files_.push_back(on_disk ? path : "");
  for (int number = 1; !text.empty(); ++number) {
    const Result<Directive> line = ParseLine(TakeLine(&text));
    if (line.ok() && line->name.empty()) continue;
    const std::string place = fmt::format("{}:{}", path, number);
    const Status taken = line.ok() ? Take(*line, place) : line.status();
    if (!taken.ok()) AddError(place, taken.message());
  }
  open_files_.pop_back();
}

void Loader::ReadDefaults(const Environment& environment) {
  for (const Environment::Value& value : environment.defaults) {
    const Status set = Set(*value.option, value.text);
    if (!set.ok()) AddError(value.variable, set.message());
  }
}

// A node that starts empty beside its data would look as if it had lost that.
void Loader::CheckDefaultDirectory(const Environment& environment) {
  for (const Environment::Value& value : environment.defaults) {
    const auto given = loaded_.given.find(value.option);
    if (value.option->name != "data-dir" || given == loaded_.given.end() || !given->second)
      continue;
    std::error_code error;
    const bool has_data = !fs::is_empty(value.text, error) && !error;
    if (!has_data || fs::equivalent(value.text, loaded_.settings.data_dir, error)) continue;
    AddError(places_[value.option->name],
             fmt::format("the default data directory {0} is in use; move or delete it, or set "
                         "METASTORE_DATA_DIR={0}",
                         value.text));
  }
}

void Loader::ReadVariables(const Environment& environment) {
  for (const std::string& error : environment.errors) AddError("", error);
  for (const Environment::Value& value : environment.values) {
    const Status set = Set(*value.option, value.text);
    if (!set.ok()) AddError(value.variable, set.message());
    places_[value.option->name] = value.variable;
    loaded_.from_environment.insert(value.option);
    loaded_.given[value.option] = false;
  }
  for (const auto& [option, variable, text] : environment.removed) {
    const Status taken = TakeRemovedOption(*option, text, variable);
    if (!taken.ok()) AddError(variable, taken.message());
  }
  if (environment.unknown.empty()) return;
  Warn("", "ignoring variables that name no option: " + Joined(environment.unknown));
}

void Loader::ReadFlag(const Directive& flag) {
  if (const Status taken = Take(flag, ""); !taken.ok()) AddError("", taken.message());
}

Status Loader::Take(const Directive& directive, const std::string& place) {
  const auto& [name, words] = directive;
  const OptionSpec* option = FindOptionIn(in_file() ? loaded_.dialect : Dialect::kNative, name);
  if (option != nullptr) return TakeOption(*option, directive, place);
  if (const RemovedOption* removed = FindRemovedOption(name)) {
    return TakeRemovedOption(*removed, Joined(words), place);
  }
  if (name == "user") return AddUserLine(words, &loaded_.users);
  if (name == "include") {
    return words.size() == 1 ? Include(words[0]) : Bad("'include' takes one value");
  }
  if (name == "tls-replication") {
    if (ParseBool(Joined(words), &tls_replication_)) return Status::Ok();
    return Bad("'tls-replication': argument must be 'yes' or 'no'");
  }
  return TakeRedisOption(directive, place);
}

Status Loader::TakeOption(const OptionSpec& option, const Directive& directive,
                          const std::string& place) {
  const auto& [name, words] = directive;
  const bool may_have_unit = words.size() == 2 && !option.allowed.unit.empty();
  if (words.empty() || (words.size() > 1 && !option.takes_words() && !may_have_unit)) {
    return Bad("'" + name + "' takes one value");
  }
  const std::string written = Joined(words);
  const bool is_redis = loaded_.dialect == Dialect::kRedis;
  // A native file must not pass as Redis's, in which its HTTP port would serve Redis without TLS.
  if (is_redis && in_file() && option.name == "redis-port" && names_of_port_.insert(name).second &&
      names_of_port_.size() > 1) {
    return Bad(
        "'port' and 'redis-port' both name the Redis port here; if this file is not a redis.conf, "
        "name it with --config");
  }
  const std::string value = is_redis ? NearestValue(option, written) : written;
  if (value != written) Warn(place, fmt::format("using {} {} instead of {}", name, value, written));
  if (value.starts_with("\xe2\x80\x9c") || value.starts_with("\xe2\x80\x98")) {
    Warn(place, "the typographic quotes are part of the value of '" + name + "'; use plain ones");
  }
  if (const Status set = Set(option, value); !set.ok()) {
    if (in_file()) return Bad("'" + name + "': " + set.message());
    return Bad(fmt::format("--{} '{}': {}", name, Visible(value), set.message()));
  }
  if (is_redis && name == "dir") {
    loaded_.redis_dir = fs::path(loaded_.redis_dir) / value;
    loaded_.names_store = false;
  }
  places_[option.name] = place;
  loaded_.from_environment.erase(&option);
  loaded_.given[&option] = in_file();
  return Status::Ok();
}

Status Loader::TakeRedisOption(const Directive& directive, const std::string& place) {
  using enum Treatment::Kind;
  const std::string& name = directive.name;
  const std::string value = Joined(directive.words);
  const Treatment treatment = TreatmentOf(name, value);
  if (treatment.kind == kUnknown) return UnknownOption(name);
  if (name == "dbfilename") loaded_.dbfilename = value;
  if (name == "appenddirname") loaded_.appenddirname = value;
  if (name == "appendfilename") loaded_.appendfilename = value;
  if (name == "appendonly") ParseBool(value, &loaded_.appendonly.emplace());
  if (name == "daemonize" && obeys_daemonize_ && ParseBool(value, &loaded_.daemonize))
    return Status::Ok();
  if (name == "aof-load-truncated") ParseBool(value, &loaded_.aof_load_truncated);
  if (name == kMinReplicas || name == "min-slaves-to-write") {
    if (!ParseInt64(value, &min_replicas_)) return Bad("'" + name + "' takes a number");
    places_[kMinReplicas] = place;
  }
  const FixedOption* fixed = FindFixedOption(name);
  if (fixed != nullptr) {
    bool yes = false;
    const bool is_bool = ParseBool(value, &yes);
    if (EqualsIgnoreCase(fixed->value, value) ||
        (is_bool && fixed->value == (yes ? "yes" : "no"))) {
      return Status::Ok();
    }
    if (!is_bool && (fixed->value == "yes" || fixed->value == "no")) {
      return Bad("'" + name + "': argument must be 'yes' or 'no'");
    }
  }
  if (treatment.kind == kRefuse)
    return Bad(fmt::format("'{}' cannot be ignored: {}", name, treatment.why));
  // A Redis file must not pass as a native one, in which its `port` would serve HTTP.
  if (in_file() && loaded_.dialect == Dialect::kNative) {
    if (fixed != nullptr) return Bad(fmt::format("'{}' is always '{}'", name, fixed->value));
    return Bad("'" + Visible(name) +
               "' is an option of Redis; start with `metaStore FILE`, without --config");
  }
  if (treatment.kind == kWarn)
    Warn(place, fmt::format("'{}' has no effect: {}", name, treatment.why));
  ignored_.insert(Visible(name));
  return Status::Ok();
}

Status Loader::TakeRemovedOption(const RemovedOption& option, std::string_view value,
                                 const std::string& place) {
  const Result<std::string> warning = option.Check(value);
  if (warning.ok() && !warning->empty()) Warn(place, *warning);
  return warning.status();
}

Status Loader::Include(const std::string& pattern) {
  if (in_file() && open_files_.back().empty()) return Bad("'include' is valid only in a file");
  // Redis's place comes first, then the directory of the including file.
  const std::string first = fs::path(loaded_.redis_dir) / pattern;
  Result<std::vector<std::string>> paths = Matches(first);
  if (paths.ok() && paths->empty() && in_file()) {
    std::error_code error;
    paths = Matches(fs::canonical(open_files_.back(), error).parent_path() / pattern);
    if (engine::storage::MayPass(error.message())) return Bad(pattern + ": " + error.message());
  }
  if (!paths.ok()) return paths.status();
  if (paths->empty() && pattern.find_first_of("*?[") == std::string::npos)
    return ReadOneFile(first);
  for (const std::string& path : *paths) RETURN_IF_ERROR(ReadOneFile(path));
  return Status::Ok();
}

Status Loader::Set(const OptionSpec& option, std::string_view text) {
  if (option.name == "data-dir") loaded_.names_store = !text.empty();
  Status set = SetValue(option, text, &loaded_.settings);
  if (!set.ok()) loaded_.settings.relative_sizes.erase(option.name);  // It is reported only once.
  return set;
}

void Loader::AssumeNodeMemory(int64_t bytes) {
  Settings& settings = loaded_.settings;
  const int64_t own = std::exchange(settings.node_memory_bytes, bytes);
  for (const auto& [name, text] : std::map(settings.relative_sizes)) {
    if (name == "node-memory") continue;
    if (const Status set = SetValue(*FindOption(name), text, &settings); !set.ok()) {
      AddError(places_[name], fmt::format("'{}': {}", name, set.message()));
    }
  }
  settings.node_memory_bytes = own;
}

void Loader::Finish() {
  // A smaller one is refused later, with its name.
  if (const int64_t bytes = loaded_.settings.node_memory_bytes; bytes >= kMinNodeMemoryBytes) {
    AssumeNodeMemory(bytes);
  }
  if (tls_replication_) loaded_.settings.tls_cluster = true;
  if (loaded_.dialect == Dialect::kRedis) FinishRedisDialect();
  if (ignored_.empty()) return;
  loaded_.warnings.push_back(
      fmt::format("ignoring Redis options that do not apply: {}", fmt::join(ignored_, ", ")));
}

void Loader::FinishRedisDialect() {
  Settings& settings = loaded_.settings;
  for (const OptionSpec& option : Options()) {
    if (loaded_.redis_dir.empty() || !IsRelativeToDir(option)) continue;
    auto& path = option.In<std::string>(settings);
    std::error_code error;
    if (!path.empty()) path = fs::absolute(fs::path(loaded_.redis_dir) / path, error);
  }
  // For Redis, `port 0` means that no port serves plain text.
  if (settings.redis_port == 0 && !settings.tls_http && !IsSet("port")) settings.http_port = -1;
}

void Loader::CheckTogether() {
  const Settings& settings = loaded_.settings;
  std::istringstream conflicts(Complete(settings).status().message());
  for (std::string line; std::getline(conflicts, line);) AddError(PlaceOf(line), line);
  if (loaded_.dialect == Dialect::kRedis && settings.redis_port == 0 && settings.tls_port == 0 &&
      settings.unixsocket.empty()) {
    AddError(PlaceOf("redis-port"), "`port 0` needs tls-port or unixsocket");
  }
  // The next temporary stand-in would delete it.
  if (IsInTemporaryStore(settings.data_dir)) {
    AddError(PlaceOf("data-dir"),
             settings.data_dir + " is a temporary store, which cannot keep data; name another dir");
  }
  // Not in Complete, because a node takes the cluster's sentinel-auth even without that port.
  const bool has_sentinel_password = !settings.sentinel_password.empty();
  if (settings.sentinel_auth == "none" && has_sentinel_password) {
    AddError(PlaceOf("sentinel-auth"),
             "sentinel-auth none asks for no password; remove it or sentinel-password");
  } else if (!settings.HasSentinelPort() &&
             (settings.sentinel_auth == "none" || has_sentinel_password)) {
    AddError(PlaceOf("sentinel-auth sentinel-password"),
             "sentinel-auth and sentinel-password apply only to sentinel-port, which is not set");
  }
  const auto copies = static_cast<int64_t>(settings.cluster.size() / 2);
  if (min_replicas_ > copies) {
    AddError(places_[kMinReplicas],
             fmt::format("'{}' cannot be ignored: a write waits for a majority of `cluster`, which "
                         "is the leader and {} more; add members or remove the option",
                         kMinReplicas, copies));
  }
}

void Loader::ReadNamedFiles() {
  const Settings& settings = loaded_.settings;
  if (!settings.aclfile.empty()) {
    if (!loaded_.users.empty()) {
      AddError(PlaceOf("aclfile"), "aclfile excludes `user` lines; move them into that file");
    }
    for (const std::string& error : ReadAclFile(settings.aclfile, &loaded_.users)) {
      AddError(PlaceOf("aclfile"), error);
    }
    if (loaded_.users.empty()) Warn(PlaceOf("aclfile"), settings.aclfile + " declares no users");
  }
}

std::string Loader::PlaceOf(const std::string& message) const {
  std::istringstream words(message);
  for (std::string word; words >> word;) {
    if (word.ends_with(':')) word.pop_back();
    if (const auto found = places_.find(word); found != places_.end()) return found->second;
  }
  return "";
}

void Loader::AddError(const std::string& place, const std::string& message) {
  if (++error_count_ <= kMaxReportedLines) errors_.push_back(At(place, message));
}

void Loader::Warn(const std::string& place, const std::string& message) {
  if (loaded_.warnings.size() < kMaxReportedLines) loaded_.warnings.push_back(At(place, message));
}

Status Loader::status() const {
  if (errors_.empty()) return Status::Ok();
  const size_t more = error_count_ - errors_.size();
  return Bad(fmt::format("{}{}", fmt::join(errors_, "\n"),
                         more == 0 ? "" : fmt::format("\nand {} more errors", more)));
}

}  // namespace metastore::server
