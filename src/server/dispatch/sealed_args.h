// SealedArgs: the arguments of a command as the log may hold them, without plaintext passwords.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "acl/user.h"
#include "base/parse.h"
#include "commands/core/command_spec.h"

namespace metastore::server {

class SealedArgs {
 public:
  SealedArgs(const commands::CommandSpec& spec, commands::Args args, std::string_view requirepass)
      : args_(args) {
    if (spec.seal == nullptr) return;
    Result<std::vector<std::string>> sealed = spec.seal(args);
    status_ = sealed.status();
    if (!sealed.ok()) return;
    words_ = std::move(*sealed);
    // The state does not know this node's requirepass. Adding it first lets the rules revoke it.
    if ((spec.flags & commands::kChangesUsers) != 0 && !requirepass.empty()) {
      const std::string hash = commands::HashPassword(requirepass);
      if (RemovesFromDefault(hash)) words_.insert(words_.begin() + kFirstRule, "#" + hash);
    }
    views_.assign(words_.begin(), words_.end());
    args_ = views_;
  }
  const Status& status() const { return status_; }  // why it cannot run
  commands::Args args() const { return args_; }

 private:
  static constexpr int kFirstRule = 3;  // of ACL SETUSER

  bool RemovesFromDefault(const std::string& hash) const {
    if (words_.size() < kFirstRule || words_[kFirstRule - 1] != commands::kDefaultUser)
      return false;
    bool removes = false;
    for (auto rule = words_.begin() + kFirstRule; rule != words_.end(); ++rule) {
      if (EqualsIgnoreCase(*rule, "nopass")) return false;
      removes |= EqualsIgnoreCase(*rule, "reset") || EqualsIgnoreCase(*rule, "resetpass") ||
                 *rule == "!" + hash;
    }
    return removes;
  }

  Status status_;
  std::vector<std::string> words_;
  std::vector<std::string_view> views_;
  commands::Args args_;
};

}  // namespace metastore::server
