// Checks the order of a member's change stream, and that it ends with the state of database 0.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tests/cluster/clients.h"

namespace metastore::cluster_test {

// No client may write meanwhile. IDs must be consecutive, revisions must
// grow, and the last entry of each key must agree with REVISION and GET. Returns the first
// violation, or nothing.
inline std::string CheckChangeOrder(Client* client, const std::string& stream) {
  using Fields = std::map<std::string, std::string>;
  std::map<std::string, Fields> latest;
  int64_t sequence = 0, revision = 0;
  for (std::string from = "-";;) {
    const Reply page = client->Run({"XRANGE", stream, from, "+", "COUNT", "1000"});
    if (page.failed()) return page.ToString();
    if (page.elements.empty()) break;
    for (const Reply& entry : page.elements) {
      const std::string& id = entry.elements[0].text;
      const auto& words = entry.elements[1].elements;
      Fields fields;
      for (size_t i = 0; i < words.size(); i += 2) fields[words[i].text] = words[i + 1].text;
      const int64_t next = std::stoll(id.substr(id.find('-') + 1));
      if (sequence != 0 && next != sequence + 1) return id + " follows a gap";
      if (std::stoll(fields["revision"]) <= revision) return id + " repeats a revision";
      sequence = next;
      revision = std::stoll(fields["revision"]);
      latest[fields["key"]] = fields;
      from.assign(1, '(').append(id);
    }
  }
  for (auto& [key, fields] : latest) {
    if (fields.contains("expires_at_ms")) continue;
    const int64_t expected = fields["event"] == "set" ? std::stoll(fields["revision"]) : 0;
    if (client->Run({"REVISION", key}).integer != expected ||
        (fields.contains("value") && client->Run({"GET", key}).text != fields["value"])) {
      return key + " differs from its last entry";
    }
  }
  return latest.empty() ? "the change stream is empty" : "";
}

}  // namespace metastore::cluster_test
