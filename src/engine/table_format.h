// TableFormat: makes and opens the table files of one column family. Any thread.
//
// A table's filter and index are partitioned into blocks of the usual size, so that a lookup reads
// only a few blocks even if nothing is cached. A table says itself whether it is partitioned.
#pragma once

#include <rocksdb/listener.h>
#include <rocksdb/table.h>

#include <memory>

namespace metastore::engine {

// With `flushes_whole`, the tables of flushes are not partitioned. Such a table is pinned in the
// block cache while it is in level 0, and a whole filter answers in half the time.
std::shared_ptr<rocksdb::TableFactory> NewTableFormat(
    const rocksdb::BlockBasedTableOptions& options, bool flushes_whole);
// The database needs it for `flushes_whole`.
std::shared_ptr<rocksdb::EventListener> NewTableFormatListener();

}  // namespace metastore::engine
