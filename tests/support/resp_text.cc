#include "tests/support/resp_text.h"

#include <vector>

#include "base/check.h"
#include "base/format.h"

namespace metastore::resp {
namespace {

std::string_view TypeName(Type type) {
  switch (type) {
    case Type::kSimpleString:
      return "simple string";
    case Type::kError:
      return "error";
    case Type::kInteger:
      return "integer";
    case Type::kBulk:
      return "bulk string";
    case Type::kNull:
      return "null";
    case Type::kNullArray:
      return "null array";
    case Type::kArray:
      return "array";
    case Type::kMap:
      return "map";
    case Type::kSet:
      return "set";
    case Type::kPush:
      return "push";
    case Type::kDouble:
      return "double";
    case Type::kBool:
      return "boolean";
    case Type::kBigNumber:
      return "big number";
    case Type::kVerbatim:
      return "verbatim string";
  }
  CheckFailed(__FILE__, __LINE__, "no such type");
}

void Append(const Value& value, const std::string& indent, std::string* out);

// Elements are numbered "1) "; what follows the first line of each is indented by that much.
void AppendChildren(const Value& value, const std::string& indent, std::string* out) {
  bool map = value.type == Type::kMap;
  char mark = map ? '#' : value.type == Type::kSet ? '~' : ')';
  size_t step = map ? 2 : 1;
  size_t count = value.children.size() / step;
  size_t width = FormatInt64(static_cast<int64_t>(count)).size();
  std::string deeper = indent + std::string(width + 2, ' ');
  for (size_t i = 0; i < count; ++i) {
    if (i > 0) *out += '\n' + indent;
    std::string number = FormatInt64(static_cast<int64_t>(i + 1));
    out->append(width - number.size(), ' ');
    *out += number + mark + ' ';
    Append(value.children[i * step], deeper, out);
    if (!map) continue;
    out->append(" => ");
    Append(value.children[i * step + 1], deeper, out);
  }
}

void Append(const Value& value, const std::string& indent, std::string* out) {
  switch (value.type) {
    case Type::kSimpleString:
    case Type::kBigNumber:
      out->append(value.text);
      break;
    case Type::kError:
      out->append("(error) " + value.text);
      break;
    case Type::kInteger:
      out->append("(integer) " + FormatInt64(value.integer));
      break;
    case Type::kBulk:
      AppendQuoted(value.text, out);
      break;
    case Type::kNull:
      out->append("(nil)");
      break;
    case Type::kNullArray:
      out->append("(nil array)");
      break;
    case Type::kDouble:
      out->append("(double) " + value.text);
      break;
    case Type::kBool:
      out->append(value.integer != 0 ? "(true)" : "(false)");
      break;
    case Type::kVerbatim:
      out->append("(verbatim) ");
      AppendQuoted(value.text, out);
      break;
    case Type::kArray:
    case Type::kMap:
    case Type::kSet:
    case Type::kPush:
      if (value.type == Type::kPush) out->append("(push) ");
      if (value.children.empty()) {
        out->append("(empty ").append(TypeName(value.type)).append(")");
      } else {
        AppendChildren(value, value.type == Type::kPush ? indent + "       " : indent, out);
      }
      break;
  }
}

}  // namespace

void WriteCommand(std::string* out, std::span<const std::string_view> args) {
  out->append("*").append(std::to_string(args.size())).append("\r\n");
  for (const std::string_view arg : args) {
    out->append("$").append(std::to_string(arg.size())).append("\r\n").append(arg).append("\r\n");
  }
}

void WriteCommand(std::string* out, std::span<const std::string> args) {
  WriteCommand(out, std::vector<std::string_view>(args.begin(), args.end()));
}

std::string ToString(const Value& value) {
  std::string out;
  Append(value, "", &out);
  return out;
}

}  // namespace metastore::resp
