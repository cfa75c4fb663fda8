#include "net/keys/query.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/parse.h"
#include "base/text/encodings.h"

namespace metastore::net {
namespace {

// Keeps expiry times exact in JSON numbers.
constexpr uint64_t kMaxTtlSeconds = 1'000'000'000'000;
constexpr uint64_t kMaxCursor = (uint64_t{1} << 53) - 1;
constexpr uint64_t kMaxSampleRatio = 1'000'000'000;

// Each Take removes a parameter, if it is present. The first error is kept.
class Parameters {
 public:
  explicit Parameters(std::string text) {
    std::ranges::replace(text, '+', ' ');
    for (std::string_view rest = text; !rest.empty() && status_.ok();) {
      const std::string_view pair = rest.substr(0, rest.find('&'));
      rest.remove_prefix(std::min(rest.size(), pair.size() + 1));
      if (!pair.empty()) Add(pair);
    }
  }

  std::optional<std::string> Take(const std::string& name) {
    known_.append(known_.empty() ? "" : ", ").append(name);
    auto node = values_.extract(name);
    if (node.empty()) return std::nullopt;
    return std::move(node.mapped());
  }
  void TakeNumber(const std::string& name, uint64_t min, uint64_t max, uint64_t* number) {
    const std::optional<std::string> text = Take(name);
    if (!text || (ParseUint64(*text, number) && *number >= min && *number <= max)) return;
    Fail(fmt::format("{} must be an integer from {} to {}", name, min, max));
  }
  void TakeFlag(const std::string& name, bool* flag) {
    const std::optional<std::string> text = Take(name);
    if (!text) return;
    *flag = text->empty() || text == "true" || text == "1";
    if (!*flag && text != "false" && text != "0") Fail(name + " must be true or false");
  }
  void Fail(const std::string& why) {
    if (status_.ok()) status_ = Status::InvalidArgument(why);
  }
  Status Finish() {
    if (values_.empty()) return status_;
    Fail(fmt::format("unknown parameter '{}': this operation takes {}. Write ? in a key as %3F",
                     values_.begin()->first, known_.empty() ? "none" : known_));
    return status_;
  }

 private:
  void Add(std::string_view pair) {
    const size_t equals = pair.find('=');
    std::string name, value;
    if (!PercentDecode(pair.substr(0, equals), &name) ||
        (equals != std::string_view::npos && !PercentDecode(pair.substr(equals + 1), &value))) {
      return Fail("malformed percent-encoding in the query");
    }
    if (!values_.emplace(name, value).second) Fail(fmt::format("'{}' is given twice", name));
  }

  std::map<std::string, std::string> values_;
  std::string known_;
  Status status_;
};

void TakeTtl(Parameters& parameters, KeysQuery* query) {
  uint64_t seconds = 0;
  parameters.TakeNumber("ttl", 1, kMaxTtlSeconds, &seconds);
  parameters.TakeNumber("ttl_ms", 1, 1000 * kMaxTtlSeconds, &query->ttl_ms);
  if (seconds != 0 && query->ttl_ms != 0) parameters.Fail("give either ttl or ttl_ms");
  query->ttl_ms += 1000 * seconds;
}

// Content-Type cannot decide this, because programs already send strings as application/json.
void TakeType(Parameters& parameters, KeysQuery* query) {
  const std::string type = parameters.Take("type").value_or("string");
  query->is_document = type == "json";
  if (!query->is_document && type != "string") parameters.Fail("type must be string or json");
}

void TakeConsistency(Parameters& parameters, KeysQuery* query) {
  const std::optional<std::string> name = parameters.Take("consistency");
  uint64_t bound_ms = server::kAnyStaleness;
  parameters.TakeNumber("max_staleness_ms", 0, server::kMaxStalenessBoundMs, &bound_ms);
  const bool bounded = bound_ms != server::kAnyStaleness;
  if (name == "linearizable") {
    if (bounded) parameters.Fail("max_staleness_ms applies only to consistency=local");
    query->max_staleness = server::kLinearizable;
  } else if (name && name != "local") {
    parameters.Fail("consistency must be linearizable or local");
  } else if (name || bounded) {
    query->max_staleness = static_cast<server::MaxStaleness>(bound_ms);
  }
}

void TakePlace(Parameters& parameters, types::BrowsePlace* place) {
  const Result<types::StreamId> from = ParseEventId(parameters.Take("from").value_or("0-0"));
  if (!from.ok()) return parameters.Fail("from must be the member next of the previous page");
  const std::string part = parameters.Take("part").value_or("");
  *place = {from->ms, from->seq, DecodeBase64(part)};
  if (place->part.empty() && !part.empty()) parameters.Fail("part must be that of an element");
}

void TakeReadOptions(Parameters& parameters, bool has_key, KeysQuery* query) {
  if (!has_key && !query->watch) query->key = parameters.Take("key");
  if (query->key) {
    TakePlace(parameters, &query->place);
    return TakeConsistency(parameters, query);
  }
  parameters.TakeFlag("watch", &query->watch);
  if (!has_key) query->prefix = parameters.Take("prefix").value_or("");
  if (query->watch) {
    if (query->db != 0) parameters.Fail("only keys of database 0 can be watched");
    const std::optional<std::string> after = parameters.Take("after");
    if (!after) return;
    if (const Status set = query->SetAfter(*after); !set.ok())
      return parameters.Fail(set.message());
  } else if (!has_key) {
    parameters.TakeNumber("cursor", 0, kMaxCursor, &query->cursor);
    parameters.TakeNumber("limit", 1, kMaxListedKeys, &query->limit);
    parameters.TakeFlag("values", &query->values);
    parameters.TakeFlag("preview", &query->preview);
    parameters.TakeNumber("sample", 1, kMaxSampleRatio, &query->sample);
  }
  if (!query->watch) TakeConsistency(parameters, query);
}

}  // namespace

Result<KeysQuery> KeysQuery::Parse(std::string_view method, bool has_key, bool wants_events,
                                   std::string_view text) {
  Parameters parameters{std::string(text)};
  KeysQuery query;
  uint64_t db = 0;
  parameters.TakeNumber("db", 0, engine::kDatabases - 1, &db);
  query.db = static_cast<int>(db);
  if (method == "PUT") {
    TakeTtl(parameters, &query);
    TakeType(parameters, &query);
  }
  if (method == "DELETE" && !has_key) {
    query.prefix = parameters.Take("prefix").value_or("");
  }
  if (method == "GET" || method == "HEAD") {
    query.watch = wants_events;
    TakeReadOptions(parameters, has_key, &query);
  }
  if (Status status = parameters.Finish(); !status.ok()) return status;
  return query;
}

Status KeysQuery::SetAfter(std::string_view event_id) {
  after.reset();
  // The extension that serves positions parses them.
  const bool is_position = std::ranges::count(event_id, ':') >= 2 &&
                           event_id.find_first_not_of("0123456789@:,-") == std::string_view::npos;
  position = is_position ? event_id : "";
  if (!position.empty()) return Status::Ok();
  const Result<types::StreamId> id = ParseEventId(event_id);
  if (id.ok()) after = *id;
  return id.status();
}

Result<types::StreamId> ParseEventId(std::string_view text) {
  const size_t dash = text.find('-');
  types::StreamId id;
  if (dash == std::string_view::npos || !ParseUint64(text.substr(0, dash), &id.ms) ||
      !ParseUint64(text.substr(dash + 1), &id.seq)) {
    return Status::InvalidArgument("an event ID has the form 1700000000000-42");
  }
  return id;
}

}  // namespace metastore::net
