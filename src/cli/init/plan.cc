#include "cli/init/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "base/parse.h"
#include "base/text/encodings.h"
#include "cli/init/certificates.h"

namespace metastore::init {
namespace {

constexpr size_t kMaxHostBytes = 253;

bool IsAlphanumericOr(std::string_view text, std::string_view others) {
  return std::all_of(text.begin(), text.end(), [others](char c) {
    const char lower = ToLowerAscii(c);
    return (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') ||
           others.find(c) != others.npos;
  });
}

Status ValidateHost(const std::string& host) {
  const bool is_name = host.size() <= kMaxHostBytes && IsAlphanumericOr(host, ".-_") &&
                       host.find_first_not_of("0123456789.") != host.npos &&
                       !host.starts_with('-') && ("." + host + ".").find("..") == host.npos;
  if (is_name || (IsIpAddress(host) && host != "0.0.0.0" && host != "::")) return Status::Ok();
  return Status::InvalidArgument(
      fmt::format("'{}' is not the name or IP address of a machine; give it without scheme or "
                  "port, and separate hosts with spaces",
                  PrintableAscii(host, kMaxHostBytes)));
}

Status ValidatePath(std::string_view flag, const std::string& path) {
  if (path.starts_with('/') && IsAlphanumericOr(path, "/.-_+") &&
      path.find_first_not_of("/.") != path.npos) {
    return Status::Ok();
  }
  return Status::InvalidArgument(
      fmt::format("{} needs an absolute path below / of letters, digits and . - _ +", flag));
}

bool IsWithin(const std::string& inner, const std::string& outer) {
  const auto normal = [](const std::string& path) {
    return std::filesystem::path(path + "/").lexically_normal().string();
  };
  return normal(inner).starts_with(normal(outer));
}

}  // namespace

Status Validate(const Plan& plan) {
  if (plan.hosts.empty()) return Status::InvalidArgument("name the host of each node");
  for (auto host = plan.hosts.begin(); host != plan.hosts.end(); ++host) {
    RETURN_IF_ERROR(ValidateHost(*host));
    const auto is_same = [&host](const std::string& other) {
      return EqualsIgnoreCase(*host, other);
    };
    if (std::any_of(plan.hosts.begin(), host, is_same)) {
      return Status::InvalidArgument(*host + " is named twice; each node needs its own host");
    }
  }
  for (const std::string& name : plan.shared_names) RETURN_IF_ERROR(ValidateHost(name));
  RETURN_IF_ERROR(ValidatePath("--config-dir", plan.config_dir));
  RETURN_IF_ERROR(ValidatePath("--data-dir", plan.data_dir));
  RETURN_IF_ERROR(ValidatePath("--backup-dir", plan.backup_dir));
  if (IsWithin(plan.backup_dir, plan.data_dir) || IsWithin(plan.config_dir, plan.data_dir)) {
    return Status::InvalidArgument("--backup-dir and --config-dir must be outside --data-dir");
  }
  const std::set<uint64_t> ports = {plan.tls_port, plan.peer_port, plan.http_port};
  if (ports.size() != 3 || *ports.begin() == 0 || *ports.rbegin() > UINT16_MAX) {
    return Status::InvalidArgument("the three ports must differ and be from 1 to 65535");
  }
  return Status::Ok();
}

}  // namespace metastore::init
