// A JSON key that is open for writing. Seek selects a value, and one edit then changes it. Unless
// Save is called, destruction takes all edits back, so a command may fail at any point.
//
// Texts are canonical, and must not point into the document. The caller checks their depth with
// RequireDepth. Everything may throw LimitReached.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/core/save_point.h"
#include "features/json/edit_log.h"
#include "features/json/location.h"
#include "features/json/row_writer.h"
#include "features/json/value.h"
#include "types/core/collection.h"

namespace metastore::json {

class WritableDocument {
 public:
  WritableDocument(engine::Txn& txn, int db, std::string_view key, Work* work);

  bool exists() const { return header_.count > 0; }
  bool holds_other_type() const { return key_.found() != nullptr && !exists(); }
  // The document must exist.
  Value root() const;

  // False if there is no such value.
  bool Seek(const Location& location);
  // The selected value, until the next edit.
  const Value& value() const { return *value_; }
  // Refuses to nest so many levels of containers in the selected value's place.
  void RequireDepth(size_t levels) const;

  // Creates the document, or replaces all of it as the only edit.
  void Reset(std::string_view text);

  void Replace(std::string_view text);
  // Not for the root.
  void Remove();
  // The name is escaped, and the object does not have it yet.
  void AddMember(std::string_view name, std::string_view text);
  // `elements` are separated by commas.
  void InsertElements(uint64_t index, std::string_view elements);
  // Removes an element and returns its text.
  std::string TakeElement(uint64_t index);
  // Keeps the elements [first, end).
  void TrimElements(uint64_t first, uint64_t end);
  void AppendToString(std::string_view escaped);

  // By default the key keeps its expiry time.
  void set_deadline_ms(std::optional<int64_t> deadline_ms) { deadline_ms_ = deadline_ms; }
  // One of these comes last.
  void Save();
  void DeleteKey();

 private:
  // What a range of a split array's elements holds.
  struct Elements {
    int64_t text_bytes = 0;  // with a comma each
    std::vector<std::string> split_prefixes;
  };

  bool Enter(const Location::Step& step);
  RowWriter Rows();
  bool IsRow() const { return !holders_.empty() && (value_->split() || entry_.empty()); }
  std::string_view InlineText() const { return holders_.empty() ? packed_ : row_; }

  void Splice(std::string_view part, std::string_view text);
  void RemoveEntry(std::string_view entry);
  void StoreRow(std::string_view text);
  void Grow(int64_t bytes);
  void UpdateHead(const std::string& prefix, Head head, int64_t more_bytes);
  void AddElements(uint64_t first, uint64_t end, Elements* elements) const;

  types::WritableKey key_;
  Work* const work_;
  std::optional<int64_t> deadline_ms_;
  types::CollectionHeader header_;
  std::optional<EditLog> log_;  // while a standby needs it
  std::string_view packed_;     // in the record or in edited_
  std::string edited_;
  Kind root_kind_ = Kind::kNull;  // if spread
  std::optional<Storage> storage_;
  // Set before the first row is written. A packed document changes only in memory until Save.
  std::optional<engine::SavePoint> save_point_;

  // The selection.
  std::optional<Value> value_;
  size_t depth_ = 0;
  std::vector<std::string> holders_;  // the prefixes of the split containers around it
  // The row of the innermost holder that contains it.
  std::optional<std::string> row_name_;
  uint64_t row_position_ = 0;  // a member's order or an element's rank
  std::string row_;            // its text, if it is inline
  std::string_view entry_;     // Children::entry, if the parent is inline
};

}  // namespace metastore::json
