#include "net/http_key.h"

#include "base/parse.h"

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
  target.remove_prefix(1);
  key->reserve(target.size());
  for (size_t i = 0; i < target.size(); ++i) {
    if (target[i] != '%') {
      key->push_back(target[i]);
      continue;
    }
    if (target.size() - i < 3) return false;
    int high = HexDigit(target[i + 1]);
    int low = HexDigit(target[i + 2]);
    if (high < 0 || low < 0) return false;
    key->push_back(static_cast<char>(high << 4 | low));
    i += 2;
  }
  return true;
}

}  // namespace metastore::net
