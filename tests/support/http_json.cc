#include "tests/support/http_json.h"

#include <fmt/format.h>
#include <rapidjson/document.h>

#include "base/check.h"
#include "base/text/encodings.h"

namespace metastore::testing_support {
namespace {

std::string TextOf(const rapidjson::Value& json) {
  CHECK(json.IsString());
  return {json.GetString(), json.GetStringLength()};
}

resp::Value ValueOf(const rapidjson::Value& json) {
  if (json.IsNull()) return resp::Value::Null();
  if (json.IsInt64()) return resp::Value::Integer(json.GetInt64());
  if (json.IsObject()) {
    CHECK(json.MemberCount() == (json.HasMember("result_base64") ? 2 : 1));
    const auto& [name, value] = *json.GetObject().begin();
    return TextOf(name) == "error" ? resp::Value::Error(TextOf(value)) : ValueOf(value);
  }
  if (!json.IsArray()) {
    const std::string text = TextOf(json);
    return text == "OK" ? resp::Value::SimpleString(text) : resp::Value::Bulk(DecodeBase64(text));
  }
  resp::Value array = resp::Value::Array({});
  for (const rapidjson::Value& element : json.GetArray())
    array.children.push_back(ValueOf(element));
  return array;
}

}  // namespace

std::string JsonOfCommand(const std::vector<std::string>& words) {
  std::string json;
  for (const std::string& word : words) {
    json += json.empty() ? "[\"" : ",\"";
    for (const char byte : word) {
      const bool is_plain = static_cast<unsigned char>(byte) >= ' ' && byte != '"' && byte != '\\';
      json += is_plain ? std::string(1, byte) : fmt::format("\\u{:04x}", static_cast<int>(byte));
    }
    json += '"';
  }
  return json + ']';
}

std::vector<resp::Value> ResultsOfJson(std::string_view json) {
  rapidjson::Document document;
  document.Parse<rapidjson::kParseValidateEncodingFlag>(json.data(), json.size());
  CHECK(!document.HasParseError());
  if (document.IsArray()) return ValueOf(document).children;
  return {ValueOf(document)};
}

resp::Value AsOverHttp(resp::Value value) {
  if (value.IsNull()) value.type = resp::Type::kNull;
  if (value.type == resp::Type::kSimpleString && value.text != "OK") value.type = resp::Type::kBulk;
  // An error is text, in which other bytes are escaped.
  if (value.IsError()) value.text = PrintableAscii(value.text);
  for (resp::Value& child : value.children) {
    // Within an array, OK is encoded like any other text.
    if (child.type == resp::Type::kSimpleString) child.type = resp::Type::kBulk;
    child = AsOverHttp(std::move(child));
  }
  return value;
}

}  // namespace metastore::testing_support
