// The file system below RocksDB, which honours ReadAttempt (engine/reads/disk_wait.h).
//
// An attempt reads with RWF_NOWAIT, so that data in the kernel's page cache costs no hand-off to
// another thread. Where the file system rejects that flag or blocks despite it, attempts are
// refused. On a thread that has no DiskWait, an attempt also has the kernel start each read that it
// refuses, so the reads of a batch of keys overlap.
#pragma once

#include <rocksdb/env.h>

#include <cstdint>

namespace metastore::engine {

// Lives as long as the process.
rocksdb::Env* TableFilesEnv();

}  // namespace metastore::engine
