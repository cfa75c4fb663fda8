#include "net/http_key.h"

#include <charconv>

#include "base/text/encodings.h"
#include "base/text/url.h"

namespace metastore::net {

HttpTarget SplitTarget(std::string_view target) {
  if (target.starts_with('/')) return {"", target};
  const Url url(target);
  return url.IsHttp() ? HttpTarget{url.authority, url.path} : HttpTarget{"", target};
}

HttpTarget RoutedTarget(std::string_view method, std::string_view target) {
  return SplitTarget(target == "/" && method == "OPTIONS" ? kReadyRoute : target);
}

bool ParseMemberId(std::string_view text, uint64_t* id) {
  constexpr size_t kMaxDigits = 19;
  const char* end = text.data() + text.size();
  return !text.empty() && text.size() <= kMaxDigits &&
         std::from_chars(text.data(), end, *id).ptr == end;
}

bool KeyOfTarget(std::string_view target, std::string* key) {
  key->clear();
  target = SplitTarget(target).path;
  if (target.empty() || target[0] != '/') return false;
  return PercentDecode(target.substr(1), key);
}

}  // namespace metastore::net
