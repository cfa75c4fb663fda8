// The rows of one index. They are stored in counted trees, so the size of a range and the row at an
// offset cost O(log n), whatever was deleted earlier.
//
//   documents  key                  → document (document.h)
//   postings   term key             → empty      one tree for each field
//   notes      'd' due_ms:be64 key  → ['f']      it has an expiry time; 'f': a field has one
//              'f' key              → reason     the key is not indexed, or only in part
//              'm' field:u8 key     → empty      the document has several terms in the field
//              'o' key              → empty      a strict index lacks the key because of a limit
//   sequence   sequence:be64        → hash:be64 key    with TEXT or VECTOR fields (document.h)
//
// In an 'f' or 'o' row, a key that is too long is cut off and followed by its hash.
#pragma once

#include <xxhash.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "engine/core/txn.h"
#include "features/search/catalog.h"
#include "features/search/document.h"
#include "types/tree/tree.h"

namespace metastore::search {

// The ranks [first, end) of a tree.
struct RankRange {
  uint64_t size() const { return end - first; }

  uint64_t first = 0;
  uint64_t end = 0;
};

inline std::string SequenceKey(uint64_t sequence) {
  std::string key;
  PutBig64(&key, sequence);
  return key;
}

struct SequenceRow {
  // It borrows from the cursor.
  static SequenceRow At(const types::TreeCursor& row) {
    const std::string_view value = row.value();
    return {ReadBig64(row.key().data()), ReadBig64(value.data()), value.substr(sizeof(hash))};
  }

  uint64_t sequence;
  uint64_t hash;
  std::string_view key;
};

// Where keys are compared in bulk, 96 bits of their hash stand for them.
struct KeyDigest {
  static KeyDigest Of(std::string_view key) {
    const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
    return {hash.high64, static_cast<uint32_t>(hash.low64)};
  }

  uint64_t high;
  uint32_t low;
};

struct Failure {
  std::string key;
  std::string reason;
};

// The View and the Index must outlive it.
class IndexTrees {
 public:
  IndexTrees(const engine::View& view, const Index& index) : view_(view), index_(index) {}

  const Definition& definition() const { return index_.definition; }
  types::Tree documents() const { return Open(index_.documents_id()); }
  types::Tree postings(size_t field) const { return Open(index_.postings_id(field)); }
  types::Tree sequence() const { return Open(index_.sequence_id()); }
  std::optional<Document> Find(std::string_view key) const;

  // Whether no document has several terms in the field, so that its postings count documents.
  bool IsSingleValued(size_t field) const;
  // The ranks, for KeyWithSeveralAt, of the documents that have several.
  RankRange WithSeveral(size_t field) const;
  std::string KeyWithSeveralAt(uint64_t rank) const;

  // The documents whose expiry time is not after `now_ms`. The key at a rank below their number is
  // DueKeyAt, in the order of those times.
  uint64_t CountDue(int64_t now_ms) const;
  std::string DueKeyAt(uint64_t rank) const;
  // Calls visit(key, is_gone) for the first `count` of them until it returns false, except for
  // those that View::Expired spares. Unless `is_gone`, the key may have lost only some fields.
  bool ForEachDue(uint64_t count, const std::function<bool(std::string_view, bool)>& visit) const;

  uint64_t CountFailures() const;
  std::optional<Failure> FirstFailure() const;
  bool IsOversized(std::string_view key) const;
  // The error for queries if a limit keeps a document, or a part of one, out of the index.
  Status CheckWhole() const;

  // For the offline check. Returns how many rows the key must have, or none if one is missing.
  std::optional<uint64_t> CountRowsOf(std::string_view key, Result<Document> content) const;

 private:
  types::Tree Open(uint64_t id) const { return {view_, id, types::TreeKind::kElements}; }
  types::Tree notes() const { return Open(index_.notes_id()); }

  const engine::View& view_;
  const Index& index_;
};

// Whether a result of Extractor::Extract lacks something because of a limit.
bool ExceedsLimit(const Definition& definition, const Result<Document>& content);
Status NotWhole(const Index& index, std::string_view key, std::string_view reason);

// Gives the index new, empty trees.
void CreateTrees(engine::Txn& txn, Index* index);
// Queues the trees with the ids [first_id, end_id) for reclaiming.
void BuryTrees(engine::Txn& txn, uint64_t first_id, uint64_t end_id);

// Makes the key's rows agree with `content`, a result of Extractor::Extract. It writes only the
// rows that differ.
void UpdateRows(engine::Txn& txn, const Index& index, std::string_view key,
                Result<Document> content);

}  // namespace metastore::search
