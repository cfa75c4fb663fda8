#include "features/http_commands/wire.h"

#include <fmt/format.h>
#include <rapidjson/memorystream.h>
#include <rapidjson/reader.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <tuple>

#include "base/parse.h"
#include "base/text/encodings.h"
#include "base/text/json.h"
#include "base/text/text_file.h"

namespace metastore::http_commands {

namespace {

// The parser recurses for each level.
constexpr int kMaxDepth = 200;

// The code unit of the escape \uXXXX at the start of the text, or 0.
unsigned EscapedUnit(std::string_view text) {
  unsigned unit = 0;
  if (text.size() < 6 || !text.starts_with("\\u")) return 0;
  return std::from_chars(&text[2], &text[5] + 1, unit, 16).ptr == &text[5] + 1 ? unit : 0;
}

// The library goes by the digits and the exponent, so it refuses 0e999 and accepts 9e308.
bool IsRefusedNumber(std::string_view number) {
  rapidjson::MemoryStream stream(number.data(), number.size());
  rapidjson::BaseReaderHandler<> any;
  return rapidjson::Reader().Parse<rapidjson::kParseNumbersAsStringsFlag>(stream, any).Code() ==
         rapidjson::kParseErrorNumberTooBig;
}

// Overwrites what is valid JSON, but is refused or stored as invalid UTF-8: a string with half of a
// surrogate pair, and with `drops_values` refused numbers and all beyond kMaxDepth. Offsets do not
// change.
std::string Sanitized(std::string_view json, bool drops_values) {
  std::string text(json);
  bool is_in_string = false;
  bool has_half = false;
  size_t string_begin = 0;
  int64_t depth = 0;
  size_t deep_begin = 0;
  const auto make_null = [&text](size_t at, size_t size) {
    text.replace(at, size, fmt::format("{:{}}", "null", size));
  };
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"') {
      is_in_string = !is_in_string;
      if (is_in_string) string_begin = at;
      if (std::exchange(has_half, false)) make_null(string_begin, at + 1 - string_begin);
    } else if (text[at] == '\\') {
      const unsigned half = EscapedUnit(json.substr(at)) & 0xfc00;
      if (half == 0xd800 && (EscapedUnit(json.substr(at + 6)) & 0xfc00) == 0xdc00) {
        at += 6;
      } else if (half == 0xd800 || half == 0xdc00) {
        has_half = is_in_string;
      }
      ++at;
    } else if (is_in_string || !drops_values) {
      continue;
    } else if (text[at] == '[' || text[at] == '{') {
      if (++depth == kMaxDepth) deep_begin = at + 1;
    } else if (text[at] == ']' || text[at] == '}') {
      if (depth-- == kMaxDepth) std::fill(&text[deep_begin], &text[at], ' ');
    } else if (std::strchr("-0123456789", text[at])) {
      char* end = nullptr;
      std::ignore = std::strtod(&text[at], &end);
      const size_t size = std::max<size_t>(end - &text[at], 1);
      if (size >= 4 && IsRefusedNumber(json.substr(at, size))) make_null(at, size);
      at += size - 1;
    }
  }
  return text;
}

// The offset of the first byte that is zero or not UTF-8, or else the size.
size_t EndOfText(std::string_view bytes) {
  size_t at = 0;
  for (size_t size = 1; size != 0 && at < bytes.size(); at += size) {
    size = (bytes[at] & 0x80) != 0 ? Utf8CharacterBytes(bytes.substr(at)) : bytes[at] != 0;
  }
  return at;
}

Status Malformed(std::string_view problem, size_t offset) {
  return Status::InvalidArgument(
      fmt::format("ERR {}, at byte {}; nothing was run", problem, offset));
}

}  // namespace

// The parser stops as soon as a method returns false.
class CommandList::Reader : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, Reader> {
 public:
  Reader(CommandList* list, const rapidjson::MemoryStream* stream, bool is_list, bool is_pipeline)
      : list_(*list),
        stream_(*stream),
        command_depth_(is_list ? 2 : 1),
        is_pipeline_(is_pipeline) {}

  bool Default() {
    is_valid_ = false;
    if (is_pipeline_ && depth_ >= command_depth_ && depth_ < kMaxDepth) return true;
    return Fail(depth_ >= command_depth_ ? "an argument must be a string, a number or a boolean"
                : command_depth_ == 1    ? R"(the body must be an array such as ["GET", "key"])"
                                         : R"(the body must be an array such as [["GET", "key"]])");
  }
  bool Bool(bool value) { return Add(value ? "true" : "false"); }
  bool String(const char* text, rapidjson::SizeType size, bool /*copy*/) {
    return Add({text, size});
  }
  bool StartObject() { return Default() && ++depth_ > 0; }
  bool EndObject(rapidjson::SizeType /*size*/) { return --depth_ > 0; }
  bool StartArray() {
    if (depth_ >= command_depth_) return StartObject();
    if (++depth_ == command_depth_) begin_ = Offset() - 1;
    return true;
  }
  bool EndArray(rapidjson::SizeType size) {
    if (depth_ > command_depth_) return EndObject(size);
    if (size == 0 && !(depth_ == command_depth_ && is_pipeline_)) return Fail("an array is empty");
    if (size == 0) is_valid_ = false;
    if (depth_-- != command_depth_) return true;
    if (!is_valid_) {
      list_.ends_.resize(list_.size() == 0 ? 0 : list_.commands_.back().args_end);
      list_.bytes_.resize(list_.ends_.empty() ? 0 : list_.ends_.back());
      list_.ends_.push_back(static_cast<uint32_t>(list_.bytes_.size()));
    }
    list_.commands_.push_back({static_cast<uint32_t>(list_.ends_.size()), begin_, Offset(),
                               std::exchange(is_valid_, true)});
    return list_.size() <= kMaxCommands || Fail(fmt::format("over {} commands", kMaxCommands));
  }

  bool is_too_deep() const { return depth_ >= kMaxDepth; }

  std::string problem = "the body is not valid JSON";

 private:
  uint32_t Offset() const { return static_cast<uint32_t>(stream_.Tell()); }
  bool Fail(std::string text) {
    problem = std::move(text);
    return false;
  }
  bool Add(std::string_view argument) {
    if (depth_ != command_depth_) return Default();
    list_.ends_.push_back(static_cast<uint32_t>(list_.bytes_.append(argument).size()));
    return list_.ends_.size() <= kMaxArguments ||
           Fail(fmt::format("over {} arguments", kMaxArguments));
  }

  CommandList& list_;
  const rapidjson::MemoryStream& stream_;
  const int command_depth_;
  const bool is_pipeline_;
  bool is_valid_ = true;  // the command that is being read
  int depth_ = 0;
  uint32_t begin_ = 0;
};

Result<CommandList> CommandList::Parse(std::string_view json, bool is_list, bool is_pipeline) {
  if (const size_t end = EndOfText(json); end != json.size()) {
    return Malformed(
        "the body is not valid JSON, which must be UTF-8 (send binary values as base64 text)", end);
  }
  CommandList list;
  std::string sanitized;
  if (json.find("\\ud") != json.npos || json.find("\\uD") != json.npos) {
    sanitized = Sanitized(json, /*drops_values=*/false);
    if (!is_pipeline && sanitized != json) {
      return Malformed("a string has half of a surrogate pair, which UTF-8 cannot store",
                       std::ranges::mismatch(json, sanitized).in1 - json.begin());
    }
    json = sanitized;
  }
  rapidjson::MemoryStream stream(json.data(), json.size());
  if (json.starts_with(kByteOrderMark)) stream.src_ += kByteOrderMark.size();
  Reader handler(&list, &stream, is_list, is_pipeline);
  // A number keeps its digits, so that nothing is rounded.
  const rapidjson::ParseResult result =
      rapidjson::Reader().Parse<rapidjson::kParseNumbersAsStringsFlag>(stream, handler);
  if (!result.IsError()) return list;
  const bool is_too_big = result.Code() == rapidjson::kParseErrorNumberTooBig;
  if (is_pipeline && (is_too_big || handler.is_too_deep())) {
    if (const std::string dropped = Sanitized(json, /*drops_values=*/true); dropped != json) {
      return Parse(dropped, is_list, is_pipeline);
    }
  }
  if (is_too_big) handler.problem = "a number above 1e308 must be sent as a string";
  return Malformed(handler.problem, result.Offset());
}

void CommandList::AppendArgs(size_t command, std::vector<std::string_view>* args) const {
  const std::string_view bytes = bytes_;
  for (size_t i = command == 0 ? 0 : commands_[command - 1].args_end;
       i < commands_[command].args_end; ++i) {
    const size_t begin = i == 0 ? 0 : ends_[i - 1];
    args->push_back(bytes.substr(begin, ends_[i] - begin));
  }
}

std::string_view CommandList::TextOf(size_t command, std::string_view json) const {
  const Command& place = commands_[command];
  return json.substr(place.text_begin, place.text_end - place.text_begin);
}

namespace {

// An escape has up to six bytes, so a long text is checked as it grows.
bool AppendText(std::string_view text, bool base64, size_t max_bytes, std::string* json) {
  if (json->size() + text.size() > max_bytes) return false;
  *json += '"';
  if (base64) *json += EncodeBase64(std::exchange(text, {}));
  while (!text.empty() && json->size() <= max_bytes) {
    const size_t plain = std::ranges::find_if_not(text, IsPlainInJson) - text.begin();
    json->append(text.substr(0, plain));
    text.remove_prefix(plain);
    if (!text.empty()) *json += TakeJsonCharacter(&text, JsonStyle::kText);
  }
  *json += '"';
  return json->size() <= max_bytes;
}

enum class Appended : uint8_t { kWhole, kTooLarge, kNotUtf8 };

// A script decides how deeply its reply is nested, so this does not recurse.
Appended AppendReply(std::string_view reply, bool base64, size_t max_bytes, std::string* json) {
  std::vector<int64_t> left;  // the elements that each open array still lacks
  do {
    const char type = reply.front();
    const std::string_view line = reply.substr(1, reply.find("\r\n") - 1);
    reply.remove_prefix(line.size() + 3);
    int64_t size = 0;
    if (type == '$' || type == '*') ParseInt64(line, &size);
    if (size < 0) {
      *json += "null";
    } else if (type == '*' && size > 0) {
      *json += '[';
      left.push_back(size);
      continue;
    } else if (type == '*' || type == ':') {
      *json += type == '*' ? "[]" : line;
    } else if (type == '-') {
      *json += "{\"error\":";
      if (!AppendText(line, /*base64=*/false, max_bytes, json)) return Appended::kTooLarge;
      *json += '}';
    } else {
      const std::string_view text = type == '+' ? line : reply.substr(0, size);
      if (type != '+') reply.remove_prefix(size + 2);
      if (!base64 && !IsUtf8(text)) return Appended::kNotUtf8;
      // Upstash's JavaScript library decodes every string within an array.
      const bool is_plain = type == '+' && line == "OK" && left.empty();
      if (!AppendText(text, base64 && !is_plain, max_bytes, json)) return Appended::kTooLarge;
    }
    for (; !left.empty() && --left.back() == 0; left.pop_back()) *json += ']';
    if (!left.empty()) *json += ',';
  } while (!left.empty() && json->size() <= max_bytes);
  return left.empty() ? Appended::kWhole : Appended::kTooLarge;
}

}  // namespace

bool AppendResult(std::string_view reply, bool base64, size_t max_bytes, std::string* json) {
  const size_t begin = json->size();
  const bool is_error = reply.starts_with('-');
  if (!is_error) *json += R"({"result":)";
  Appended appended = AppendReply(reply, base64, max_bytes, json);
  if (appended == Appended::kNotUtf8) {
    // The command may have removed the value, so this is the only chance to get it.
    json->resize(begin);
    *json += R"({"error":"NOTUTF8 the command ran and any write of it was applied, but JSON )"
             R"(cannot carry its binary result; read result_base64, or send the header )"
             R"(Upstash-Encoding: base64","result_base64":)";
    appended = AppendReply(reply, /*base64=*/true, max_bytes, json);
  }
  if (!is_error) *json += '}';
  return appended == Appended::kWhole && json->size() <= max_bytes;
}

}  // namespace metastore::http_commands
