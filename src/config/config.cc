#include "config/config.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "base/glob.h"
#include "base/parse.h"
#include "config/config_file.h"
#include "config/environment.h"
#include "config/flags.h"
#include "config/option_values.h"
#include "config/options.h"

namespace metastore::server {
namespace {

Status SetOne(std::string_view name, std::string_view text, Settings* settings) {
  const OptionSpec* option = FindOption(name);
  const FixedOption* fixed = FindFixedOption(name);
  if (option == nullptr && fixed == nullptr) {
    return {Code::kReply, "ERR Unknown option or number of arguments for CONFIG SET - '" +
                              std::string(name) + "'"};
  }
  // Tools say what they need; where it is so already, they may go on.
  if (fixed != nullptr && text == fixed->value) return Status::Ok();
  if (fixed != nullptr || option->change != OptionChange::kAtRunTime) {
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

Config::Config() : written_(Defaults()) {
  settings_ = std::make_shared<const Settings>(*Complete(written_));
}

Result<std::unique_ptr<Config>> Config::FromFlags(const std::vector<std::string>& arguments,
                                                  std::string* text,
                                                  const std::vector<std::string>& variables) {
  Result<Flags> flags = ParseFlags(arguments);
  if (!flags.ok()) return flags.status();
  auto config = std::make_unique<Config>();
  *text = flags->text;
  if (!text->empty()) return config;
  Settings written = Defaults();
  const Environment environment = ReadEnvironment(variables);
  if (!environment.errors.empty()) return Status::InvalidArgument(environment.errors.front());
  if (flags->config_file.empty()) flags->config_file = environment.config_file;
  if (!flags->config_file.empty()) {
    RETURN_IF_ERROR(ReadConfigFile(flags->config_file, &written));
    // CONFIG REWRITE must find it whatever the working directory is by then.
    std::error_code error;
    config->file_ = std::filesystem::canonical(flags->config_file, error).string();
    if (error) config->file_ = flags->config_file;
  }
  for (const Environment::Value& value : environment.values) {
    const Status set = SetValue(*value.option, value.text, &written);
    if (!set.ok()) return Status::InvalidArgument(value.variable + ": " + set.message());
  }
  RETURN_IF_ERROR(SetFromFlags(*flags, &written));
  RETURN_IF_ERROR(config->Begin(std::move(written)));
  return config;
}

Result<std::unique_ptr<Config>> Config::FromText(std::string_view file_text,
                                                 std::string_view file_name) {
  auto config = std::make_unique<Config>();
  Settings written = Defaults();
  RETURN_IF_ERROR(ReadConfigText(file_text, file_name, &written));
  RETURN_IF_ERROR(config->Begin(std::move(written)));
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
      return GlobMatch(pattern, name, /*ignore_case=*/true);
    });
  };
  std::vector<Pair> pairs;
  for (const OptionSpec& option : Options()) {
    for (std::string_view name : {option.name, option.alias}) {
      if (!name.empty() && wanted(name)) pairs.emplace_back(name, FormatValue(option, *now));
    }
  }
  for (const FixedOption& option : FixedOptions()) {
    if (wanted(option.name)) pairs.emplace_back(option.name, option.value);
  }
  std::sort(pairs.begin(), pairs.end());
  return pairs;
}

Status Config::Set(std::span<const std::pair<std::string_view, std::string_view>> pairs,
                   const std::function<Status(const Settings&, const Settings&)>& publish) {
  MutexLock lock(mutex_);
  Settings written = written_;
  for (size_t i = 0; i < pairs.size(); ++i) {
    const auto& [name, text] = pairs[i];
    for (size_t j = 0; j < i; ++j) {
      if (EqualsIgnoreCase(pairs[j].first, name)) return SetError(name, "duplicate parameter");
    }
    RETURN_IF_ERROR(SetOne(name, text, &written));
    if (written.maxclients > most_clients_) {
      return SetError(name,
                      "The operating system is not able to handle the specified number of clients, "
                      "try with " +
                          std::to_string(most_clients_));
    }
  }
  Result<Settings> settings = Complete(written);
  if (!settings.ok()) {
    return {Code::kReply, "ERR CONFIG SET failed - " + settings.status().message()};
  }
  if (publish) RETURN_IF_ERROR(publish(*settings_, *settings));
  written_ = std::move(written);
  settings_ = std::make_shared<const Settings>(std::move(*settings));
  return Status::Ok();
}

Status Config::Rewrite() {
  MutexLock lock(mutex_);
  if (file_.empty()) return {Code::kReply, "ERR The server is running without a config file"};
  Settings saved = written_;
  if (!saved.id_is_set) saved.id = Defaults().id;
  const Status status = RewriteConfigFile(file_, saved);
  if (status.ok()) return status;
  return {Code::kReply, "ERR Rewriting config file: " + status.message()};
}

}  // namespace metastore::server
