// An incremental parser of HTTP/1.x requests. It reports the head before it consumes any of the
// body, so the caller can authenticate first; libevent 2.1's evhttp has no such hook.
//
// The length of a body never depends on the method, and ambiguous framing is an error, so the
// bytes of a body cannot be taken for another request.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace metastore::net {

// Applies to the head, to each chunk header and to the trailer.
inline constexpr size_t kMaxHttpHeaderBytes = 128 << 10;
// Larger heads share a limit.
inline constexpr size_t kSmallHttpHeadBytes = 8 << 10;
inline constexpr uint64_t kMaxHttpBodyBytes = uint64_t{512} << 20;

// The request line and the fields that the server uses. Repeated list fields are joined by commas.
struct HttpRequest {
  using Field = std::optional<std::string>;

  bool is_read() const { return method == "GET" || method == "HEAD"; }
  bool is_conditional() const { return if_match || if_none_match; }

  std::string method;
  std::string target;
  bool is_http_1_0 = false;
  bool keep_alive = false;
  bool has_body = false;
  Field accept;
  Field authorization;
  Field connection;
  Field content_length;
  Field content_range;
  Field expect;
  Field host;
  Field idempotency_key;
  Field if_match;
  Field if_none_match;
  Field last_event_id;
  // The status page asks for a new login itself. A challenge would open a dialog at each poll.
  Field no_challenge;
  Field origin;
  Field transfer_encoding;
  Field upstash_encoding;
};

// Parses one request.
class HttpParser {
 public:
  enum class Event : uint8_t {
    kNeedMore,  // all input is consumed
    kHead,      // request() is complete
    kBody,      // *piece is the next part of the body, a view of the input
    kEnd,       // the remaining input belongs to the next request
    kError,     // the connection must be closed
  };

  // Consumes bytes from the front of *input up to the next event.
  Event Next(std::string_view* input, std::string_view* piece);

  const HttpRequest& request() const { return request_; }
  // What is announced of the body or of its current chunk, and has not arrived.
  uint64_t remaining_bytes() const { return remaining_bytes_; }
  // The announced length, or that of the chunks so far.
  uint64_t body_bytes() const { return body_bytes_; }
  // The size of request() and of the line that is being read. Unused fields are not kept.
  size_t held_bytes() const { return head_bytes_ + line_.size(); }
  // After kError: the request line was a command in the Redis protocol.
  bool saw_redis_command() const { return saw_redis_command_; }
  int error_status() const { return error_status_; }
  std::string_view error() const { return error_; }

 private:
  enum class State : uint8_t {
    kRequestLine,
    kFields,
    kData,
    kChunkSize,
    kChunkEnd,
    kTrailer,
    kDone,
    kFailed,
  };

  Event ParseLine(std::string_view line);
  Event ParseRequestLine(std::string_view line);
  Event ParseField(std::string_view line);
  Event EndHead();
  // Prepares for a body or chunk of this length; a length of zero leads to `if_empty`.
  Event BeginData(std::string_view digits, int base, State if_empty);
  Event Fail(int status, std::string_view why);

  HttpRequest request_;
  State state_ = State::kRequestLine;
  std::string line_;
  size_t header_bytes_ = 0;  // of the head, the chunk header or the trailer
  size_t head_bytes_ = 0;
  uint64_t body_bytes_ = 0;
  uint64_t remaining_bytes_ = 0;
  bool saw_redis_command_ = false;
  int error_status_ = 0;
  std::string_view error_;
};

// Removes spaces and tabs at both ends.
std::string_view TrimBlanks(std::string_view text);

}  // namespace metastore::net
