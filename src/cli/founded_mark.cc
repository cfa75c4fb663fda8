#include "cli/founded_mark.h"

#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <utility>

#include "base/log.h"
#include "cli/founding.h"
#include "config/loader.h"
#include "config/options.h"
#include "disk/file.h"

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

// A mark that cannot be read may exist.
bool FoundedMark::Exists() const {
  return !path_.empty() && (::access(path_.c_str(), F_OK) == 0 || errno == EIO);
}

void FoundedMark::Record(const raft::Membership& members) {
  if (path_.empty() || (needs_peers_ && members.peers.size() < 2)) return;
  if (std::exchange(is_recorded_, true) || Exists()) return;
  const Status written = engine::WriteFileAtomically(path_, "");
  if (written.ok()) return;
  log::warn("{}; create {}, or this node may found a new cluster after the loss of its disk",
            written.message(), path_);
}

}  // namespace metastore
