// The section INFO diagnosis, which `metaStore doctor` reads from every member. Any thread.
#pragma once

#include <string>
#include <vector>

namespace metastore::server {

class Server;

// Each line is "name:value". Figures that are unknown have no line.
std::vector<std::string> DiagnosisLines(Server& server);

}  // namespace metastore::server
