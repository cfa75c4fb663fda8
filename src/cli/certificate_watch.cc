#include "cli/certificate_watch.h"

#include <sys/stat.h>

#include <utility>

#include "base/log.h"
#include "base/os/files.h"

namespace metastore {
namespace {

// A refusal can pass by itself, as when a certificate is not valid yet.
constexpr uint64_t kChecksPerAttempt = 10;

std::string Fingerprint(const server::Settings& settings) {
  std::string text;
  for (const std::string* path : {&settings.tls_cert_file, &settings.tls_key_file,
                                  &settings.tls_ca_cert_file, &settings.tls_ca_cert_dir}) {
    struct stat file = {};
    // A pipe can be read only once.
    if (::stat(path->c_str(), &file) == 0 && S_ISFIFO(file.st_mode)) return "";
    text +=
        fmt::format("{} {} {} {};", file.st_dev, file.st_ino, file.st_size, os::ChangedNs(file));
  }
  return text;
}

}  // namespace

CertificateWatch::CertificateWatch(const server::Settings& settings)
    : loaded_(Fingerprint(settings)), seen_(loaded_) {}

void CertificateWatch::Check(const server::Settings& settings,
                             const std::function<Status()>& load) {
  const std::string now = Fingerprint(settings);
  // The files must rest for one check, because a part of a chain or of a CA bundle would load too.
  if (std::exchange(seen_, now) != now) {
    unchanged_checks_ = 0;
    error_.clear();
    return;
  }
  if (now == loaded_) has_refused_ = false;
  if (now == loaded_ || now.empty() || unchanged_checks_++ % kChecksPerAttempt != 0) return;
  const Status status = load();
  has_refused_ = !status.ok();
  if (status.ok()) {
    loaded_ = now;
    log::info("reloaded the TLS files, which have changed");
  } else if (std::exchange(error_, status.message()) != status.message()) {
    log::error("the TLS files have changed, but the old ones stay in use: {}", error_);
  }
}

}  // namespace metastore
