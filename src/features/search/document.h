// Document: the terms that one key has in the fields of an index. It is stored as the key's row in
// the index, so a write knows which postings to replace, and a query tests and sorts a candidate
// without reading the key.
//
//   document := due_ms:varint (terms:bytes) × fields      due_ms 0: nothing in the key expires
//   terms    := (term:bytes)*                             distinct; the first is the sort value
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/status.h"
#include "features/search/definition.h"

namespace metastore::search {

// Constants of the state machine. A key that exceeds one of them is not indexed.
inline constexpr size_t kMaxKeyBytes = 4096;
inline constexpr size_t kMaxTagBytes = 4096;
inline constexpr size_t kMaxDocumentValues = 1024;
// Of the text of all values, and also of their terms, each of which is stored with the key.
inline constexpr size_t kMaxDocumentBytes = 256 << 10;

// Cuts a length-prefixed part off a document's bytes.
inline std::string_view TakePart(std::string_view* bytes) {
  std::string_view part;
  CHECK_MSG(TakeBytes(bytes, &part), "a row of an index is damaged");
  return part;
}

class Document {
 public:
  explicit Document(std::string bytes) : bytes_(std::move(bytes)) {}

  const std::string& bytes() const { return bytes_; }
  // The earliest expiry time of the key or one of its fields. From then on the terms may be stale.
  std::optional<int64_t> due_ms() const;
  // These two return sequences for TakePart.
  std::string_view fields() const;
  std::string_view terms(size_t field) const;

 private:
  std::string bytes_;
};

// Takes the values of one field after the other. An error says why the key cannot be indexed.
class DocumentBuilder {
 public:
  DocumentBuilder(std::string_view key, std::optional<int64_t> due_ms);

  // Counts the text of a value before it is parsed. False: the document has too much.
  bool AdmitsText(size_t bytes) { return (text_bytes_ += bytes) <= kMaxDocumentBytes; }
  // Splits the text at the field's separator.
  Status AddTags(const Field& field, std::string_view text);
  Status AddNumber(double number);
  void EndField();
  Document Finish() { return Document(std::move(bytes_)); }

 private:
  Status AddTag(const Field& field, std::string_view tag);
  Status Add(std::string term);

  const size_t key_bytes_;
  size_t values_ = 0;
  size_t text_bytes_ = 0;
  size_t posting_bytes_ = 0;
  std::string bytes_;
  // Of the current field.
  std::string first_;
  std::vector<std::string> others_;
};

}  // namespace metastore::search
