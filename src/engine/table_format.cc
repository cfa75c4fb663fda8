#include "engine/table_format.h"

#include <rocksdb/version.h>

#include <cstdint>
#include <utility>

#include "engine/read_watch.h"

namespace metastore::engine {
namespace {

constinit thread_local bool is_flush = false;

class Listener final : public rocksdb::EventListener {
 public:
  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& info) override {
    is_flush = info.reason == rocksdb::TableFileCreationReason::kFlush;
  }
};

class TableFormat final : public rocksdb::TableFactory {
 public:
  TableFormat(const rocksdb::BlockBasedTableOptions& options, bool flushes_whole)
      : options_(options), flushes_whole_(flushes_whole) {
    rocksdb::BlockBasedTableOptions partitioned = options;
    partitioned.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
    partitioned.partition_filters = true;
    partitioned_.reset(rocksdb::NewBlockBasedTableFactory(partitioned));
  }

  const char* Name() const override { return kBlockBasedTableName(); }
  const Customizable* Inner() const override { return partitioned_.get(); }
  bool IsDeleteRangeSupported() const override { return true; }
#if ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 908
  std::unique_ptr<TableFactory> Clone() const override {
    return std::make_unique<TableFormat>(options_, flushes_whole_);
  }
#endif

  rocksdb::TableBuilder* NewTableBuilder(const rocksdb::TableBuilderOptions& options,
                                         rocksdb::WritableFileWriter* file) const override {
    const bool is_whole = is_flush && flushes_whole_;
    return (is_whole ? whole_ : partitioned_)->NewTableBuilder(options, file);
  }

  using TableFactory::NewTableReader;
  rocksdb::Status NewTableReader(const rocksdb::ReadOptions& read,
                                 const rocksdb::TableReaderOptions& options,
                                 std::unique_ptr<rocksdb::RandomAccessFileReader>&& file,
                                 uint64_t bytes, std::unique_ptr<rocksdb::TableReader>* table,
                                 bool prefetches) const override {
    // Opening reads many partitions at once, which a watch cannot check. RocksDB does check them.
    rocksdb::Status* const error = ReadWatch::error();
    const ReadWatch unwatched(nullptr);
    rocksdb::Status status =
        partitioned_->NewTableReader(read, options, std::move(file), bytes, table, prefetches);
    if (error != nullptr && !status.ok()) *error = status;
    return status;
  }

 private:
  const rocksdb::BlockBasedTableOptions options_;
  const bool flushes_whole_;
  const std::unique_ptr<TableFactory> whole_{rocksdb::NewBlockBasedTableFactory(options_)};
  std::unique_ptr<TableFactory> partitioned_;
};

}  // namespace

std::shared_ptr<rocksdb::TableFactory> NewTableFormat(
    const rocksdb::BlockBasedTableOptions& options, bool flushes_whole) {
  return std::make_shared<TableFormat>(options, flushes_whole);
}

std::shared_ptr<rocksdb::EventListener> NewTableFormatListener() {
  return std::make_shared<Listener>();
}

}  // namespace metastore::engine
