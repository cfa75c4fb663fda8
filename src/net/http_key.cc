#include "net/http_key.h"

#include "base/parse.h"
#include "net/keys/query.h"

namespace metastore::net {
namespace {

bool StartsWithScheme(std::string_view target, std::string_view scheme) {
  return EqualsIgnoreCase(target.substr(0, scheme.size()), scheme);
}

}  // namespace

HttpTarget SplitTarget(std::string_view target) {
  for (std::string_view scheme : {std::string_view("http://"), std::string_view("https://")}) {
    if (!StartsWithScheme(target, scheme)) continue;
    target.remove_prefix(scheme.size());
    size_t slash = target.find('/');
    if (slash == std::string_view::npos) return {target, ""};
    return {target.substr(0, slash), target.substr(slash)};
  }
  return {"", target};
}

bool KeyOfTarget(std::string_view target, std::string* key) {
  key->clear();
  target = SplitTarget(target).path;
  if (target.empty() || target[0] != '/') return false;
  return PercentDecode(target.substr(1), key);
}

}  // namespace metastore::net
