// The files of a running node that a scrub verifies. Any thread, one at a time.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/status.h"
#include "disk/damage.h"
#include "disk/direct_reader.h"
#include "engine/engine.h"

namespace metastore::scrub {

struct File {
  std::string path() const { return directory + "/" + name; }
  // False once a compaction, a snapshot or the log has deleted or renamed it.
  bool Exists() const;
  Status Verify(const engine::ReadRules& rules) const;

  engine::Damage::Part part;
  std::string directory;
  std::string name;
  uint64_t bytes = 0;
  uint32_t segment = 0;  // of a log file
};

// Adds the MANIFEST, and the tables and blob files that are complete. It flushes the engine.
// kCorruption: the state is too damaged to be listed.
Status ListStateFiles(engine::Engine* engine, const std::string& data_directory,
                      std::vector<File>* files);
// Adds IDENTITY and the log's files. Spare files count, because the log reuses their sectors.
Status ListLogFiles(const std::string& data_directory, std::vector<File>* files);

}  // namespace metastore::scrub
