#include "features/migration/cli/compare/documents.h"

#include <fmt/format.h>
#include <rapidjson/reader.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdlib>
#include <vector>

#include "engine/core/table_hash.h"
#include "features/json/number.h"

namespace metastore::migration {
namespace {

// A scalar, or the start of a container.
struct Token {
  enum Type : uint8_t { kWord, kString, kNumber, kNumberInArray };

  uint64_t place;  // a hash of the names and indexes that lead to it
  Type type;
  std::string_view text;
};

class TokenList : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, TokenList> {
 public:
  // Sorts the tokens by place. They point into *text, which is overwritten.
  bool Read(std::string* text) {
    constexpr unsigned kFlags = rapidjson::kParseInsituFlag | rapidjson::kParseIterativeFlag |
                                rapidjson::kParseNumbersAsStringsFlag;
    rapidjson::InsituStringStream stream(text->data());
    if (rapidjson::Reader().Parse<kFlags>(stream, *this).IsError()) return false;
    std::ranges::stable_sort(tokens_, {}, &Token::place);
    return true;
  }
  const std::vector<Token>& tokens() const { return tokens_; }

  bool Null() { return Add(Token::kWord, "null"); }
  bool Bool(bool value) { return Add(Token::kWord, value ? "true" : "false"); }
  bool String(const char* at, size_t size, bool /*copy*/) {
    return Add(Token::kString, {at, size});
  }
  bool RawNumber(const char* at, size_t size, bool /*copy*/) {
    return Add(open_.back().is_array ? Token::kNumberInArray : Token::kNumber, {at, size});
  }
  bool Key(const char* at, size_t size, bool /*copy*/) {
    open_.back().name.assign(at, size);
    return true;
  }
  bool StartObject() { return Open("{"); }
  bool StartArray() { return Open("["); }
  bool EndObject(size_t /*members*/) { return Close(); }
  bool EndArray(size_t /*elements*/) { return Close(); }

 private:
  struct Container {
    uint64_t place = 0;
    bool is_array = false;
    uint64_t elements = 0;
    std::string name = {};  // of the current child
  };

  bool Add(Token::Type type, std::string_view text) {
    Container& parent = open_.back();
    if (parent.is_array) parent.name = std::to_string(parent.elements++);
    tokens_.push_back({engine::TableHash(parent.name, parent.place + 1), type, text});
    return true;
  }
  bool Open(std::string_view bracket) {
    Add(Token::kWord, bracket);
    open_.push_back({tokens_.back().place, bracket == "["});
    return true;
  }
  bool Close() {
    open_.pop_back();
    return true;
  }

  std::vector<Token> tokens_;
  std::vector<Container> open_ = std::vector<Container>(1);
};

double NearestDouble(std::string_view number) {
  return std::strtod(std::string(number).c_str(), nullptr);
}

bool IsIntegerToken(std::string_view number) { return number.find_first_of(".eE") == number.npos; }

// Without the sign, the point, the exponent, and zeros at either end.
std::string SignificantDigits(std::string_view number) {
  std::string digits(number.substr(0, number.find_first_of("eE")));
  std::erase(digits, '.');
  digits.erase(digits.find_last_not_of('0') + 1);
  return digits.erase(0, digits.find_first_not_of("-0"));
}

// Whether `exact` is a value of a short format, and `printed` has the fewest digits that name it.
bool IsShortFormOf(double printed, double exact) {
  return std::ranges::any_of(std::array{"FP32", "FP16", "BF16"}, [&](const char* name) {
    const json::FloatFormat& format = *json::FindFloatFormat(name);
    if (json::RoundToFormat(printed, format) != exact) return false;
    for (int decimals = 0;; ++decimals) {
      const double shortened = NearestDouble(fmt::format("{:.{}e}", exact, decimals));
      if (json::RoundToFormat(shortened, format) == exact) return shortened == printed;
    }
  });
}

bool AreSameNumber(std::string_view a, std::string_view b, bool is_in_array) {
  const double x = NearestDouble(a), y = NearestDouble(b);
  if (!std::isfinite(x) || !std::isfinite(y)) return false;
  if (IsIntegerToken(a) || IsIntegerToken(b)) {
    if (x != y) return false;
    if (SignificantDigits(a) == SignificantDigits(b)) return true;
    // Valkey prints a whole double with up to 17 digits, which can be more than the shortest.
    return IsIntegerToken(a) != IsIntegerToken(b) && std::fabs(x) < 1e17 &&
           fmt::format("{:.0f}", x) == (IsIntegerToken(a) ? a : b);
  }
  return std::nextafter(x, y) == y || (is_in_array && (IsShortFormOf(x, y) || IsShortFormOf(y, x)));
}

bool AreSameToken(const Token& a, const Token& b) {
  if (a.place != b.place || a.type != b.type) return false;
  return a.text == b.text || (a.type >= Token::kNumber &&
                              AreSameNumber(a.text, b.text, a.type == Token::kNumberInArray));
}

}  // namespace

bool AreSameDocument(std::string a, std::string b) {
  TokenList left, right;
  return left.Read(&a) && right.Read(&b) &&
         std::ranges::equal(left.tokens(), right.tokens(), AreSameToken);
}

}  // namespace metastore::migration
