#include "base/algorithms/crc64.h"

#include <isa-l/crc64.h>

namespace metastore {

uint64_t ExtendCrc64(uint64_t crc, std::string_view bytes) {
  // ISA-L inverts the state on entry and on exit; the RDB checksum does neither.
  return ~crc64_jones_refl(~crc, reinterpret_cast<const unsigned char*>(bytes.data()),
                           bytes.size());
}

}  // namespace metastore
