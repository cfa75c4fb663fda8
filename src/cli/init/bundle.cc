#include "cli/init/bundle.h"

#include <sys/random.h>
#include <sys/stat.h>

#include <array>
#include <cerrno>
#include <vector>

#include "base/text/encodings.h"
#include "cli/init/certificates.h"
#include "cli/init/node_files.h"
#include "disk/file.h"
#include "disk/stream_files.h"

namespace metastore::init {
namespace {

constexpr size_t kSecretBytes = 32;
constexpr mode_t kOwnerOnly = 0700;

using Files = std::vector<std::pair<std::string, std::string>>;  // names and contents

Status MakeSecret(std::string* secret) {
  std::array<unsigned char, kSecretBytes> bytes = {};
  if (::getrandom(bytes.data(), bytes.size(), 0) != static_cast<ssize_t>(bytes.size())) {
    return engine::ErrnoStatus("read", "the system's random source", errno);
  }
  *secret = EncodeHex(bytes);
  return Status::Ok();
}

Status CreatePrivateDirectory(const std::string& path) {
  if (::mkdir(path.c_str(), kOwnerOnly) == 0) return Status::Ok();
  if (errno != EEXIST) return engine::ErrnoStatus("create", path, errno);
  return {Code::kAlreadyExists,
          path + " exists and may hold a cluster's secrets; name a new directory with --output"};
}

Status WritePrivateFiles(const std::string& directory, const Files& files) {
  for (const auto& [name, text] : files) {
    OutputFile file;
    RETURN_IF_ERROR(file.Open(directory + "/" + name));
    RETURN_IF_ERROR(file.Write(text));
    RETURN_IF_ERROR(file.Commit());
  }
  return Status::Ok();
}

Status WriteNode(const Plan& plan, size_t index, const Secrets& secrets,
                 const Credentials& authority, const std::string& directory) {
  std::vector<std::string> names = {plan.hosts[index]};
  names.insert(names.end(), plan.shared_names.begin(), plan.shared_names.end());
  const Result<Credentials> node = Issue(authority, names);
  RETURN_IF_ERROR(node.status());
  RETURN_IF_ERROR(CreatePrivateDirectory(directory));
  RETURN_IF_ERROR(
      WritePrivateFiles(directory, {{"metastore.conf", NodeConfiguration(plan, index, secrets)},
                                    {"node.crt", node->certificate},
                                    {"node.key", node->key},
                                    {"ca.crt", authority.certificate},
                                    {"password", secrets.password + "\n"},
                                    {"monitor-password", secrets.monitor_password + "\n"},
                                    {"prometheus.yml", PrometheusConfiguration(plan)},
                                    {"install.sh", InstallScript(plan)}}));
  const std::string script = directory + "/install.sh";
  if (::chmod(script.c_str(), kOwnerOnly) != 0) return engine::ErrnoStatus("chmod", script, errno);
  return Status::Ok();
}

Status FillBundle(const Plan& plan, const std::string& directory) {
  Secrets secrets;
  RETURN_IF_ERROR(MakeSecret(&secrets.cluster_secret));
  RETURN_IF_ERROR(MakeSecret(&secrets.password));
  RETURN_IF_ERROR(MakeSecret(&secrets.monitor_password));
  const Result<Credentials> authority = MakeAuthority();
  RETURN_IF_ERROR(authority.status());
  for (size_t i = 0; i < plan.hosts.size(); ++i) {
    RETURN_IF_ERROR(WriteNode(plan, i, secrets, *authority, directory + "/" + plan.hosts[i]));
  }
  return WritePrivateFiles(directory, {{"ca.crt", authority->certificate},
                                       {"ca.key", authority->key},
                                       {"password", secrets.password + "\n"}});
}

}  // namespace

Status WriteBundle(const Plan& plan, const std::string& directory) {
  RETURN_IF_ERROR(CreatePrivateDirectory(directory));
  Status filled = FillBundle(plan, directory);
  if (filled.ok() || engine::RemoveTree(directory).ok()) return filled;
  return {filled.code(), filled.message() + "; remove the incomplete directory " + directory};
}

}  // namespace metastore::init
