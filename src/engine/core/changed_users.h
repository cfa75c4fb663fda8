// ChangedUsers: the names of users whose records have changed, so that nobody reads all of them
// again.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>

namespace metastore::engine {

struct ChangedUsers {
  static constexpr size_t kMaxNames = 1024;

  void Add(std::string_view name) {
    are_all |= names.size() >= kMaxNames;
    if (!are_all) names.emplace(name);
  }
  void Add(const ChangedUsers& more) {
    are_all |= more.are_all;
    for (const std::string& name : more.names) Add(name);
  }
  bool empty() const { return !are_all && names.empty(); }

  bool are_all = false;  // any user may have changed, whatever `names` has
  std::set<std::string> names = {};
};

}  // namespace metastore::engine
