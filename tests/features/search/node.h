// The fixture of the search tests.
#pragma once

#include "tests/support/machine_node.h"

namespace metastore::search {

using machine_node::Command;
using machine_node::DoomedScript;
using machine_node::FromEnvironment;
using machine_node::Lines;
using machine_node::Node;
using machine_node::Show;
using machine_node::Split;

}  // namespace metastore::search
