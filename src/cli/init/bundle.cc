#include "cli/init/bundle.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <functional>
#include <map>
#include <sstream>
#include <vector>

#include "acl/user.h"
#include "base/os/process.h"
#include "base/parse.h"
#include "base/pem_file.h"
#include "base/text/encodings.h"
#include "base/text/text_file.h"
#include "cli/init/certificates.h"
#include "cli/init/node_files.h"
#include "cli/subcommands/server_flags.h"
#include "disk/file.h"
#include "disk/stream_files.h"
#include "machine/membership_change.h"

namespace metastore::init {
namespace {

constexpr size_t kSecretBytes = 32;
constexpr mode_t kOwnerOnly = 0700;

using Files = std::vector<std::pair<std::string, std::string>>;  // names and contents

Status CreatePrivateDirectory(const std::string& path) {
  if (::mkdir(path.c_str(), kOwnerOnly) == 0) return Status::Ok();
  if (errno != EEXIST) return engine::ErrnoStatus("create", path, errno);
  return {Code::kAlreadyExists,
          path + " exists and may hold a cluster's secrets; name a new directory with --output"};
}

Status WritePrivateFiles(const std::string& directory, const Files& files) {
  for (const auto& [name, text] : files) {
    const std::string path = fmt::format("{}/{}", directory, name);
    OutputFile file;
    RETURN_IF_ERROR(file.Open(path));
    RETURN_IF_ERROR(file.Write(text));
    RETURN_IF_ERROR(file.Commit());
    // After a command under sudo, the directory's owner must still be able to copy the file.
    struct stat owner = {};
    if (::geteuid() == 0 && ::stat(directory.c_str(), &owner) == 0 &&
        ::lchown(path.c_str(), owner.st_uid, owner.st_gid) != 0) {
      return engine::ErrnoStatus("chown", path, errno);
    }
  }
  return Status::Ok();
}

Status MakeScriptExecutable(const std::string& directory) {
  const std::string script = directory + "/install.sh";
  if (::chmod(script.c_str(), kOwnerOnly) != 0) return engine::ErrnoStatus("chmod", script, errno);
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
  return MakeScriptExecutable(directory);
}

// The options of one host, as `init` writes them: one per line, and without quotes.
using Lines = std::map<std::string, std::string>;

Result<std::map<std::string, Lines>> ReadHosts(const std::string& directory) {
  const Result<std::vector<std::string>> names = engine::ListDirectory(directory);
  RETURN_IF_ERROR(names.status());
  std::map<std::string, Lines> hosts;
  for (const std::string& name : *names) {
    const std::string path = fmt::format("{}/{}/metastore.conf", directory, name);
    if (::access(path.c_str(), F_OK) != 0) continue;
    const Result<std::string> text = ReadTextFile(path);
    RETURN_IF_ERROR(text.status());
    std::istringstream file(*text);
    for (std::string option, value; file >> option && std::getline(file, value);) {
      hosts[name][option] = value.substr(std::min<size_t>(1, value.size()));
    }
  }
  if (!hosts.empty()) return hosts;
  return Status::InvalidArgument(directory +
                                 " has no host's directory; give one that metaStore init wrote");
}

Result<Plan> PlanOf(Lines lines) {
  Plan plan;
  plan.config_dir = std::filesystem::path(lines["tls-cert-file"]).parent_path();
  plan.data_dir = lines["data-dir"];
  plan.backup_dir = lines["backup-dir"];
  bool is_valid =
      ParseUint64(lines["tls-port"], &plan.tls_port) && ParseUint64(lines["port"], &plan.http_port);
  for (const std::string& url : SplitAtAny(lines["cluster"], ",")) {
    uint16_t port = 0;
    is_valid &= replica::SplitUrl(url, &plan.hosts.emplace_back(), &port);
    plan.peer_port = port;
  }
  if (is_valid && Validate(plan).ok()) return plan;
  return Status::InvalidArgument(
      "a metastore.conf lacks the paths or ports that metaStore init wrote");
}

Status ReadText(const std::string& path, std::string* text) {
  Result<std::string> read = ReadTextFile(path);
  if (read.ok()) *text = std::move(*read);
  return read.status();
}

Status ReadPem(const std::string& path, std::string* text,
               pem::Content content = pem::Content::kCertificates) {
  const Result<std::string> read = pem::Read(path, content);
  if (!read.ok()) return Status::IoError("cannot load " + path + ": " + read.status().message());
  *text = *read;
  return Status::Ok();
}

Result<Credentials> ReadAuthority(const std::string& directory) {
  Credentials authority;
  RETURN_IF_ERROR(ReadPem(directory + "/ca.crt", &authority.certificate));
  RETURN_IF_ERROR(ReadPem(directory + "/ca.key", &authority.key, pem::Content::kKey));
  return authority;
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

Status WriteChanged(const std::string& directory, const Files& files, bool* changed) {
  for (const auto& [name, text] : files) {
    std::string old;
    if (ReadText(fmt::format("{}/{}", directory, name), &old).ok() && old == text) continue;
    RETURN_IF_ERROR(WritePrivateFiles(directory, {{name, text}}));
    if (changed != nullptr) *changed = true;
  }
  return Status::Ok();
}

// Passes each line of each host's configuration through `edit`, and writes `files` beside it. A
// host that lacks the option `added` first gets a line for it.
Status UpdateHosts(const std::string& directory, const std::string& added,
                   const std::function<std::string(const std::string&)>& edit, const Files& files,
                   bool* changed) {
  const Result<std::map<std::string, Lines>> hosts = ReadHosts(directory);
  RETURN_IF_ERROR(hosts.status());
  for (const auto& [host, options] : *hosts) {
    const std::string own = fmt::format("{}/{}", directory, host);
    std::string text;
    RETURN_IF_ERROR(ReadText(own + "/metastore.conf", &text));
    if (!added.empty() && !options.contains(added)) text += added + " \n";
    std::istringstream lines(text);
    text.clear();
    for (std::string line; std::getline(lines, line);) text += edit(line) + "\n";
    RETURN_IF_ERROR(WriteChanged(own, {{"metastore.conf", text}}, changed));
    RETURN_IF_ERROR(WriteChanged(own, files, changed));
  }
  return Status::Ok();
}

std::string WithPassword(const std::string& user_line, const std::string& password) {
  std::string line;
  for (const std::string& word : SplitAtAny(user_line, " ")) {
    const bool is_password = word.starts_with('#') || word.starts_with('>');
    line +=
        (line.empty() ? "" : " ") + (is_password ? "#" + commands::HashPassword(password) : word);
  }
  return line;
}

}  // namespace

Status WriteBundle(const Plan& plan, const std::string& directory) {
  RETURN_IF_ERROR(CreatePrivateDirectory(directory));
  Status filled = FillBundle(plan, directory);
  if (filled.ok() || engine::RemoveTree(directory).ok()) return filled;
  return {filled.code(), filled.message() + "; remove the incomplete directory " + directory};
}

Status MakeSecret(std::string* secret) {
  std::array<unsigned char, kSecretBytes> bytes = {};
  if (!os::FillRandom(bytes.data(), bytes.size())) {
    return engine::ErrnoStatus("read", "the system's random source", errno);
  }
  *secret = EncodeHex(bytes);
  return Status::Ok();
}

Status ExtendBundle(const std::string& directory, const Plan& added, bool is_shard) {
  Result<std::map<std::string, Lines>> hosts = ReadHosts(directory);
  RETURN_IF_ERROR(hosts.status());
  // In a directory that 0.8.0 has extended, only the last host of the first group lists all
  // members.
  auto& [model, lines] = *std::ranges::max_element(*hosts, {}, [](auto& host) {
    return host.second.contains("cluster-enabled") ? 0 : host.second["cluster"].size();
  });
  Result<Plan> plan = PlanOf(lines);
  RETURN_IF_ERROR(plan.status());
  if (is_shard) plan->hosts.clear();
  const size_t first = plan->hosts.size();
  plan->hosts.insert(plan->hosts.end(), added.hosts.begin(), added.hosts.end());
  plan->shared_names = added.shared_names;
  if (is_shard) plan->more_options = "cluster-enabled yes\n";
  if (is_shard || lines.contains("cluster-slots")) plan->more_options += "cluster-slots assigned\n";
  RETURN_IF_ERROR(Validate(*plan));
  for (const std::string& host : added.hosts) {
    if (hosts->contains(host)) return {Code::kAlreadyExists, directory + " already has " + host};
  }
  Secrets secrets = {lines["cluster-secret"], lines["requirepass"], ""};
  RETURN_IF_ERROR(
      cli::ReadPassword(directory + "/" + model + "/monitor-password", &secrets.monitor_password));
  const Result<Credentials> authority = ReadAuthority(directory);
  RETURN_IF_ERROR(authority.status());
  for (size_t i = first; i < plan->hosts.size(); ++i) {
    RETURN_IF_ERROR(WriteNode(*plan, i, secrets, *authority, directory + "/" + plan->hosts[i]));
  }
  if (is_shard) return Status::Ok();
  // A machine that replaces an earlier member must know the later ones.
  const std::string first_line = "cluster " + SplitAtAny(lines["cluster"], ",").front() + ",";
  const auto edit = [&](const std::string& line) {
    return (line + ",").starts_with(first_line) ? "cluster " + ClusterList(*plan) : line;
  };
  return UpdateHosts(directory, /*added=*/"", edit, {}, /*changed=*/nullptr);
}

// The certificate is replaced first and the directory renamed last, so that a run can be repeated.
Status RenameHost(const std::string& directory, const std::string& from, const std::string& to) {
  const Result<std::map<std::string, Lines>> hosts = ReadHosts(directory);
  RETURN_IF_ERROR(hosts.status());
  if (!hosts->contains(from)) return Status::InvalidArgument(directory + " has no host " + from);
  if (hosts->contains(to)) return {Code::kAlreadyExists, directory + " already has " + to};
  Result<Plan> plan = PlanOf(hosts->at(from));
  RETURN_IF_ERROR(plan.status());
  plan->hosts = {to};
  RETURN_IF_ERROR(Validate(*plan));
  const Result<Credentials> authority = ReadAuthority(directory);
  RETURN_IF_ERROR(authority.status());
  const std::string own = directory + "/" + from;
  std::string text;
  RETURN_IF_ERROR(ReadPem(own + "/node.crt", &text));
  const Result<std::string> renamed = Reissue(*authority, text, to);
  RETURN_IF_ERROR(renamed.status());
  RETURN_IF_ERROR(WritePrivateFiles(own, {{"node.crt", *renamed}}));
  const std::pair<std::string, std::string> changes[] = {
      {"//" + Address(from, plan->peer_port), "//" + Address(to, plan->peer_port)},
      {"'" + Address(from, plan->http_port), "'" + Address(to, plan->http_port)},
      {"\nbind " + from + "\n", "\n" + ListenOptions(to, plan->peer_port) + "\n"}};
  for (const auto& [host, lines] : *hosts) {
    for (const char* name : {"metastore.conf", "prometheus.yml"}) {
      RETURN_IF_ERROR(ReadText(fmt::format("{}/{}/{}", directory, host, name), &text));
      for (const auto& [old_text, new_text] : changes) {
        if (const size_t at = text.find(old_text); at != std::string::npos) {
          text.replace(at, old_text.size(), new_text);
        }
      }
      RETURN_IF_ERROR(WritePrivateFiles(fmt::format("{}/{}", directory, host), {{name, text}}));
    }
  }
  if (::rename(own.c_str(), (directory + "/" + to).c_str()) == 0) return Status::Ok();
  return engine::ErrnoStatus("rename", own, errno);
}

Result<std::vector<std::string>> RenewBundle(const std::string& directory) {
  const Result<std::map<std::string, Lines>> hosts = ReadHosts(directory);
  RETURN_IF_ERROR(hosts.status());
  const Result<Credentials> authority = ReadAuthority(directory);
  RETURN_IF_ERROR(authority.status());
  std::vector<std::string> names;
  for (const auto& [host, lines] : *hosts) {
    const std::string own = directory + "/" + names.emplace_back(host);
    const Result<Plan> plan = PlanOf(lines);
    RETURN_IF_ERROR(plan.status());
    std::string old;
    RETURN_IF_ERROR(ReadPem(own + "/node.crt", &old));
    const Result<std::string> renewed = Reissue(*authority, old);
    RETURN_IF_ERROR(renewed.status());
    // The script of an earlier release cannot install the certificates alone.
    RETURN_IF_ERROR(
        WritePrivateFiles(own, {{"node.crt", *renewed}, {"install.sh", InstallScript(*plan)}}));
    RETURN_IF_ERROR(MakeScriptExecutable(own));
  }
  return names;
}

Status UpdateBundle(const std::string& directory, const std::string& option,
                    const std::string& value, bool* changed) {
  const auto edit = [&](const std::string& line) {
    return line.starts_with(option + " ") ? option + " " + value : line;
  };
  return UpdateHosts(directory, option, edit, {}, changed);
}

Status UpdatePassword(const std::string& directory, const std::string& user,
                      const std::string& password, bool* changed) {
  const bool is_default = user == commands::kDefaultUser;
  const auto edit = [&](const std::string& line) {
    if (is_default && line.starts_with("requirepass ")) return "requirepass " + password;
    return line.starts_with("user " + user + " ") ? WithPassword(line, password) : line;
  };
  Files files;
  if (is_default) files.emplace_back("password", password + "\n");
  if (user == "monitor") files.emplace_back("monitor-password", password + "\n");
  RETURN_IF_ERROR(UpdateHosts(directory, /*added=*/"", edit, files, changed));
  return is_default ? WriteChanged(directory, files, changed) : Status::Ok();
}

}  // namespace metastore::init
