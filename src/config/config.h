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
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"
#include "config/limits.h"
#include "config/settings.h"

namespace metastore::server {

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
  // As if `file_text` stood in a file of this name, without flags.
  static Result<std::unique_ptr<Config>> FromText(std::string_view file_text,
                                                  std::string_view file_name);

  // More clients than this cannot be served: lowers maxclients to it, and CONFIG SET refuses more.
  void LimitClients(int64_t most);

  // Sets the id that the node found for itself. CONFIG REWRITE omits it: the file may be shared.
  Status SetFoundId(int64_t id);

  // The present values. Any thread; cheap, but not for every command: loops use Limits.
  std::shared_ptr<const Settings> settings() const;

  using Pair = std::pair<std::string, std::string>;
  // CONFIG GET: the options that match any of the glob patterns, each once, ordered by name.
  std::vector<Pair> Get(std::span<const std::string_view> patterns) const;

  // CONFIG SET: all pairs or none. `publish` is called with the values before and now, ahead of
  // any later Set; it puts them to work, and may not call this Config. What it cannot do is its
  // error, and nothing is changed. The error is Redis's line.
  Status Set(std::span<const std::pair<std::string_view, std::string_view>> pairs,
             const std::function<Status(const Settings& before, const Settings& now)>& publish);

  // The process may now use this much memory. Computes the relative sizes again, and calls
  // `publish` as Set does.
  void Resize(uint64_t memory_bytes,
              const std::function<void(const Settings& before, const Settings& now)>& publish);

  // CONFIG REWRITE: the present values into the file. The error is Redis's line.
  // `shared` has the cluster-wide ones, which this class does not follow.
  Status Rewrite(const engine::ClusterSettings* shared = nullptr);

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
  // By InertOption::name.
  using InertValues = std::map<std::string_view, std::string>;

  mutable Mutex mutex_;
  InertValues inert_values_ GUARDED_BY(mutex_);
  Settings written_ GUARDED_BY(mutex_);  // defaults that depend on others are still 0 or empty
  std::shared_ptr<const Settings> settings_ GUARDED_BY(mutex_);  // what they amount to
  int64_t most_clients_ GUARDED_BY(mutex_) = INT64_MAX;
};

// CONFIG SET's line about an option that cannot have its value.
Status SetError(std::string_view name, std::string_view why);

}  // namespace metastore::server
