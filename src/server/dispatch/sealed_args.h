// SealedArgs: the arguments of a command as the log may hold them, without plaintext passwords.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "commands/core/command_spec.h"

namespace metastore::server {

class SealedArgs {
 public:
  SealedArgs(const commands::CommandSpec& spec, commands::Args args) : args_(args) {
    if (spec.seal == nullptr) return;
    Result<std::vector<std::string>> sealed = spec.seal(args);
    status_ = sealed.status();
    if (!sealed.ok()) return;
    words_ = std::move(*sealed);
    views_.assign(words_.begin(), words_.end());
    args_ = views_;
  }
  const Status& status() const { return status_; }  // why it cannot run
  commands::Args args() const { return args_; }

 private:
  Status status_;
  std::vector<std::string> words_;
  std::vector<std::string_view> views_;
  commands::Args args_;
};

}  // namespace metastore::server
