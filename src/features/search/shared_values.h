// The cluster-wide options of search. The defaults are constants of the state machine.
#pragma once

#include <cstdint>

namespace metastore::search {

struct SharedValues {
  int64_t default_dialect = 1;
};

}  // namespace metastore::search
