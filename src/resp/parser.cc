#include "resp/parser.h"

#include <algorithm>
#include <cstring>

#include "base/check.h"
#include "base/parse.h"
#include "base/text/encodings.h"

namespace metastore::resp {
namespace {

// What a connection keeps of its working memory after a large command.
constexpr size_t kKeptSpans = 1024;
constexpr size_t kKeptUnquotedBytes = 4096;

// Reads `type`, a positive number of at most six digits and CRLF at *at, and moves *at past them.
// Returns 0 for anything else.
size_t TakeShortHeader(char type, const char** at, const char* end) {
  constexpr int kMaxDigits = 6;
  const char* line = *at;
  if (end - line < 4 || line[0] != type || line[1] == '0') return 0;
  const char* const last = std::min(end - 2, line + 1 + kMaxDigits);
  size_t number = 0;
  for (++line; line < last && *line >= '0' && *line <= '9'; ++line) {
    number = number * 10 + static_cast<size_t>(*line - '0');
  }
  *at = line + 2;
  return *line == '\r' ? number : 0;
}

}  // namespace

// Most commands are small and arrive whole, and then need none of the parser's state.
size_t Parser::ReadWhole(std::string_view buffer, std::vector<std::string_view>* args) const {
  const char* at = buffer.data();
  const char* const end = at + buffer.size();
  const size_t count = TakeShortHeader('*', &at, end);
  if (count == 0 || count > kKeptSpans) return 0;
  for (size_t i = 0; i < count; ++i) {
    const size_t size = TakeShortHeader('$', &at, end);
    if (size == 0 || size > max_bulk_bytes_ || static_cast<size_t>(end - at) < size + 2) {
      args->clear();
      return 0;
    }
    args->emplace_back(at, size);
    at += size + 2;
  }
  return static_cast<size_t>(at - buffer.data());
}

Parser::Result Parser::Next(std::string_view buffer, size_t* consumed,
                            std::vector<std::string_view>* args) {
  args->clear();
  *consumed = idle() && authenticated_ && error_.empty() ? ReadWhole(buffer, args) : 0;
  if (*consumed > 0) return Result::kCommand;
  while (error_.empty()) {
    std::string_view rest = buffer.substr(*consumed);
    if (kind_ == Kind::kNone) {
      bytes_wanted_ = 1;
      if (rest.empty()) return Result::kNeedMore;
      Reset();
      kind_ = rest[0] == '*' ? Kind::kMultibulk : Kind::kInline;
    }
    CHECK_GE(rest.size(), position_);
    Result result = kind_ == Kind::kInline ? ReadInline(rest) : ReadMultibulk(rest);
    if (too_long_ && result == Result::kNeedMore) {
      *consumed += position_;
      MoveTo(0);
    }
    if (result != Result::kCommand) return result;

    kind_ = Kind::kNone;
    std::string_view source = rest[0] == '*' ? rest : std::string_view(unquoted_);
    *consumed += position_;
    if (too_long_) return Result::kTooLong;
    if (spans_.empty()) continue;  // an empty line or array asks for nothing
    args->reserve(spans_.size());
    for (Span span : spans_) args->push_back(source.substr(span.offset, span.size));
    spans_.clear();
    if (spans_.capacity() > kKeptSpans) std::vector<Span>().swap(spans_);
    return Result::kCommand;
  }
  return Result::kError;
}

Parser::Result Parser::ReadInline(std::string_view buffer) {
  size_t newline;
  if (!FindLineEnd(buffer, '\n', &newline)) {
    if (buffer.size() > kMaxInlineBytes) return Fail("too big inline request");
    return Result::kNeedMore;
  }
  position_ = newline + 1;
  if (newline > 0 && buffer[newline - 1] == '\r') --newline;
  std::vector<std::string> words;
  if (!SplitWords(buffer.substr(0, newline), &words)) return Fail("unbalanced quotes in request");
  for (const std::string& word : words) {
    spans_.push_back({unquoted_.size(), word.size()});
    unquoted_ += word;
  }
  return Result::kCommand;
}

Parser::Result Parser::ReadMultibulk(std::string_view buffer) {
  if (args_left_ == 0) {
    int64_t count = 0;
    size_t end;
    if (!FindLineEnd(buffer, '\r', &end)) {
      if (buffer.size() - position_ > kMaxInlineBytes) return Fail("too big mbulk count string");
      return Result::kNeedMore;
    }
    if (end + 2 > buffer.size()) return Result::kNeedMore;
    bool is_number = ParseInt64(buffer.substr(1, end - 1), &count);
    if (is_number && !authenticated_ && count > kMaxUnauthenticatedArgs) {
      return Fail("unauthenticated multibulk length");
    }
    if (!is_number || count > INT32_MAX) return Fail("invalid multibulk length");
    too_long_ = count > max_args_;
    MoveTo(end + 2);
    if (count <= 0) return Result::kCommand;
    args_left_ = count;
  }
  while (args_left_ > 0) {
    if (bulk_bytes_ < 0) {
      bytes_wanted_ = 1;
      size_t end;
      if (!FindLineEnd(buffer, '\r', &end)) {
        if (buffer.size() - position_ > kMaxInlineBytes) return Fail("too big bulk count string");
        return Result::kNeedMore;
      }
      if (end + 2 > buffer.size()) return Result::kNeedMore;
      if (buffer[position_] != '$') {
        return Fail("expected '$', got '" + PrintableAscii({&buffer[position_], 1}) + "'");
      }
      int64_t size;
      if (!ParseInt64(buffer.substr(position_ + 1, end - position_ - 1), &size) || size < 0 ||
          static_cast<uint64_t>(size) > max_bulk_bytes_) {
        return Fail("invalid bulk length");
      }
      if (!authenticated_ && size > kMaxUnauthenticatedBulkBytes) {
        return Fail("unauthenticated bulk length");
      }
      MoveTo(end + 2);
      bulk_bytes_ = size;
    }
    // Redis does not look at the two bytes behind a bulk string either.
    size_t needed = static_cast<size_t>(bulk_bytes_) + 2;
    size_t there = buffer.size() - position_;
    if (there < needed) {
      bytes_wanted_ = needed - there;
      return Result::kNeedMore;
    }
    if (!too_long_) spans_.push_back({position_, static_cast<size_t>(bulk_bytes_)});
    MoveTo(position_ + needed);
    bulk_bytes_ = -1;
    --args_left_;
  }
  return Result::kCommand;
}

// A line longer than kMaxInlineBytes is not found even if its end is there, so that the outcome
// does not depend on how much arrived at once.
bool Parser::FindLineEnd(std::string_view buffer, char end, size_t* at) {
  size_t limit = std::min(buffer.size(), position_ + kMaxInlineBytes + 1);
  if (scanned_ >= limit) return false;
  const void* found = std::memchr(buffer.data() + scanned_, end, limit - scanned_);
  if (found == nullptr) {
    scanned_ = limit;
    return false;
  }
  *at = scanned_ = static_cast<const char*>(found) - buffer.data();
  return true;
}

void Parser::MoveTo(size_t position) {
  position_ = position;
  scanned_ = position;
}

Parser::Result Parser::Fail(std::string text) {
  error_ = "Protocol error: " + std::move(text);
  return Result::kError;
}

void Parser::Reset() {
  MoveTo(0);
  args_left_ = 0;
  too_long_ = false;
  bulk_bytes_ = -1;
  unquoted_.clear();
  if (unquoted_.capacity() > kKeptUnquotedBytes) std::string().swap(unquoted_);
}

}  // namespace metastore::resp
