// RapidJSON checks the grammar and decodes escapes. Numbers, UTF-8, limits and error messages are
// handled here, because the library's releases differ in them and every replica must agree.
#include "json/parser.h"

#include <rapidjson/reader.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <vector>

#include "base/memory_budget.h"
#include "base/text/encodings.h"
#include "json/number.h"
#include "json/text.h"

namespace metastore::json {
namespace {

constexpr std::string_view kWhiteSpace = " \t\r\n";
// White space and escapes make a text longer than its canonical form.
constexpr size_t kMaxInputBytes = 4 * kMaxDocumentBytes;

bool IsAscii(std::string_view text) {
  uint64_t bits = 0;
  for (uint64_t word = 0; text.size() >= sizeof word; text.remove_prefix(sizeof word)) {
    std::memcpy(&word, text.data(), sizeof word);
    bits |= word;
  }
  for (const char c : text) bits |= static_cast<uint8_t>(c);
  return (bits & 0x8080808080808080) == 0;
}

size_t SkipAny(std::string_view text, std::string_view skipped, size_t at) {
  return std::min(text.find_first_not_of(skipped, at), text.size());
}

// Receives the parser's events. Every value is written with a comma after it, which the end of its
// container replaces.
class Canonicalizer {
 public:
  // The parser decodes strings within `copy`.
  Canonicalizer(std::string_view text, const char* copy)
      : text_(text), copy_(copy), is_ascii_(IsAscii(text)) {
    out_.reserve(text.size() + 1);
  }

  bool Null() { return Literal("null"); }
  bool Bool(bool value) { return Literal(value ? "true" : "false"); }
  bool RawNumber(const char* token, size_t size, bool /*copy*/) {
    return AppendNumber({token, size}, &out_) && Accept(',');
  }
  bool String(const char* content, size_t size, bool /*copy*/) {
    return AppendString({content, size}) && Accept(',');
  }
  bool Key(const char* content, size_t size, bool /*copy*/) {
    const size_t begin = out_.size();
    if (!AppendString({content, size})) return false;
    if (members_.empty()) members_.reserve(kFewMembers);
    members_.push_back({static_cast<uint32_t>(begin), static_cast<uint32_t>(out_.size() - begin)});
    return Accept(':');
  }
  bool StartObject() { return Open('{'); }
  bool StartArray() { return Open('['); }
  bool EndObject(size_t members) {
    const std::span<Member> own = std::span(members_).last(members);
    if (MayRepeatNames(own) && !DropRepeatedNames(own)) return false;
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
    out_.pop_back();
    if (out_.size() > kMaxDocumentBytes) return TooLarge();
    return Text{std::move(out_), max_depth_};
  }
  Status Failure() const;

 private:
  static constexpr size_t kFewMembers = 64;
  struct Member {
    uint32_t begin;
    uint32_t name_bytes;
    uint32_t end = 0;  // set only by DropRepeatedNames
  };

  std::string_view NameOf(const Member& member) const {
    return {out_.data() + member.begin, member.name_bytes};
  }
  bool Refuse(Status status) {
    refusal_ = std::move(status);
    return false;
  }
  bool Accept(char mark) {
    ++tokens_;
    out_ += mark;
    return out_.size() <= checked_bytes_ || CheckSize();
  }
  bool CheckSize();
  bool Literal(std::string_view word) {
    out_.append(word);
    return Accept(',');
  }
  bool Open(char bracket) {
    if (depth_ == kMaxDepth) return Refuse(TooDeep());
    open_[depth_++] = bracket;
    max_depth_ = std::max(max_depth_, depth_);
    return Accept(bracket);
  }
  bool Close(char bracket) {
    --depth_;
    if (out_.back() == ',') out_.pop_back();
    out_ += bracket;
    return Accept(',');
  }
  bool AppendString(std::string_view content);
  bool MayRepeatNames(std::span<const Member> members) const;
  bool DropRepeatedNames(std::span<Member> members);
  size_t EndOfAcceptedTokens() const;

  const std::string_view text_;
  const char* const copy_;
  const bool is_ascii_;
  std::string out_;
  size_t checked_bytes_ = 64 << 10;
  size_t rewritten_bytes_ = 0;
  std::vector<Member> members_;  // of the open objects
  std::array<char, kMaxDepth> open_{};
  size_t depth_ = 0;
  size_t max_depth_ = 0;
  size_t tokens_ = 0;  // accepted, without commas and colons
  Status refusal_;
};

bool Canonicalizer::CheckSize() {
  if (out_.size() > kMaxDocumentBytes + 1) return Refuse(TooLarge());
  checked_bytes_ = out_.size() + out_.size() / 8;
  MemoryBudget::Require(text_.size() + out_.size() + members_.size() * sizeof(Member));
  return true;
}

bool Canonicalizer::AppendString(std::string_view content) {
  // Decoding shortens a string with escapes, so a quote at this offset would be an escaped one.
  const std::string_view token(text_.data() + (content.data() - copy_) - 1, content.size() + 2);
  if (token.back() == '"' && token[content.size()] != '\\') {
    if (!is_ascii_ && !IsAscii(content) && !IsUtf8(content)) return false;
    out_.append(token);
    return true;
  }
  if (!IsAscii(content) && !IsUtf8(content)) return false;
  out_ += '"';
  AppendEscaped(content, &out_);
  out_ += '"';
  return true;
}

// Compares only the names whose fingerprints collide.
bool Canonicalizer::MayRepeatNames(std::span<const Member> members) const {
  if (members.size() > kFewMembers) return true;
  std::array<uint64_t, 8> seen{};
  for (size_t i = 0; i < members.size(); ++i) {
    const std::string_view name = NameOf(members[i]);
    size_t print = name.size();
    for (const size_t at : {size_t{1}, name.size() / 2, name.size() - 2}) {
      print = print * 11 + static_cast<uint8_t>(name[at]);
    }
    uint64_t& word = seen[print / 64 % seen.size()];
    const uint64_t bit = uint64_t{1} << print % 64;
    const auto same = [&](const Member& other) { return NameOf(other) == name; };
    if ((word & bit) != 0 && std::ranges::any_of(members.first(i), same)) return true;
    word |= bit;
  }
  return false;
}

bool Canonicalizer::DropRepeatedNames(std::span<Member> members) {
  const size_t begin = members[0].begin;
  for (size_t i = 0; i < members.size(); ++i) {
    members[i].end =
        i + 1 < members.size() ? members[i + 1].begin : static_cast<uint32_t>(out_.size());
  }
  std::ranges::stable_sort(members, {}, [this](const Member& member) { return NameOf(member); });
  const auto same = [this](const Member& a, const Member& b) { return NameOf(a) == NameOf(b); };
  if (std::ranges::adjacent_find(members, same) == members.end()) return true;

  // Each enclosing object may copy these bytes again.
  rewritten_bytes_ += out_.size() - begin;
  if (rewritten_bytes_ > kMaxInputBytes) {
    return Refuse(Error("ERR the JSON text repeats member names in more than 256 MB of objects"));
  }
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
  out_.replace(begin, out_.npos, rewritten);
  return true;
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
  const char last = out_.empty() ? '[' : out_.back();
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

Result<Text> ParseText(std::string_view text) {
  if (text.size() > kMaxInputBytes) return TooLarge();
  MemoryBudget::Require(2 * text.size());
  std::string copy(text);
  Canonicalizer canonicalizer(text, copy.data());
  rapidjson::InsituStringStream stream(copy.data());
  // The parser recurses, which Canonicalizer::Open bounds. It takes a NUL for the end of the text.
  constexpr unsigned kFlags = rapidjson::kParseInsituFlag | rapidjson::kParseNumbersAsStringsFlag;
  if (rapidjson::Reader().Parse<kFlags>(stream, canonicalizer).IsError() ||
      stream.Tell() != text.size()) {
    return canonicalizer.Failure();
  }
  return canonicalizer.Finish();
}

}  // namespace metastore::json
