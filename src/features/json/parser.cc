// RapidJSON checks the grammar and decodes escapes. Numbers, UTF-8, limits and error messages are
// handled here, because the library's releases differ in them and every replica must agree.
#include "features/json/parser.h"

// The library asks for this itself only under NDEBUG.
#define RAPIDJSON_FORCEINLINE __attribute__((always_inline))
#include <rapidjson/reader.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <span>
#include <vector>

#include "base/memory_budget.h"
#include "base/text/encodings.h"
#include "base/text/text_file.h"
#include "engine/core/released_versions.h"
#include "engine/core/view.h"
#include "features/json/number.h"
#include "features/json/text.h"

namespace metastore::json {
namespace {

constexpr uint64_t kEachByte = 0x0101010101010101;
constexpr uint64_t kHighBits = 0x80 * kEachByte;

// Whether the next eight bytes include a quote, a backslash or a control character.
bool HasSpecialByte(const char* at) {
  uint64_t word = 0;
  std::memcpy(&word, at, sizeof word);
  // A subtraction borrows only if some byte is below the subtrahend's.
  const uint64_t borrows = (word - ' ' * kEachByte) | ((word ^ '"' * kEachByte) - kEachByte) |
                           ((word ^ '\\' * kEachByte) - kEachByte);
  return (borrows & ~word & kHighBits) != 0;
}

// A text with at least eight NULs after it, for RapidJSON's in-place mode. It discards what the
// parser decodes, so each string reaches the handler as it was written. Most need no decoding.
class TokenStream {
 public:
  using Ch = char;

  explicit TokenStream(char* text) : begin_(text), next_(text) {}

  char Peek() const { return *next_; }
  char Take() { return *next_++; }
  size_t Tell() const { return static_cast<size_t>(next_ - begin_); }

  // The parser calls this at the start of a number, or after a string's opening quote. Skipping
  // ordinary bytes here spares it a loop iteration for each.
  [[gnu::always_inline]] char* PutBegin() {
    char* const begin = next_;
    if (begin == begin_ || begin[-1] != '"') return begin;
    while (!HasSpecialByte(next_)) next_ += sizeof(uint64_t);
    return begin;
  }
  static void Put(char /*decoded*/) {}
  size_t PutEnd(const char* begin) const { return static_cast<size_t>(next_ - begin); }

  [[gnu::always_inline]] friend void SkipWhitespace(TokenStream& stream) {
    for (char c = stream.Peek(); c <= ' ' && (c == ' ' || c == '\n' || c == '\t' || c == '\r');) {
      c = *++stream.next_;
    }
  }

 private:
  char* begin_;
  char* next_;
};

}  // namespace
}  // namespace metastore::json

// As for the library's own in-place stream. Its number parser relies on this.
template <>
struct rapidjson::StreamTraits<metastore::json::TokenStream> {
  enum { copyOptimization = 1 };
};

namespace metastore::json {
namespace {

constexpr std::string_view kWhiteSpace = " \t\r\n";
// Short tokens are copied with this fixed size, for which both buffers have spare bytes.
constexpr size_t kCopyBytes = 32;

bool IsAscii(std::string_view text) {
  uint64_t bits = 0;
  for (uint64_t word = 0; text.size() >= sizeof word; text.remove_prefix(sizeof word)) {
    std::memcpy(&word, text.data(), sizeof word);
    bits |= word;
  }
  for (const char c : text) bits |= static_cast<uint8_t>(c);
  return (bits & kHighBits) == 0;
}

bool IsPlain(std::string_view text) { return IsAscii(text) && text.find('\\') == text.npos; }

size_t SkipAny(std::string_view text, std::string_view skipped, size_t at) {
  return std::min(text.find_first_not_of(skipped, at), text.size());
}

// Of a quoted name.
uint32_t Fingerprint(std::string_view name) {
  const auto byte = [name](size_t at) -> uint32_t { return static_cast<uint8_t>(name[at]); };
  return byte(1) * 1331 + byte(name.size() / 2) * 121 + byte(name.size() - 2) * 11 +
         static_cast<uint32_t>(name.size());
}

// Of a string that the parser has accepted.
bool HasOnlyShortEscapes(std::string_view token) {
  for (size_t at = token.find('\\'); at < token.size(); ++at) {
    if (token[at] != '\\') continue;
    ++at;
    if (token[at] == 'u' || token[at] == '/') return false;
  }
  return true;
}

// Decodes a string that the parser has accepted.
std::string Decode(std::string_view token) {
  struct Handler : rapidjson::BaseReaderHandler<rapidjson::UTF8<>, Handler> {
    bool String(const char* /*content*/, size_t size, bool /*copy*/) {
      bytes = size;
      return true;
    }
    size_t bytes = 0;
  } handler;
  std::string buffer(token);
  rapidjson::InsituStringStream stream(buffer.data());
  CHECK(!rapidjson::Reader().Parse<rapidjson::kParseInsituFlag>(stream, handler).IsError());
  buffer.resize(1 + handler.bytes);
  buffer.erase(0, 1);
  return buffer;
}

// Receives the parser's events. Every value is written with a comma after it, which the end of its
// container replaces.
class Canonicalizer {
 public:
  Canonicalizer(std::string_view text, Work* work)
      : text_(text),
        work_(work),
        is_plain_(IsPlain(text)),
        out_(text.size() + 2 * kCopyBytes, '\0') {}

  bool Null() { return AcceptText("null", ','); }
  bool Bool(bool value) { return AcceptText(value ? "true" : "false", ','); }
  [[gnu::always_inline]] bool RawNumber(const char* token, size_t size, bool /*copy*/) {
    return IsPlainlyCanonical({token, size}) ? AcceptToken({token, size}, ',')
                                             : AcceptOtherNumber({token, size});
  }
  [[gnu::always_inline]] bool String(const char* inside, size_t size, bool /*copy*/) {
    return AcceptString({inside - 1, size + 2}, ',');
  }
  [[gnu::always_inline]] bool Key(const char* inside, size_t size, bool /*copy*/) {
    const size_t begin = size_;
    if (!AcceptString({inside - 1, size + 2}, ':')) return false;
    if (members_.empty()) members_.reserve(kFewMembers);
    const std::string_view name(&out_[begin], size_ - 1 - begin);
    members_.push_back(
        {static_cast<uint32_t>(begin), static_cast<uint32_t>(name.size()), Fingerprint(name)});
    return true;
  }
  bool StartObject() { return Open('{'); }
  bool StartArray() { return Open('['); }
  bool EndObject(size_t members) {
    const std::span<Member> own = std::span(members_).last(members);
    if (MayRepeatNames(own)) DropRepeatedNames(own);
    members_.resize(members_.size() - members);
    return Close('}');
  }
  bool EndArray(size_t /*elements*/) { return Close(']'); }

  // Numbers arrive as RawNumber, so the parser never calls these.
  static bool Int(int /*value*/) { return false; }
  static bool Uint(unsigned /*value*/) { return false; }
  static bool Int64(int64_t /*value*/) { return false; }
  static bool Uint64(uint64_t /*value*/) { return false; }
  static bool Double(double /*value*/) { return false; }

  Result<Text> Finish() {
    out_.resize(size_ - 1);
    if (out_.size() > kMaxDocumentBytes) return TooLarge();
    return Text{std::move(out_), max_depth_};
  }
  Status Failure() const;

 private:
  static constexpr size_t kFewMembers = 64;
  struct Member {
    uint32_t begin;
    uint32_t name_bytes;
    uint32_t print;
    uint32_t end = 0;  // set only by DropRepeatedNames
  };

  std::string_view NameOf(const Member& member) const {
    return {out_.data() + member.begin, member.name_bytes};
  }
  bool Refuse(Status status) {
    refusal_ = std::move(status);
    return false;
  }
  // The token must lie in the parser's buffer.
  [[gnu::always_inline]] bool AcceptToken(std::string_view token, char mark) {
    if (token.size() > kCopyBytes) return AcceptText(token, mark);
    std::memcpy(&out_[size_], token.data(), kCopyBytes);
    return Accept(token.size(), mark);
  }
  bool AcceptText(std::string_view text, char mark) {
    std::memcpy(&out_[size_], text.data(), text.size());
    return Accept(text.size(), mark);
  }
  // Completes a token of which so many bytes are written.
  [[gnu::always_inline]] bool Accept(size_t bytes, char mark) {
    const size_t end = size_ + bytes;
    size_ = end + 1;
    ++tokens_;
    out_[end] = mark;
    return true;
  }
  [[gnu::always_inline]] bool AcceptString(std::string_view token, char mark) {
    return is_plain_ ? AcceptToken(token, mark) : AcceptOtherString(token, mark);
  }
  bool AcceptOtherString(std::string_view token, char mark);
  bool AcceptOtherNumber(std::string_view token);
  bool Open(char bracket) {
    if (depth_ == kMaxDepth) return Refuse(TooDeep());
    open_[depth_++] = bracket;
    max_depth_ = std::max(max_depth_, depth_);
    return Accept(0, bracket);
  }
  bool Close(char bracket) {
    --depth_;
    if (out_[size_ - 1] == ',') --size_;
    out_[size_] = bracket;
    return Accept(1, ',');
  }
  bool MayRepeatNames(std::span<const Member> members) const;
  void GroupByName(std::span<Member> members) const;
  [[gnu::noinline]] void DropRepeatedNames(std::span<Member> members);
  size_t EndOfAcceptedTokens() const;

  const std::string_view text_;
  Work* const work_;
  const bool is_plain_;
  // Its first size_ bytes are written. Only a number's canonical form can be longer than its token,
  // so only numbers need to check for space.
  std::string out_;
  size_t size_ = 0;
  std::string number_;           // reused by AcceptOtherNumber
  std::vector<Member> members_;  // of the open objects
  std::array<char, kMaxDepth> open_{};
  size_t depth_ = 0;
  size_t max_depth_ = 0;
  size_t tokens_ = 0;  // accepted, without commas and colons
  Status refusal_;
};

bool Canonicalizer::AcceptOtherString(std::string_view token, char mark) {
  if (!IsAscii(token) && !IsUtf8(token)) return false;
  if (HasOnlyShortEscapes(token)) return AcceptToken(token, mark);
  work_->Charge(Work::kConversionSteps, token.size());
  const std::string content = Decode(token);
  // Some releases of the library accept a lone low surrogate.
  return (IsAscii(content) || IsUtf8(content)) && AcceptText(Quote(content), mark);
}

bool Canonicalizer::AcceptOtherNumber(std::string_view token) {
  work_->Charge(Work::kConversionSteps);
  number_.clear();
  if (!AppendNumber(token, work_, &number_)) return false;
  if (number_.size() > token.size()) {
    if (size_ > kMaxDocumentBytes) return Refuse(TooLarge());
    out_.append(number_.size() - token.size(), '\0');
    MemoryBudget::Require(text_.size() + out_.size());
  }
  return AcceptText(number_, ',');
}

// Compares only the names whose fingerprints collide.
bool Canonicalizer::MayRepeatNames(std::span<const Member> members) const {
  if (members.size() > kFewMembers) return true;
  uint64_t seen = 0;
  for (size_t i = 0; i < members.size(); ++i) {
    const Member& member = members[i];
    const uint64_t bit = uint64_t{1} << member.print % 64;
    const auto same = [&](const Member& other) {
      if (other.print != member.print) return false;
      work_->Charge(1);
      return NameOf(other) == NameOf(member);
    };
    if ((seen & bit) != 0 && std::ranges::any_of(members.first(i), same)) return true;
    seen |= bit;
  }
  return false;
}

// Puts equal names next to each other, in their order in the text. Sorting by hash spares most of
// the cache misses of comparing names. No result or charge depends on the hash function.
void Canonicalizer::GroupByName(std::span<Member> members) const {
  const auto name = [this](const Member& member) { return NameOf(member); };
  for (Member& member : members) {
    member.print = static_cast<uint32_t>(std::hash<std::string_view>()(name(member)));
  }
  std::ranges::sort(members, {},
                    [](const Member& one) { return uint64_t{one.print} << 32 | one.begin; });
  while (!members.empty()) {
    size_t count = 1;
    while (count < members.size() && members[count].print == members[0].print) ++count;
    const std::span<Member> colliding = members.first(count);
    if (!std::ranges::is_sorted(colliding, {}, name)) std::ranges::stable_sort(colliding, {}, name);
    members = members.subspan(count);
  }
}

void Canonicalizer::DropRepeatedNames(std::span<Member> members) {
  work_->Charge(members.size() * Work::kSortSteps);
  MemoryBudget::Require(2 * (text_.size() + members_.size() * sizeof(Member)));
  const size_t begin = members[0].begin;
  for (size_t i = 0; i < members.size(); ++i) {
    members[i].end = i + 1 < members.size() ? members[i + 1].begin : static_cast<uint32_t>(size_);
  }
  GroupByName(members);
  const auto same = [this](const Member& a, const Member& b) {
    return a.print == b.print && NameOf(a) == NameOf(b);
  };
  if (std::ranges::adjacent_find(members, same) == members.end()) return;

  // Each enclosing object may copy these bytes again.
  work_->Charge(members.size() * Work::kSortSteps, 2 * (size_ - begin));
  std::vector<std::pair<uint32_t, const Member*>> kept;  // first position, last member
  for (const Member& member : members) {
    if (kept.empty() || !same(*kept.back().second, member))
      kept.emplace_back(member.begin, nullptr);
    kept.back().second = &member;
  }
  std::ranges::sort(kept);
  std::string rewritten;
  for (const auto& [position, member] : kept) {
    rewritten.append(out_, member->begin, member->end - member->begin);
  }
  size_ = begin + rewritten.copy(&out_[begin], rewritten.size());
}

size_t Canonicalizer::EndOfAcceptedTokens() const {
  const auto skip_digits = [this](size_t at) { return SkipAny(text_, "0123456789", at); };
  const auto is_any = [this](size_t at, std::string_view any) {
    return at < text_.size() && any.find(text_[at]) != any.npos;
  };
  size_t at = 0;
  for (size_t i = 0; i < tokens_; ++i) {
    at = SkipAny(text_, " \t\r\n,:", at);
    if (text_[at] == '"') {
      at += ValueBytes(text_.substr(at));
    } else if (is_any(at, "[]{}ntf")) {
      at += text_[at] == 'f' ? 5 : is_any(at, "nt") ? 4 : 1;
    } else {
      if (text_[at] == '-') ++at;
      at = text_[at] == '0' ? at + 1 : skip_digits(at);
      if (is_any(at, ".")) at = skip_digits(at + 1);
      if (is_any(at, "eE")) at = skip_digits(at + 2);
    }
  }
  return at;
}

Status Canonicalizer::Failure() const {
  if (!refusal_.ok()) return refusal_;
  size_t at = SkipAny(text_, kWhiteSpace, EndOfAcceptedTokens());
  const auto error = [&at](std::string_view cause) {
    return Error("ERR invalid JSON at byte " + std::to_string(at) + ": " + std::string(cause));
  };
  if (work_->view() != nullptr && work_->view()->machine_version() >= engine::kJsonEncodingErrors) {
    const std::string_view rest = text_.substr(at);
    if (rest.starts_with(kByteOrderMark)) return error("remove the UTF-8 byte order mark");
    // The first character of a JSON text is ASCII, so in UTF-16 and UTF-32 it has a zero byte.
    if (text_.substr(0, 4).find('\0') != text_.npos)
      return error("expected UTF-8, not UTF-16 or binary data");
  }
  const char last = size_ == 0 ? '[' : out_[size_ - 1];
  if (depth_ == 0 && last == ',') return error("expected the end of the text");
  const bool in_object = depth_ > 0 && open_[depth_ - 1] == '{';
  if (last == ',' || last == ':') {
    if (at == text_.size() || text_[at] != last) {
      return error(last == ':' ? "expected ':'"
                   : in_object ? "expected ',' or '}'"
                               : "expected ',' or ']'");
    }
    at = SkipAny(text_, kWhiteSpace, at + 1);
  }
  const char next = at < text_.size() ? text_[at] : ' ';
  if (next == '"') {
    return error("the string is unterminated, or has a bad escape, control character or UTF-8");
  }
  if (in_object && last != ':') return error("expected a member name");
  if (next == '-' || (next >= '0' && next <= '9')) {
    return error("the number is malformed or out of range");
  }
  return error("expected a value");
}

}  // namespace

Result<Text> ParseText(std::string_view text, Work* work) {
  if (text.size() > kMaxInputBytes) return Limit("ERR the JSON text exceeds the limit of 128 MB");
  work->Charge(Work::kMatchSteps + text.size() / 2);
  // For two buffers and the list of members.
  MemoryBudget::Require(3 * text.size());
  std::string copy;
  copy.reserve(text.size() + kCopyBytes);
  copy.append(text).append(kCopyBytes, '\0');
  Canonicalizer canonicalizer(text, work);
  TokenStream stream(copy.data());
  // The parser recurses, which Canonicalizer::Open bounds. It takes a NUL for the end of the text.
  constexpr unsigned kFlags = rapidjson::kParseInsituFlag | rapidjson::kParseNumbersAsStringsFlag;
  if (rapidjson::Reader().Parse<kFlags>(stream, canonicalizer).IsError() ||
      stream.Tell() != text.size()) {
    return canonicalizer.Failure();
  }
  return canonicalizer.Finish();
}

Result<Text> ParseText(std::string_view text, const Rules& rules) {
  Work work(nullptr);
  work.set_rules(rules);
  return WithinLimits([&] { return ParseText(text, &work); });
}

}  // namespace metastore::json
