// Settings for tests of the I/O loops, with sizes that do not depend on the machine.
#pragma once

#include <string>

#include "acl/user.h"
#include "config/config.h"
#include "config/option_values.h"
#include "tests/support/fake_replica.h"

namespace metastore::test {

inline server::Settings LoopSettings() {
  server::Settings settings = server::Defaults();
  settings.relative_sizes.erase("maxmemory-clients");
  settings.client_memory_bytes = 1 << 30;
  settings.output_memory_bytes = 128 << 20;
  settings.max_inflight_bytes = 64 << 20;
  settings.script_steps = 100'000'000;
  settings.script_memory_bytes = 256 << 20;
  settings.slow_us = settings.large_request_bytes = settings.large_reply_bytes = -1;
  settings.client_output_buffer_limit = {};
  return settings;
}

inline server::Config* UseSettings(server::Config* config, const server::Settings& settings) {
  config->Change([&settings](server::Settings* written) { *written = settings; });
  return config;
}

inline void SetDefaultPassword(FakeReplica* replica, const std::string& password) {
  commands::User user = commands::User::Default();
  user.AddPassword(commands::HashPassword(password));
  replica->StoreUser(user);
}

}  // namespace metastore::test
