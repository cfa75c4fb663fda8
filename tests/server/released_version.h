// The newest state-machine version that a release has written. NEW_DIGESTS=1 never replaces a
// recording of this version or an earlier one.
#pragma once

namespace metastore::server {

inline constexpr int kNewestReleased = 16;

}  // namespace metastore::server
