#include "net/http_parser.h"

#include <algorithm>
#include <charconv>

#include "base/parse.h"

namespace metastore::net {
namespace {

struct KnownField {
  std::string_view name;
  HttpRequest::Field HttpRequest::*member;
  bool is_list;
};

constexpr KnownField kKnownFields[] = {
    {"accept", &HttpRequest::accept, true},
    {"authorization", &HttpRequest::authorization, false},
    {"connection", &HttpRequest::connection, true},
    {"content-length", &HttpRequest::content_length, false},
    {"content-range", &HttpRequest::content_range, false},
    {"expect", &HttpRequest::expect, false},
    {"host", &HttpRequest::host, false},
    {"idempotency-key", &HttpRequest::idempotency_key, false},
    {"if-match", &HttpRequest::if_match, true},
    {"if-none-match", &HttpRequest::if_none_match, true},
    {"last-event-id", &HttpRequest::last_event_id, false},
    {"metastore-no-challenge", &HttpRequest::no_challenge, true},
    {"origin", &HttpRequest::origin, false},
    {"transfer-encoding", &HttpRequest::transfer_encoding, true},
    {"upstash-encoding", &HttpRequest::upstash_encoding, true},
};

constexpr std::string_view kMethods[] = {"GET",     "PUT",   "HEAD",  "DELETE", "POST",
                                         "OPTIONS", "PATCH", "TRACE", "CONNECT"};

bool IsFieldName(std::string_view name) {
  return !name.empty() &&
         std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c < 0x7f; });
}

bool ListContains(std::string_view list, std::string_view word) {
  while (true) {
    const size_t comma = list.find(',');
    if (EqualsIgnoreCase(TrimBlanks(list.substr(0, comma)), word)) return true;
    if (comma == std::string_view::npos) return false;
    list.remove_prefix(comma + 1);
  }
}

// An array header, or one of the inline commands with which probes and people begin.
bool IsRedisCommand(std::string_view line) {
  uint64_t count = 0;
  if (line.starts_with('*')) return ParseUint64(line.substr(1), &count);
  return ListContains("auth,hello,info,ping,set", line.substr(0, line.find(' ')));
}

}  // namespace

std::string_view TrimBlanks(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t") + 1);
}

HttpParser::Event HttpParser::Next(std::string_view* input, std::string_view* piece) {
  while (true) {
    if (state_ == State::kDone) return Event::kEnd;
    if (state_ == State::kFailed) return Event::kError;
    if (input->empty()) return Event::kNeedMore;
    if (state_ == State::kData) {
      *piece = input->substr(0, remaining_bytes_);
      input->remove_prefix(piece->size());
      remaining_bytes_ -= piece->size();
      if (remaining_bytes_ == 0) {
        state_ = request_.transfer_encoding ? State::kChunkEnd : State::kDone;
      }
      return Event::kBody;
    }
    const size_t length = std::min(input->find('\n'), input->size() - 1) + 1;
    header_bytes_ += length;
    if (header_bytes_ > kMaxHttpHeaderBytes) return Fail(400, "the headers exceed 128 KB");
    line_.append(input->substr(0, length));
    input->remove_prefix(length);
    if (line_.back() != '\n') continue;
    const Event event = ParseLine(line_);
    line_.clear();
    if (line_.capacity() > kSmallHttpHeadBytes) line_.shrink_to_fit();
    if (event != Event::kNeedMore) return event;
  }
}

HttpParser::Event HttpParser::ParseLine(std::string_view line) {
  const bool has_crlf = line.ends_with("\r\n");
  line.remove_suffix(has_crlf ? 2 : 1);
  if (line.find('\r') != std::string_view::npos || line.find('\0') != std::string_view::npos) {
    return Fail(400, "a header contains a carriage return or a zero byte");
  }
  if (state_ == State::kRequestLine)
    return line.empty() ? Event::kNeedMore : ParseRequestLine(line);
  if (state_ == State::kFields) return line.empty() ? EndHead() : ParseField(line);
  if (!has_crlf) return Fail(400, "the lines of a chunked body must end with CRLF");
  if (state_ == State::kChunkSize) {
    return BeginData(TrimBlanks(line.substr(0, line.find(';'))), 16, State::kTrailer);
  }
  if (state_ == State::kChunkEnd) {
    if (!line.empty()) return Fail(400, "a chunk is longer than its declared size");
    state_ = State::kChunkSize;
  } else if (line.empty()) {
    state_ = State::kDone;
  }
  return Event::kNeedMore;
}

HttpParser::Event HttpParser::ParseRequestLine(std::string_view line) {
  line = TrimBlanks(line);
  const size_t first = line.find(' ');
  const size_t last = line.rfind(' ');
  const std::string_view version = line.substr(last + 1);
  if (first == last || (version != "HTTP/1.1" && version != "HTTP/1.0")) {
    saw_redis_command_ = IsRedisCommand(line);
    return Fail(400, "the request line must have the form METHOD /path HTTP/1.1");
  }
  request_.method = line.substr(0, first);
  request_.target = line.substr(first + 1, last - first - 1);
  head_bytes_ = request_.target.size();
  request_.is_http_1_0 = version == "HTTP/1.0";
  if (std::find(std::begin(kMethods), std::end(kMethods), request_.method) == std::end(kMethods)) {
    return Fail(501, "unknown method");
  }
  state_ = State::kFields;
  return Event::kNeedMore;
}

HttpParser::Event HttpParser::ParseField(std::string_view line) {
  const size_t colon = line.find(':');
  const std::string_view name = line.substr(0, colon);
  if (colon == std::string_view::npos || !IsFieldName(name)) {
    return Fail(400, "a header must have the form Name: value, on one line");
  }
  const std::string_view value = TrimBlanks(line.substr(colon + 1));
  for (const KnownField& known : kKnownFields) {
    if (!EqualsIgnoreCase(name, known.name)) continue;
    HttpRequest::Field& field = request_.*known.member;
    if (!field || known.is_list) head_bytes_ += value.size() + 1;
    if (!field) {
      field = value;
    } else if (known.is_list) {
      field->append(",").append(value);
    } else if (known.member == &HttpRequest::host) {
      return Fail(400, "the Host header is repeated");
    } else if (*field != value) {
      return Fail(400, "a header that takes one value is repeated with another");
    }
  }
  return Event::kNeedMore;
}

HttpParser::Event HttpParser::EndHead() {
  const std::string connection = request_.connection.value_or("");
  request_.keep_alive = !ListContains(connection, "close") &&
                        (!request_.is_http_1_0 || ListContains(connection, "keep-alive"));
  if (request_.is_http_1_0) request_.expect.reset();
  if (request_.expect && !EqualsIgnoreCase(*request_.expect, "100-continue")) {
    return Fail(417, "Expect supports only 100-continue");
  }
  if (request_.transfer_encoding) {
    if (request_.content_length || request_.is_http_1_0) {
      return Fail(400, "Transfer-Encoding requires HTTP/1.1 and excludes Content-Length");
    }
    if (!EqualsIgnoreCase(*request_.transfer_encoding, "chunked")) {
      return Fail(501, "Transfer-Encoding supports only chunked");
    }
    header_bytes_ = 0;
    state_ = State::kChunkSize;
  } else if (BeginData(request_.content_length.value_or("0"), 10, State::kDone) == Event::kError) {
    return Event::kError;
  }
  request_.has_body = state_ != State::kDone;
  return Event::kHead;
}

HttpParser::Event HttpParser::BeginData(std::string_view digits, int base, State if_empty) {
  const char* end = digits.data() + digits.size();
  const auto parsed = std::from_chars(digits.data(), end, remaining_bytes_, base);
  if (digits.empty() || parsed.ptr != end) {
    return Fail(400, "Content-Length or a chunk size is not a number");
  }
  if (parsed.ec != std::errc() || remaining_bytes_ > kMaxHttpBodyBytes - body_bytes_) {
    return Fail(413, "the body exceeds 512 MB");
  }
  body_bytes_ += remaining_bytes_;
  header_bytes_ = 0;
  state_ = remaining_bytes_ == 0 ? if_empty : State::kData;
  return Event::kNeedMore;
}

HttpParser::Event HttpParser::Fail(int status, std::string_view why) {
  state_ = State::kFailed;
  error_status_ = status;
  error_ = why;
  return Event::kError;
}

}  // namespace metastore::net
