// The tarball's lib/libportable.so, which the server loads before every other library. It keeps the
// tarball's glibc and OpenSSL from loading the host's modules, which are built for other versions
// of them, and it hides that the kernel takes the dynamic loader for the running program.
#include <dlfcn.h>
#include <nss.h>
#include <openssl/crypto.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace {

// Debian's OpenSSL looks for the system's CAs only in /usr/lib/ssl.
constexpr const char* kCaBundles[] = {
    "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Alpine, Arch
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // RHEL, Fedora, Amazon Linux
    "/etc/pki/tls/certs/ca-bundle.crt",                   // their older releases
    "/etc/ssl/ca-bundle.pem",                             // SUSE
    "/etc/ssl/cert.pem",
};

char launcher[PATH_MAX];

// These services are part of libc.so.6 itself. Naming them overrides nsswitch.conf and nscd.
void UseBuiltInNameServices() {
  __nss_configure_lookup("hosts", "files dns");
  constexpr const char* kOthers[] = {"passwd", "group", "services", "protocols"};
  for (const char* database : kOthers) __nss_configure_lookup(database, "files");
}

void ConfigureOpenSsl() {
  // The host's openssl.cnf can name providers, engines and options that only its OpenSSL has.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
  for (const char* bundle : kCaBundles) {
    if (access(bundle, R_OK) != 0) continue;
    setenv("SSL_CERT_FILE", bundle, /*replace=*/0);
    return;
  }
}

[[gnu::constructor]] void Prepare() {
  // The loader has found this library at its absolute path, TOP/lib/libportable.so.
  Dl_info own = {};
  if (dladdr(launcher, &own) == 0) std::abort();
  const int top_size = static_cast<int>(std::strlen(own.dli_fname)) -
                       static_cast<int>(std::strlen("/lib/libportable.so"));
  std::snprintf(launcher, sizeof launcher, "%.*s/bin/metaStore", top_size, own.dli_fname);
  prctl(PR_SET_NAME, "metaStore");
  UseBuiltInNameServices();
  ConfigureOpenSsl();
}

// The server runs itself by this path, to restart for a repair and to restore a backup.
const char* Redirect(const char* path) {
  return std::strcmp(path, "/proc/self/exe") == 0 ? launcher : path;
}

}  // namespace

// The server calls this in a signal handler.
extern "C" int execv(const char* path, char* const argv[]) noexcept {
  return execve(Redirect(path), argv, environ);
}

extern "C" int posix_spawn(pid_t* pid, const char* path, const posix_spawn_file_actions_t* actions,
                           const posix_spawnattr_t* attributes, char* const argv[],
                           char* const environment[]) {
  const auto spawn = reinterpret_cast<decltype(&posix_spawn)>(dlsym(RTLD_NEXT, "posix_spawn"));
  return spawn(pid, Redirect(path), actions, attributes, argv, environment);
}
