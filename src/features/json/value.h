// Reading JSON values, whether they are inline text or split into rows (rows.h). Everything here
// charges a Work, and so may throw LimitReached.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "features/json/limits.h"
#include "features/json/rows.h"
#include "features/json/text.h"
#include "types/tree/tree.h"

namespace metastore::json {

// The rows of a spread document.
struct Storage {
  types::Tree tree;
  uint64_t text_bytes;
};

using TextSink = std::function<void(std::string_view chunk)>;

// Borrows its text or Storage. It is invalid after a write to its document.
class Value {
 public:
  Value(std::string_view text, Work* work) : work_(work), text_(text), kind_(KindOf(text)) {}
  Value(Kind kind, std::string prefix, const Storage* storage, Work* work)
      : work_(work), storage_(storage), prefix_(std::move(prefix)), kind_(kind) {}

  Kind kind() const { return kind_; }
  Work* work() const { return work_; }
  bool split() const { return storage_ != nullptr; }
  // Unless it is split. Nulls, booleans and numbers never are.
  std::string_view text() const { return text_; }
  // If it is split.
  const std::string& prefix() const { return prefix_; }

  // The number of elements or members, or the bytes of a string's content.
  uint64_t Size() const;
  uint64_t TextBytes() const;
  void AppendText(std::string* out) const;
  std::string Text() const;
  // Passes the text in chunks of about 64 KB.
  void WriteText(const TextSink& sink) const;

  // Each of these is for values of that kind.
  bool Boolean() const { return text_[0] == 't'; }
  double Number() const;
  std::string String() const;

 private:
  friend class Children;

  // At the head row.
  types::TreeCursor Open() const;
  void Write(std::string* out, const TextSink* sink) const;

  Work* work_;
  const Storage* storage_ = nullptr;
  std::string_view text_;
  std::string prefix_;
  Kind kind_;
};

// A cursor over the elements or members of a container, which must outlive it. It starts before
// the first. Names are escaped (text.h).
class Children {
 public:
  explicit Children(const Value& container) : container_(container) {}

  // Each move returns false if there is no such child. Members come in insertion order.
  bool Next();
  // In an array. A negative index counts from the end (Rules::clamps_indexes).
  bool MoveTo(int64_t index);
  // In an object. Next must not follow.
  bool Find(std::string_view name);

  // What these return is valid until the next move.
  Value value() const;
  std::string_view name() const { return name_; }
  uint64_t index() const { return passed_ - 1; }

  // In an inline container: the child's text with its name.
  std::string_view entry() const;
  // In a split array, and in a split object.
  uint64_t rank() const { return cursor_->rank(); }
  uint64_t order() const { return order_; }

 private:
  struct Member {
    uint64_t order;
    // Offsets in buffer_.
    uint32_t name, slot, end;
  };

  bool NextInline();
  bool NextMember();
  void LoadMembers();
  void OpenRows();
  bool MoveToRow(uint64_t index);

  const Value& container_;
  uint64_t passed_ = 0;  // children, including the current one
  std::string_view name_;
  std::string_view slot_;

  // The rest is for split containers.
  std::optional<types::TreeCursor> cursor_;
  uint64_t first_rank_ = 0;
  uint64_t size_ = 0;
  uint64_t order_ = 0;
  std::string buffer_;
  std::vector<Member> members_;
};

// The order of members does not matter. An integer differs from every double.
bool Equal(const Value& a, const Value& b);

}  // namespace metastore::json
