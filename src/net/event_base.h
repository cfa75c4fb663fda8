// Creates the event base of a loop that other threads wake through an edge-triggered eventfd.
#pragma once

#include <event2/event.h>

namespace metastore::net {

// Null on failure. The environment must not select a backend that ignores EV_ET, because the loop
// would spin.
inline event_base* NewEventBase() {
  event_config* config = event_config_new();
  if (config == nullptr) return nullptr;
  event_config_require_features(config, EV_FEATURE_ET);
  event_config_set_flag(config, EVENT_BASE_FLAG_IGNORE_ENV);
  event_base* base = event_base_new_with_config(config);
  event_config_free(config);
  return base;
}

}  // namespace metastore::net
