// CertificateWatch: loads the TLS files again when they have changed. It polls, because a kubelet
// replaces a directory link above the files, and network file systems send no notifications.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>

#include "base/status.h"
#include "config/settings.h"

namespace metastore {

class CertificateWatch {
 public:
  // To be called before the files are first read.
  explicit CertificateWatch(const server::Settings& settings);

  // Once a second. `load` reads the files, and keeps the old ones if it fails.
  void Check(const server::Settings& settings, const std::function<Status()>& load);
  // Whether a restart would load files that this run has refused. Any thread.
  bool has_refused() const { return has_refused_; }

 private:
  std::string loaded_;  // fingerprints of the files
  std::string seen_;
  uint64_t unchanged_checks_ = 0;
  std::string error_;  // the last that was logged
  std::atomic<bool> has_refused_ = false;
};

}  // namespace metastore
