#include "features/search/text/unicode.h"

#include <utf8proc.h>

#include <array>
#include <cstdint>
#include <utility>

namespace metastore::search {
namespace {

// The library needs quadratic time to put a word's accents in order.
constexpr size_t kMaxFoldedBytes = 256;
// The longest decomposition has 18 characters for 3 bytes.
constexpr size_t kMaxFoldedCharacters = 6 * kMaxFoldedBytes;

// Scripts that have no spaces between words: Thai and Lao, Myanmar, Khmer, and those of Chinese and
// Japanese.
constexpr std::pair<int32_t, int32_t> kUnspaced[] = {
    {0x0e00, 0x0eff}, {0x1000, 0x109f}, {0x1780, 0x17ff}, {0x3005, 0x312f},  {0x31f0, 0x31ff},
    {0x3400, 0x9fff}, {0xf900, 0xfaff}, {0xff66, 0xff9d}, {0x20000, 0x3ffff}};
constexpr int32_t kZeroWidthSpace = 0x200b;
constexpr int32_t kHalfWidthVoicing[] = {0xff9e, 0xff9f};

enum class Role : uint8_t {
  kSeparator,
  kLetter,
  kAlone,  // a word by itself: a symbol, or a character of kUnspaced
  kMark,   // it belongs to the character before it
};

const uint8_t* BytesOf(std::string_view text) {
  return reinterpret_cast<const uint8_t*>(text.data());
}

Role RoleOf(int32_t character) {
  if (character < 0x80) return Role::kLetter;
  const utf8proc_category_t category = utf8proc_category(character);
  const auto is_among = [category](utf8proc_category_t first, utf8proc_category_t last) {
    return category >= first && category <= last;
  };
  if (is_among(UTF8PROC_CATEGORY_PC, UTF8PROC_CATEGORY_PO) ||
      is_among(UTF8PROC_CATEGORY_ZS, UTF8PROC_CATEGORY_CC) || character == kZeroWidthSpace) {
    return Role::kSeparator;
  }
  if (is_among(UTF8PROC_CATEGORY_MN, UTF8PROC_CATEGORY_ME) || category == UTF8PROC_CATEGORY_CF ||
      std::ranges::count(kHalfWidthVoicing, character) > 0) {
    return Role::kMark;
  }
  const auto holds = [character](const auto& range) {
    return character >= range.first && character <= range.second;
  };
  return is_among(UTF8PROC_CATEGORY_SM, UTF8PROC_CATEGORY_SO) ||
                 std::ranges::any_of(kUnspaced, holds)
             ? Role::kAlone
             : Role::kLetter;
}

void ReplaceAll(std::string_view from, std::string_view to, std::string* text) {
  for (size_t at = 0; (at = text->find(from, at)) != std::string::npos; at += to.size()) {
    text->replace(at, from.size(), to);
  }
}

}  // namespace

std::string_view UnicodeVersion() { return utf8proc_unicode_version(); }

bool FoldWithUnicode(bool is_turkish, std::string* word) {
  if (word->size() > kMaxFoldedBytes || (!is_turkish && IsAscii(*word))) return false;
  // Unicode would keep the dot of a capital I as an accent.
  ReplaceAll("\u0130", "i", word);
  ReplaceAll("I\u0307", "i", word);
  if (is_turkish) ReplaceAll("I", "\u0131", word);
  constexpr auto kOptions = static_cast<utf8proc_option_t>(
      UTF8PROC_STABLE | UTF8PROC_COMPOSE | UTF8PROC_COMPAT | UTF8PROC_CASEFOLD | UTF8PROC_IGNORE);
  std::array<int32_t, kMaxFoldedCharacters + 1> buffer;
  const ssize_t count = utf8proc_decompose(BytesOf(*word), std::ssize(*word), buffer.data(),
                                           kMaxFoldedCharacters, kOptions);
  if (count < 0 || count >= std::ssize(buffer)) return false;
  const ssize_t bytes = utf8proc_reencode(buffer.data(), count, kOptions);
  if (bytes >= 0) word->assign(reinterpret_cast<const char*>(buffer.data()), bytes);
  return bytes >= 0;
}

bool BeginsWithLoneCharacter(std::string_view word) {
  int32_t character = 0;
  return utf8proc_iterate(BytesOf(word), std::ssize(word), &character) > 0 &&
         RoleOf(character) == Role::kAlone;
}

void SplitWithUnicode(std::string_view run, bool has_escapes,
                      const std::function<void(std::string_view, bool)>& visit) {
  size_t start = 0;
  Role current = Role::kSeparator;  // of the word that begins at `start`
  bool is_joined = false;
  for (size_t at = 0; at < run.size();) {
    const size_t escape = has_escapes && run[at] == '\\' && at + 1 < run.size() ? 1 : 0;
    const std::string_view rest = run.substr(at + escape);
    int32_t character = 0;
    const ssize_t size = utf8proc_iterate(BytesOf(rest), std::ssize(rest), &character);
    Role role = size < 0 ? Role::kLetter : RoleOf(character);
    if (role == Role::kSeparator ? escape > 0
                                 : role == Role::kMark && current == Role::kSeparator) {
      role = Role::kLetter;
    }
    if (role != Role::kMark && (role != current || role == Role::kAlone)) {
      if (current != Role::kSeparator) visit(run.substr(start, at - start), is_joined);
      is_joined = role == Role::kAlone && current == Role::kAlone;
      start = at;
      current = role;
    }
    at += escape + static_cast<size_t>(std::max<ssize_t>(size, 1));
  }
  if (current != Role::kSeparator) visit(run.substr(start), is_joined);
}

}  // namespace metastore::search
