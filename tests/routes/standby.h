// StandbyFeed: has a node record the stream for a standby, as it does while one is connected.
#pragma once

#include <optional>
#include <string>

#include "tests/routes/node.h"

namespace metastore::routes {

class StandbyFeed {
 public:
  // The standby has a random version, with or without modules.
  StandbyFeed(Node* node, Random& random);

  // The commands since the last call. Nothing if the standby now needs a new snapshot.
  std::optional<std::string> Take();

 private:
  Node& node_;
};

}  // namespace metastore::routes
