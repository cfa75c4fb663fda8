// JSON documents as keys: what the commands, indexes, import and export use to read and store them.
// A `payload` is that of a record of type kJsonType (types::Record::payload).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "engine/core/txn.h"
#include "features/json/matches.h"
#include "features/json/parser.h"
#include "features/json/value.h"
#include "types/core/keyspace.h"

namespace metastore::json {

inline constexpr types::Type kJsonType{8};
inline constexpr std::string_view kJsonTypeName = "ReJSON-RL";

// Borrows its arguments.
class Document {
 public:
  Document(const engine::View& view, std::string_view payload, Work* work);
  Document(const Document&) = delete;
  Document& operator=(const Document&) = delete;

  const Value& root() const { return root_; }

 private:
  Value Load(const engine::View& view, std::string_view payload, Work* work);

  std::optional<Storage> storage_;
  const Value root_;
};

// None of the following throws LimitReached.

// The size of the canonical text, in O(1).
uint64_t DocumentBytes(std::string_view payload);
void WriteDocument(const engine::View& view, std::string_view payload, const TextSink& sink);
std::string DocumentText(const engine::View& view, std::string_view payload);

// Replaces the key, whatever it holds, and sends no keyspace event. `db` may be types::kStagingDb.
// A document has at most kMaxDocumentBytes so that one call, and one log entry, always suffices.
// Nothing is written after an error. `work` is the command's, if it has one.
Status StoreDocument(engine::Txn& txn, int db, std::string_view key, const Text& text,
                     std::optional<int64_t> deadline_ms = std::nullopt, Work* work = nullptr);

}  // namespace metastore::json
