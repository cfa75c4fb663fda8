#include "config/config.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "base/glob.h"
#include "base/memory.h"
#include "base/parse.h"
#include "config/config_file.h"
#include "config/environment.h"
#include "config/flags.h"
#include "config/inert_options.h"
#include "config/option_values.h"
#include "config/options.h"
#include "config/removed_options.h"

namespace metastore::server {
namespace {

std::string_view FixedValue(const FixedOption& option, const Loaded& loaded,
                            const Settings& settings) {
  if (option.name == "appendonly" && loaded.is_temporary) return "no";
  return option.name == "databases" && settings.cluster_enabled ? "1" : option.value;
}

Status SetOne(std::string_view name, std::string_view text, const Loaded& loaded,
              Settings* settings) {
  if (const RemovedOption* removed = FindRemovedOption(name)) {
    const Result<std::string> warning = removed->Check(text);
    if (warning.ok() && warning->empty()) return Status::Ok();
    return SetError(name, warning.ok() ? *warning : warning.status().message());
  }
  const OptionSpec* option = FindOption(name);
  const FixedOption* fixed = FindFixedOption(name);
  if (option == nullptr && fixed == nullptr) {
    return {Code::kReply, "ERR Unknown option or number of arguments for CONFIG SET - '" +
                              std::string(name) + "'"};
  }
  // Tools say what they need; where it is so already, they may go on.
  if (fixed != nullptr && EqualsIgnoreCase(text, FixedValue(*fixed, loaded, *settings)))
    return Status::Ok();
  if (fixed != nullptr && fixed->name == "appendonly" && loaded.is_temporary) {
    return SetError(name, "the store is temporary; to keep data, start without --appendonly no");
  }
  if (fixed != nullptr && text == fixed->value) return Status::Ok();
  if (fixed != nullptr || !option->change.is_settable) {
    return SetError(name, "can't set immutable config");
  }
  const Status status = SetValue(*option, text, settings);
  return status.ok() ? status : SetError(name, status.message());
}

}  // namespace

Status SetError(std::string_view name, std::string_view why) {
  return {Code::kReply, "ERR CONFIG SET failed (possibly related to argument '" +
                            std::string(name) + "') - " + std::string(why)};
}

Config::~Config() = default;

Config::Config() : loaded_(std::make_unique<Loaded>()), written_(Defaults()) {
  settings_ = std::make_shared<const Settings>(*Complete(written_));
}

Result<std::unique_ptr<Config>> Config::FromFlags(const std::vector<std::string>& arguments,
                                                  std::string* text,
                                                  const std::vector<std::string>& variables) {
  Flags flags = ParseFlags(arguments);
  *text = flags.text;
  if (!text->empty() && flags.errors.empty()) return std::make_unique<Config>();
  return FromParsedFlags(std::move(flags), variables);
}

Result<std::unique_ptr<Config>> Config::FromParsedFlags(
    Flags flags, const std::vector<std::string>& variables,
    const std::function<Status(Loaded*)>& adjust) {
  auto config = std::make_unique<Config>();
  const Environment environment = ReadEnvironment(variables);
  if (flags.config_file.empty()) flags.config_file = environment.config_file;
  Loader loader(flags.dialect, flags.obeys_daemonize);
  loader.ReadDefaults(environment);
  if (!flags.config_file.empty()) {
    loader.ReadFile(flags.config_file);
    // CONFIG REWRITE must find it whatever the working directory is by then.
    std::error_code error;
    config->file_ = std::filesystem::canonical(flags.config_file, error).string();
    if (error) config->file_ = flags.config_file;
  }
  loader.ReadText(flags.input, "standard input", /*on_disk=*/true);
  loader.ReadVariables(environment);
  for (const std::string& error : flags.errors) loader.AddError("", error);
  for (const Directive& flag : flags.directives) loader.ReadFlag(flag);
  loader.Finish();
  loader.CheckDefaultDirectory(environment);
  loader.CheckTogether();
  loader.ReadNamedFiles();
  RETURN_IF_ERROR(loader.status());
  *config->loaded_ = loader.loaded();
  if (adjust != nullptr) {
    config->before_adjustment_ = loader.loaded().settings;
    RETURN_IF_ERROR(adjust(config->loaded_.get()));
  }
  RETURN_IF_ERROR(config->Begin(config->loaded_->settings));
  return config;
}

Result<std::unique_ptr<Config>> Config::FromText(std::string_view file_text,
                                                 std::string_view file_name) {
  auto config = std::make_unique<Config>();
  Loader loader(Dialect::kNative);
  loader.ReadText(file_text, std::string(file_name), /*on_disk=*/false);
  loader.Finish();
  RETURN_IF_ERROR(loader.status());
  *config->loaded_ = loader.loaded();
  RETURN_IF_ERROR(config->Begin(loader.loaded().settings));
  return config;
}

Status Config::Begin(Settings written) {
  Result<Settings> settings = Complete(written);
  if (!settings.ok()) return settings.status();
  MutexLock lock(mutex_);
  written_ = std::move(written);
  settings_ = std::make_shared<const Settings>(std::move(*settings));
  return Status::Ok();
}

Status Config::SetFoundId(int64_t id) {
  Settings written;
  {
    MutexLock lock(mutex_);
    written = written_;
  }
  written.id = id;
  return Begin(std::move(written));
}

void Config::LimitClients(int64_t most) {
  MutexLock lock(mutex_);
  most_clients_ = most;
  written_.maxclients = std::min(written_.maxclients, most);
  settings_ = std::make_shared<const Settings>(*Complete(written_));
}

std::shared_ptr<const Settings> Config::settings() const {
  MutexLock lock(mutex_);
  return settings_;
}

std::vector<Config::Pair> Config::Get(std::span<const std::string_view> patterns) const {
  const std::shared_ptr<const Settings> now = settings();
  const auto wanted = [&patterns](std::string_view name) {
    return std::any_of(patterns.begin(), patterns.end(), [name](std::string_view pattern) {
      // Exporters publish what a wildcard returns, and hide only the secrets that Redis has.
      if (name == "cluster-secret" || name == "join-password" || name == "sentinel-password")
        return EqualsIgnoreCase(pattern, name);
      return GlobMatch(pattern, name, /*ignore_case=*/true);
    });
  };
  std::vector<Pair> pairs;
  for (const OptionSpec& option : Options()) {
    for (std::string_view name : {option.name, option.alias}) {
      if (name.empty() || !wanted(name)) continue;
      const std::string value = FormatValue(*FindOptionIn(loaded_->dialect, name), *now);
      pairs.emplace_back(name, name == "loglevel" ? RedisLogLevel(value) : value);
    }
  }
  for (const FixedOption& option : FixedOptions()) {
    if (!wanted(option.name) || FindInertOption(option.name) != nullptr) continue;
    pairs.emplace_back(option.name, FixedValue(option, *loaded_, *now));
  }
  MutexLock lock(mutex_);
  for (const InertOption& option : InertOptions()) {
    const auto set = inert_values_.find(option.name);
    for (std::string_view name : {option.name, option.alias}) {
      if (name.empty() || !wanted(name)) continue;
      pairs.emplace_back(name, set == inert_values_.end() ? option.default_value : set->second);
    }
  }
  std::sort(pairs.begin(), pairs.end());
  return pairs;
}

Result<Settings> Config::Parse(std::span<const Pair> pairs, Settings* written,
                               InertValues* inert_values) const {
  for (size_t i = 0; i < pairs.size(); ++i) {
    const auto& [name, text] = pairs[i];
    for (size_t j = 0; j < i; ++j) {
      if (EqualsIgnoreCase(pairs[j].first, name)) return SetError(name, "duplicate parameter");
    }
    if (const InertOption* inert = FindInertOption(name)) {
      Result<std::string> value = inert->Parse(text);
      if (!value.ok()) return SetError(name, value.status().message());
      (*inert_values)[inert->name] = std::move(*value);
      continue;
    }
    RETURN_IF_ERROR(SetOne(name, text, *loaded_, written));
    if (written->maxclients > most_clients_) {
      return SetError(name,
                      "The operating system is not able to handle the specified number of clients, "
                      "try with " +
                          std::to_string(most_clients_));
    }
  }
  Result<Settings> settings = Complete(*written);
  if (settings.ok()) return settings;
  return Status(Code::kReply, "ERR CONFIG SET failed - " + settings.status().message());
}

Result<Settings> Config::Preview(std::span<const Pair> pairs) const {
  const MutexLock lock(mutex_);
  Settings written = written_;
  InertValues inert_values;
  return Parse(pairs, &written, &inert_values);
}

Status Config::Set(std::span<const Pair> pairs) {
  const MutexLock lock(mutex_);
  Settings written = written_;
  InertValues inert_values = inert_values_;
  RETURN_IF_ERROR(Parse(pairs, &written, &inert_values).status());
  inert_values_ = std::move(inert_values);
  written_ = std::move(written);
  Publish();
  return Status::Ok();
}

void Config::Change(const std::function<void(Settings*)>& edit) {
  const MutexLock lock(mutex_);
  edit(&written_);
  Publish();
}

void Config::Publish() {
  const auto before = std::exchange(settings_, std::make_shared<const Settings>(Derive(written_)));
  if (listener_) listener_(*before, *settings_);
}

void Config::Resize(uint64_t memory_bytes) {
  const MutexLock lock(mutex_);
  SetMemoryLimit(memory_bytes);
  const auto sizes = written_.relative_sizes;
  const auto compute = [&](std::string_view name, int64_t least) {
    const OptionSpec& option = *FindOption(name);
    auto& bytes = option.In<int64_t>(written_);
    if (!SetValue(option, sizes.at(name), &written_).ok()) bytes = option.allowed.min;
    if (bytes != 0) bytes = std::max(bytes, least);
  };
  // The others are shares of it.
  if (sizes.contains("node-memory")) compute("node-memory", kMinNodeMemoryBytes);
  for (const auto& [name, text] : sizes) {
    if (name != "node-memory") compute(name, 0);
  }
  Publish();
}

int64_t Config::CutOffTimeoutMs() const {
  // Client libraries commonly repeat a command after 3 or 5 s.
  constexpr int64_t kLongestMs = 2000;
  return std::min(kLongestMs, settings()->request_timeout_ms);
}

Result<Settings> Config::Rewrite(const std::function<void(Settings*)>& adjust) {
  // Rewrites take turns, but readers of the settings must not wait for the disk.
  static Mutex file_mutex;
  const MutexLock file_lock(file_mutex);
  Settings written;
  {
    const MutexLock lock(mutex_);
    written = written_;
  }
  if (adjust) adjust(&written);
  if (before_adjustment_) {
    written.data_dir = before_adjustment_->data_dir;
    written.bind = before_adjustment_->bind;
  }
  if (file_.empty()) return Status(Code::kReply, "ERR The server is running without a config file");
  RewriteTarget target{file_, loaded_->dialect};
  if (!written.id_is_set) target.skipped.insert(FindOption("id"));
  if (written.http_port < 0) target.skipped.insert(FindOption("port"));
  // Secrets are passed through the environment to keep them out of the file.
  for (const OptionSpec* option : loaded_->from_environment) {
    if (FormatValue(*option, written) == FormatValue(*option, loaded_->settings))
      target.skipped.insert(option);
  }
  // CONFIG SET cannot have changed these, so only a flag or a variable has anything to save.
  for (const OptionSpec& option : Options()) {
    const auto given = loaded_->given.find(&option);
    const bool is_skipped =
        given == loaded_->given.end() ? option.change.is_of_cluster : given->second;
    if (is_skipped && !option.change.is_settable) target.skipped.insert(&option);
  }
  // In these two cases `dir` is not the data directory, so each needs its own line.
  if (loaded_->dialect == Dialect::kRedis &&
      (before_adjustment_ || (loaded_->names_store && !loaded_->redis_dir.empty()))) {
    const OptionSpec* const store = FindOption("data-dir");
    target.skipped.insert(store);
    std::error_code error;
    if (!loaded_->redis_dir.empty()) {
      target.dir = std::filesystem::absolute(loaded_->redis_dir, error);
    } else if (!loaded_->names_store) {
      target.dir = std::filesystem::current_path(error);
    }
    if (loaded_->names_store && !loaded_->from_environment.contains(store)) {
      target.data_dir = std::filesystem::absolute(written.data_dir, error);
    }
    target.dbfilename = loaded_->dbfilename;
  }
  const Status status = RewriteConfigFile(target, written);
  if (status.ok()) return written;
  return Status(Code::kReply, "ERR Rewriting config file: " + status.message());
}

}  // namespace metastore::server
