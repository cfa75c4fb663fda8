// Config: the node's options while it runs. Flags override the environment, which overrides the
// file, which overrides the defaults.
//
// The values are an immutable Settings: readers take the present one and keep it as long as they
// like, CONFIG SET publishes another.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"
#include "config/settings.h"

namespace metastore::server {

struct Flags;   // config/flags.h
struct Loaded;  // config/loader.h

class Config {
 public:
  // The defaults, for tests.
  Config();
  ~Config();
  Config(const Config&) = delete;
  Config& operator=(const Config&) = delete;

  // Reads the flags (without the program's name), the variables (NAME=value) and the file that they
  // name. The message of an error has one line for each mistake. When the flags ask for text
  // (--help, --version), *text is not empty: print it and stop.
  static Result<std::unique_ptr<Config>> FromFlags(const std::vector<std::string>& arguments,
                                                   std::string* text,
                                                   const std::vector<std::string>& variables = {});
  // `adjust` may change what was read, once that has passed the checks. CONFIG REWRITE saves the
  // directory and the addresses as they were read.
  static Result<std::unique_ptr<Config>> FromParsedFlags(
      Flags flags, const std::vector<std::string>& variables,
      const std::function<Status(Loaded*)>& adjust = nullptr);
  // As if `file_text` stood in a file of this name, without flags.
  static Result<std::unique_ptr<Config>> FromText(std::string_view file_text,
                                                  std::string_view file_name);

  // More clients than this cannot be served: lowers maxclients to it, and CONFIG SET refuses more.
  void LimitClients(int64_t most);

  // Sets the id that the node found for itself. CONFIG REWRITE omits it: the file may be shared.
  Status SetFoundId(int64_t id);

  // The present values. Any thread; cheap, but not for every command: loops keep a copy.
  std::shared_ptr<const Settings> settings() const;

  using Pair = std::pair<std::string, std::string>;
  // CONFIG GET: the options that match any of the glob patterns, each once, ordered by name.
  std::vector<Pair> Get(std::span<const std::string_view> patterns) const;

  // Gets the values before and after each change, ahead of any later one. It puts them in force,
  // and may not call this Config. Set it before other threads use the object.
  using Listener = std::function<void(const Settings& before, const Settings& now)>;
  void SetListener(Listener listener) { listener_ = std::move(listener); }

  // CONFIG SET on this node: all pairs or none. The error is Redis's line.
  Status Set(std::span<const Pair> pairs);
  // What Set would result in.
  Result<Settings> Preview(std::span<const Pair> pairs) const;
  // For values that the cluster has decided, which are not checked against the others.
  void Change(const std::function<void(Settings* written)>& edit);
  // The process may now use this much memory. Computes the relative sizes again.
  void Resize(uint64_t memory_bytes);

  // CONFIG REWRITE: saves the present values, after `adjust`, and returns them. The error is
  // Redis's line.
  Result<Settings> Rewrite(const std::function<void(Settings*)>& adjust = nullptr);

  // "": started without a file. Absolute otherwise.
  const std::string& file() const { return file_; }

  // What replaces request-timeout while the cluster or a shard cannot be reached.
  int64_t CutOffTimeoutMs() const;

  // What was read at start.
  const Loaded& loaded() const { return *loaded_; }

 private:
  // The values to start with, unless they do not fit together.
  Status Begin(Settings written);

  std::string file_;
  std::unique_ptr<Loaded> loaded_;
  std::optional<Settings> before_adjustment_;
  // By InertOption::name.
  using InertValues = std::map<std::string_view, std::string>;

  // Sets the pairs in the last two, and returns what that amounts to.
  Result<Settings> Parse(std::span<const Pair> pairs, Settings* written, InertValues* inert) const
      REQUIRES(mutex_);
  void Publish() REQUIRES(mutex_);

  Listener listener_;
  mutable Mutex mutex_;
  InertValues inert_values_ GUARDED_BY(mutex_);
  Settings written_ GUARDED_BY(mutex_);  // defaults that depend on others are still 0 or empty
  std::shared_ptr<const Settings> settings_ GUARDED_BY(mutex_);  // what they amount to
  int64_t most_clients_ GUARDED_BY(mutex_) = INT64_MAX;
};

// CONFIG SET's line about an option that cannot have its value.
Status SetError(std::string_view name, std::string_view why);

}  // namespace metastore::server
