#include "base/text/url.h"

#include "base/parse.h"

namespace metastore {

Url::Url(std::string_view text) {
  if (const size_t end = text.find("://"); end != text.npos && end > 0) {
    scheme = text.substr(0, end);
    text.remove_prefix(end + 3);
  }
  // An HTTP path may contain "@", and the password in a Redis URL may contain "/".
  const size_t at = text.rfind('@', IsHttp() ? text.find('/') : text.npos);
  if (at != text.npos) credentials = text.substr(0, at);
  const size_t host_at = credentials ? at + 1 : 0;
  authority = text.substr(0, text.find('/', host_at));
  path = text.substr(authority.size());
  host = authority.substr(host_at);
  if (const size_t colon = host.rfind(':'); colon != host.npos && !host.ends_with(']')) {
    port = host.substr(colon + 1);
    host = host.substr(0, colon);
  }
}

bool Url::IsHttp() const {
  return EqualsIgnoreCase(scheme, "http") || EqualsIgnoreCase(scheme, "https");
}

std::string_view Url::HostName() const {
  return host.size() > 2 && host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
}

uint16_t Url::PortNumber() const {
  uint64_t number = 0;
  const bool is_valid = port && ParseUint64(*port, &number) && number <= UINT16_MAX;
  return is_valid ? static_cast<uint16_t>(number) : 0;
}

}  // namespace metastore
