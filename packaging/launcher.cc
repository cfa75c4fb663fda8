// The tarball's bin/metaStore. It runs the server, lib/metaStore, with the tarball's own dynamic
// loader, because an executable can name its loader only by an absolute path. It is linked
// statically, and the server inherits its process ID and its environment.
#include <sys/auxv.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace {

// Writes the directory above that of this file to `top`, with symbolic links resolved.
bool FindTop(char* top) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr)
  const char* const started_as = reinterpret_cast<const char*>(getauxval(AT_EXECFN));
  // A root may lack /proc.
  if (realpath("/proc/self/exe", top) == nullptr && realpath(started_as, top) == nullptr) {
    return false;
  }
  for (int level = 0; level < 2; ++level) {
    if (char* const slash = std::strrchr(top, '/')) *slash = '\0';
  }
  return true;
}

}  // namespace

int main(int argc, char** argv) {
  char top[PATH_MAX];
  if (argc < 1 || !FindTop(top)) {
    std::fputs("metaStore: cannot find the directory of this program; mount /proc\n", stderr);
    return EXIT_FAILURE;
  }
  char* loader = nullptr;
  auto** const arguments = static_cast<char**>(std::calloc(argc + 4, sizeof(char*)));
  if (arguments == nullptr || asprintf(&loader, "%s/lib/%s", top, LOADER) < 0 ||
      asprintf(&arguments[3], "%s/lib/metaStore", top) < 0) {
    std::abort();
  }
  arguments[0] = argv[0];
  // The server stands in for Redis when it is started under that name.
  char keep_name[] = "--argv0";
  arguments[1] = keep_name;
  arguments[2] = argv[0];
  for (int i = 1; i < argc; ++i) arguments[i + 3] = argv[i];
  execv(loader, arguments);
  std::fprintf(stderr,
               "metaStore: cannot run %s: %s; keep bin/ and lib/ of the tarball together, and link "
               "to bin/metaStore instead of copying it\n",
               loader, std::strerror(errno));
  return EXIT_FAILURE;
}
