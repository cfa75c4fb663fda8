#include "cli/founded_mark.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <sstream>
#include <utility>

#include "base/log.h"
#include "base/text/text_file.h"
#include "cli/founding.h"
#include "config/loader.h"
#include "config/options.h"
#include "disk/file.h"
#include "disk/storage.h"

namespace metastore {

FoundedMark::FoundedMark(const server::Config& config) {
  const auto settings = config.settings();
  const auto cluster = config.loaded().given.find(server::FindOption("cluster"));
  needs_peers_ = !SaysOwnUrl(*settings);
  std::error_code error;
  if (needs_peers_) {
    path_ = (std::filesystem::absolute(settings->data_dir, error) / "")
                .lexically_normal()
                .parent_path();
  } else if (cluster != config.loaded().given.end() && cluster->second) {
    path_ = config.file();
  }
  // Several nodes may share one configuration file.
  if (!path_.empty()) path_ += fmt::format(".founded-{}", settings->id);
}

bool FoundedMark::Read(std::map<raft::NodeId, std::string>* members) const {
  if (path_.empty()) return false;
  // After an error that may pass, it may exist.
  if (::access(path_.c_str(), F_OK) != 0) return engine::storage::MayPass(std::strerror(errno));
  const Result<std::string> text = ReadDecoded(path_);
  std::istringstream file(text.ok() ? *text : "");
  std::string url;
  for (raft::NodeId id = 0; file >> id >> url;) members->try_emplace(id, url);
  return true;
}

void FoundedMark::Record(const raft::Membership& members) {
  std::string text;
  for (const raft::Peer& peer : members.peers) text += fmt::format("{} {}\n", peer.id, peer.url);
  if (path_.empty() || members.peers.size() < (needs_peers_ ? 2 : 1)) return;
  if (std::exchange(recorded_, text) == text) return;
  const Result<std::string> stored = engine::ReadSmallFile(path_, text.size());
  if (stored.ok() && *stored == text) return;
  const Status written = engine::WriteFileAtomically(path_, text);
  if (written.ok()) return;
  log::warn("{}; create {}, or this node may found a new cluster after the loss of its disk",
            written.message(), path_);
}

}  // namespace metastore
