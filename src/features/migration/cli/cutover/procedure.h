// `metaStore migrate`: moves a running Redis or Valkey into a cluster. Each run reads how far the
// work has come from the two sides, and continues there.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "features/migration/cli/cutover/deployment.h"

namespace metastore::migration {

struct CutoverOptions {
  SourceOptions source;
  client::Endpoint target;
  bool flush = false;
  bool no_compare = false;
  bool no_cutover = false;
  bool skip_unreachable = false;
  bool skip_unsupported = false;
  bool use_masterauth = false;
  bool standby = false;
  bool accept_loss = false;
  bool allow_loss = false;
  bool overwrite_source = false;
  std::string temp_dir;
  std::chrono::milliseconds max_pause{10'000};
  // Receives one line at the start of each step.
  std::function<void(const std::string&)> print;
  // Asked once, before the source is fenced.
  std::function<bool()> confirm;
};

enum class CutoverOutcome : uint8_t { kImporting, kCutOver };

Result<CutoverOutcome> RunCutover(const CutoverOptions& options);

// Makes the source writable again, with the target's writes, or ends the target's import of it.
Status RollBack(const CutoverOptions& options);

}  // namespace metastore::migration
