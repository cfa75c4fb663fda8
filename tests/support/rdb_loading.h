// Converts between RDB files and a state, by the same path as an import and an export.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "commands/chunk_loading.h"
#include "rdb/chunk.h"
#include "rdb/file_writer.h"
#include "tests/support/check_value.h"

namespace metastore::test {

// Leaves out libraries and unsupported keys. The source returns `read_bytes` at a time.
inline Result<std::vector<std::string>> ChunksOf(std::string_view file,
                                                 size_t piece_bytes = rdb::kPieceBytes,
                                                 size_t read_bytes = SIZE_MAX) {
  struct Visitor : rdb::FileVisitor {
    Status OnPiece(const rdb::KeyHeader& key, const rdb::Piece& piece) override {
      return builder.AddPiece(key, piece);
    }
    Status OnLibrary(std::string_view) override { return Status::Ok(); }
    Status OnUnsupported(const rdb::KeyHeader&, std::string_view) override { return Status::Ok(); }

    std::vector<std::string> chunks;
    rdb::ChunkBuilder builder{[this](std::string chunk) {
      chunks.push_back(std::move(chunk));
      return Status::Ok();
    }};
  } visitor;
  const auto read = [&](char* buffer, size_t size) {
    const size_t copied = file.copy(buffer, std::min(size, read_bytes));
    file.remove_prefix(copied);
    return copied;
  };
  rdb::Input in(read, file.size());
  RETURN_IF_ERROR(rdb::ReadFile(in, visitor, piece_bytes));
  RETURN_IF_ERROR(visitor.builder.Flush());
  return std::move(visitor.chunks);
}

inline Status LoadChunks(engine::Txn& txn, const std::vector<std::string>& chunks) {
  commands::WriteContext ctx(txn, 0);
  types::BeginLoad(txn, "test");
  for (size_t i = 0; i < chunks.size(); ++i) {
    RETURN_IF_ERROR(LoadChunk(ctx, "test", i, chunks[i], commands::Existing::kReplace).status());
  }
  return Status::Ok();
}

// Also CHECKs every value.
inline std::string FileOf(const engine::View& view) {
  for (int db = 0; db < engine::kDatabases; ++db) {
    types::Scan(view, db, 0, UINT64_MAX, [&](std::string_view key, const types::Header&) {
      CHECK_OK(CheckValue(view, db, key));
    });
  }
  std::string file;
  CHECK_OK(rdb::WriteFile(view, {.version = 14}, [&file](std::string_view bytes) {
    file.append(bytes);
    return Status::Ok();
  }));
  return file;
}

}  // namespace metastore::test
