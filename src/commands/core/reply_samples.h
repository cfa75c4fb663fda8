// ReplySamples: keeps a script going in a dry run. A call whose data is not loaded would reply as
// if the key were absent, and most scripts then fail or return before they have named their other
// keys. Such a call gets the reply of a similar earlier call instead.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "commands/core/command_spec.h"

namespace metastore::commands {

class ReplySamples {
 public:
  // Remembers the reply, or replaces it if the call has `missed` data.
  void Pass(Args args, bool missed, std::string* reply) {
    const std::string name(args[0]);
    const std::string field(args.size() > 2 ? args[2].substr(0, kMaxFieldBytes) : "");
    for (const std::string& key : {name + " " + field, name}) {
      const auto found = samples_.find(key);
      if (found == samples_.end() && (missed || samples_.size() >= kMaxSamples)) continue;
      if (missed) return void(*reply = found->second);
      // The longest is the least likely to say that there is nothing.
      std::string& sample = samples_[key];
      if (reply->size() > sample.size() && reply->size() <= kMaxReplyBytes) sample = *reply;
      if (sample.empty()) samples_.erase(key);
    }
  }

 private:
  static constexpr size_t kMaxSamples = 256;
  static constexpr size_t kMaxFieldBytes = 64;
  static constexpr size_t kMaxReplyBytes = 64 << 10;

  std::map<std::string, std::string> samples_;
};

}  // namespace metastore::commands
