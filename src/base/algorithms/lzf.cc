#include "base/algorithms/lzf.h"

#include <climits>

// Debian keeps the header in a folder, and upstream's lacks the linkage.
extern "C" {
#if __has_include(<liblzf/lzf.h>)
#include <liblzf/lzf.h>
#else
#include <lzf.h>
#endif
}

namespace metastore {

bool DecompressLzf(std::string_view in, size_t size, std::string* out) {
  out->clear();
  // liblzf needs at least one input byte, and reports an error as a size of 0.
  if (in.empty() || size == 0) return in.empty() && size == 0;
  if (size / kMaxLzfRatio > in.size() || size > UINT_MAX || in.size() > UINT_MAX) return false;
  out->resize(size);
  return lzf_decompress(in.data(), static_cast<unsigned>(in.size()), out->data(),
                        static_cast<unsigned>(size)) == size;
}

}  // namespace metastore
