// Document: the terms that one key has in the fields of an index. It is stored as the key's row in
// the index, so a write knows which postings to replace, and a query tests and sorts a candidate
// without reading the key.
//
//   document := due_ms:varint (terms:bytes) × fields [flags:u8 [stamp]]   due_ms 0: no expiry
//   stamp    := hash:be64 sequence:be64                   in an index with TEXT or VECTOR fields
//   terms    := (term:bytes)*                             distinct; the first is the sort value
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/status.h"
#include "features/search/definition.h"
#include "types/core/keyspace.h"

namespace metastore::search {

// Constants of the state machine.
inline constexpr size_t kMaxKeyBytes = 4096;
// Of a document's terms, each of which is stored with the key.
inline constexpr size_t kMaxDocumentBytes = 256 << 10;
inline constexpr size_t kMaxStrictDocumentBytes = 4 << 20;  // with Definition::is_strict
// With Rules::indexes_in_part: what each term counts besides, and the text of all values.
inline constexpr size_t kPostingOverheadBytes = 48;
inline constexpr size_t kMaxTextBytes = 4 << 20;
// Of a document's TEXT values.
inline constexpr size_t kMaxWordBytes = 4 << 20;
// Without that rule. The text is then limited to kMaxDocumentBytes, and a tag to kMaxTagBytes.
inline constexpr size_t kMaxDocumentValues = 1024;

// Cuts a length-prefixed part off a document's bytes.
inline std::string_view TakePart(std::string_view* bytes) {
  std::string_view part;
  CHECK_MSG(TakeBytes(bytes, &part), "a row of an index is damaged");
  return part;
}

// The TEXT and VECTOR values of a document, by field. A vector is in the field's TYPE.
struct Content {
  FieldSet fields;  // the others are not read
  std::vector<std::vector<std::string>> values = {};
  bool keeps_long_terms = false;  // the document's first terms then sort by the whole value
};

class Document {
 public:
  enum Flag : uint8_t { kHasOmission = 1 << 0, kHasFieldExpiry = 1 << 1 };

  explicit Document(std::string bytes, std::string omission = {})
      : bytes_(std::move(bytes)), omission_(std::move(omission)) {}

  const std::string& bytes() const { return bytes_; }
  // The earliest expiry time of the key or one of its fields. From then on the terms may be stale.
  std::optional<int64_t> due_ms() const;
  // These two return sequences for TakePart.
  std::string_view fields() const;
  std::string_view terms(size_t field) const;
  bool Has(Flag flag, const Definition& definition) const;
  // These three need Definition::has_content. The hash is of the key and its Content. Whenever it
  // changes, the document gets a sequence number above all earlier ones.
  uint64_t hash() const { return ReadBig64(&bytes_[bytes_.size() - 2 * sizeof(uint64_t)]); }
  uint64_t sequence() const { return ReadBig64(&bytes_[bytes_.size() - sizeof(uint64_t)]); }
  void SetSequence(uint64_t sequence);
  // Says which value was left out, if any. Only a document that was just built knows it.
  const std::string& omission() const { return omission_; }

 private:
  std::string bytes_;
  std::string omission_;
};

// Takes the values of one field after the other. An error says why the key cannot be indexed, and
// is kLimit if Redis would index it.
class DocumentBuilder {
 public:
  // The definition must outlive it. `content` may be null.
  DocumentBuilder(const Definition& definition, std::string_view key, const types::Header& header,
                  Content* content);

  const Field& field() const { return definition_.fields[field_]; }
  bool keeps_content() const { return content_ != nullptr; }
  bool skips_field() const { return keeps_content() && !content_->fields[field_]; }
  size_t text_bytes() const { return text_bytes_; }
  size_t content_bytes() const { return content_bytes_; }
  size_t max_text_bytes() const;
  // Counts the text of a value before it is parsed. False: the document has too much.
  bool AdmitsText(size_t bytes);
  // A value as a hash holds it.
  Status AddString(std::string value);
  // A vector that has been checked. `source` is what it was read from, and `elements` is needed
  // only with keeps_content.
  Status AddVector(std::string_view source, std::string elements);
  Status AddNumber(double number);
  // Reports that something exceeds a limit. Returns OK if the document can do without it.
  Status Omit(Status reason);
  void EndField();
  // The fields that have not been ended stay empty.
  Document Finish();

 private:
  // Splits the text at the field's separator.
  Status AddTags(std::string_view text);
  Status AddTag(std::string_view tag);
  Status AddPoint(std::string_view text);
  void AddContent(std::string_view source, std::string&& value);
  Status Add(std::string term);
  bool keeps_long_terms() const { return keeps_content() && content_->keeps_long_terms; }

  const Definition& definition_;
  const bool in_part_;
  const size_t key_bytes_;
  Content* const content_;
  uint8_t flags_ = 0;
  uint64_t hash_ = 0;
  size_t content_bytes_ = 0;
  size_t word_bytes_ = 0;
  size_t values_ = 0;
  size_t text_bytes_ = 0;
  size_t posting_bytes_ = 0;
  std::string bytes_;
  std::string omission_;
  // Of the current field.
  size_t field_ = 0;
  std::string sorted_by_;  // only if it is not `first_`
  std::string first_;
  std::set<std::string> others_;
};

}  // namespace metastore::search
