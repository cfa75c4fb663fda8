#include "tests/support/reply_parser.h"

#include <memory>
#include <utility>

#include "base/parse.h"

namespace metastore::resp {
namespace {

bool IsDecimal(std::string_view text) {
  if (!text.empty() && text[0] == '-') text.remove_prefix(1);
  if (text.empty()) return false;
  return text.find_first_not_of("0123456789") == text.npos;
}

class ValueReader {
 public:
  explicit ValueReader(std::string_view in) : in_(in) {}

  ParseResult Read(Value* root);
  size_t position() const { return at_; }
  const std::string& error() const { return error_; }

 private:
  // An aggregate whose children are still to come. `value` lies among its parent's children, which
  // do not grow meanwhile; an attribute has no place in the tree and goes with its frame.
  struct Frame {
    Value* value;
    int64_t left;
    std::unique_ptr<Value> attribute;
  };

  // Reads the line or string at at_ into *target. For an aggregate *children is how many values
  // follow as its own; *is_attribute says that it is only a remark on the next value.
  ParseResult ReadOne(Value* target, int64_t* children, bool* is_attribute);
  ParseResult ReadAggregate(char type, std::string_view count, Value* target, int64_t* children);
  ParseResult ReadString(char type, std::string_view count, Value* target);
  ParseResult Fail(std::string text) {
    error_ = std::move(text);
    return ParseResult::kError;
  }

  std::string_view in_;
  size_t at_ = 0;
  std::vector<Frame> frames_;
  std::string error_;
};

ParseResult ValueReader::Read(Value* root) {
  while (true) {
    Value* target = root;
    if (!frames_.empty()) target = &frames_.back().value->children.emplace_back();
    int64_t children = 0;
    bool is_attribute = false;
    ParseResult result = ReadOne(target, &children, &is_attribute);
    if (result != ParseResult::kValue) return result;
    if (children > 0 && frames_.size() >= kMaxValueDepth) return Fail("nested too deeply");
    if (is_attribute) {
      *target = Value();
      if (!frames_.empty()) frames_.back().value->children.pop_back();
      if (children == 0) continue;
      auto attribute = std::make_unique<Value>();
      Value* value = attribute.get();
      frames_.push_back({value, children, std::move(attribute)});
      continue;
    }
    if (children > 0) {
      frames_.push_back({target, children, nullptr});
      continue;
    }
    // A complete value may complete the aggregates that it ends. The end of an attribute completes
    // nothing: the value it speaks of comes next.
    bool attribute_ended = false;
    while (!attribute_ended && !frames_.empty() && --frames_.back().left == 0) {
      attribute_ended = frames_.back().attribute != nullptr;
      frames_.pop_back();
    }
    if (frames_.empty() && !attribute_ended) return ParseResult::kValue;
  }
}

ParseResult ValueReader::ReadOne(Value* target, int64_t* children, bool* is_attribute) {
  if (at_ == in_.size()) return ParseResult::kNeedMore;
  size_t end = in_.find("\r\n", at_);
  if (end == in_.npos) return ParseResult::kNeedMore;
  char type = in_[at_];
  std::string_view line = in_.substr(at_ + 1, end - at_ - 1);
  at_ = end + 2;
  switch (type) {
    case '+':
      target->type = Type::kSimpleString;
      break;
    case '-':
      target->type = Type::kError;
      break;
    case ':':
      target->type = Type::kInteger;
      if (!ParseInt64(line, &target->integer)) return Fail("bad integer");
      return ParseResult::kValue;
    case '_':
      if (!line.empty()) return Fail("bad null");
      target->type = Type::kNull;
      return ParseResult::kValue;
    case '#':
      if (line != "t" && line != "f") return Fail("bad boolean");
      target->type = Type::kBool;
      target->integer = line == "t";
      return ParseResult::kValue;
    case ',': {
      double unused;
      if (line != "nan" && line != "-nan" && !ParseDouble(line, &unused)) return Fail("bad double");
      target->type = Type::kDouble;
      break;
    }
    case '(':
      if (!IsDecimal(line)) return Fail("bad big number");
      target->type = Type::kBigNumber;
      break;
    case '$':
    case '!':
    case '=':
      return ReadString(type, line, target);
    case '|':
      *is_attribute = true;
      [[fallthrough]];
    case '*':
    case '%':
    case '~':
    case '>':
      return ReadAggregate(type, line, target, children);
    default:
      return Fail("unknown type byte");
  }
  target->text = line;
  return ParseResult::kValue;
}

ParseResult ValueReader::ReadString(char type, std::string_view count, Value* target) {
  int64_t size;
  if (!ParseInt64(count, &size) || size > kMaxValueBytes) return Fail("bad string length");
  if (size == -1 && type == '$') {
    target->type = Type::kNull;
    return ParseResult::kValue;
  }
  if (size < 0) return Fail("bad string length");
  size_t length = static_cast<size_t>(size);
  if (in_.size() - at_ < length + 2) return ParseResult::kNeedMore;
  std::string_view bytes = in_.substr(at_, length);
  if (in_.substr(at_ + length, 2) != "\r\n") return Fail("unterminated string");
  at_ += length + 2;
  if (type == '=' && (length < 4 || bytes[3] != ':')) return Fail("bad verbatim string");
  target->type = type == '$' ? Type::kBulk : type == '!' ? Type::kError : Type::kVerbatim;
  target->text = bytes;
  return ParseResult::kValue;
}

ParseResult ValueReader::ReadAggregate(char type, std::string_view count, Value* target,
                                       int64_t* children) {
  int64_t elements;
  if (!ParseInt64(count, &elements) || elements > kMaxValueBytes) return Fail("bad count");
  if (elements == -1 && type == '*') {
    target->type = Type::kNullArray;
    return ParseResult::kValue;
  }
  if (elements < 0) return Fail("bad count");
  bool pairs = type == '%' || type == '|';
  *children = pairs ? elements * 2 : elements;
  target->type = type == '*'   ? Type::kArray
                 : type == '~' ? Type::kSet
                 : type == '>' ? Type::kPush
                               : Type::kMap;
  return ParseResult::kValue;
}

}  // namespace

ParseResult ParseValue(std::string_view* in, Value* value, std::string* error) {
  ValueReader reader(*in);
  Value parsed;
  ParseResult result = reader.Read(&parsed);
  if (result == ParseResult::kError && error != nullptr) *error = reader.error();
  if (result != ParseResult::kValue) return result;
  in->remove_prefix(reader.position());
  *value = std::move(parsed);
  return ParseResult::kValue;
}

}  // namespace metastore::resp
