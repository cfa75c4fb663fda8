// Only this folder may use what is special to an operating system (tests/base/layers_test.cc).
// Each function has a body for Linux and one for POSIX. `make PORTABLE=1` builds the POSIX bodies
// on Linux, where they can be tested. Code for macOS alone has never been run, so it must stay
// small.
#pragma once

#if defined(__linux__) && !defined(METASTORE_PORTABLE)
#define METASTORE_LINUX 1
#else
#define METASTORE_LINUX 0
#endif

namespace metastore::os {

inline constexpr bool kIsLinux = METASTORE_LINUX;
// Such a node may compute other results than a Linux node, so the two must not share a cluster.
#ifdef __APPLE__
inline constexpr bool kIsExperimental = true;
#else
inline constexpr bool kIsExperimental = false;
#endif

}  // namespace metastore::os
