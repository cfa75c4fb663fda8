#include "features/migration/cli/compare/fingerprint.h"

#include <fmt/format.h>

#include <cstdlib>
#include <deque>
#include <functional>
#include <vector>

#include "base/format.h"
#include "base/parse.h"
#include "features/migration/cli/compare/documents.h"
#include "features/migration/cli/compare/module_values.h"

namespace metastore::migration {
namespace {

using migration::HashOf;
using resp::Value;
using std::to_string;

constexpr size_t kPageElements = 256;
constexpr size_t kPageBytes = 256 << 10;
// A pipeline must fit in the socket buffers: a server may stop reading until its replies are read.
constexpr size_t kMaxPipelineBytes = 32 << 10;
constexpr size_t kArgumentOverheadBytes = 10;
constexpr size_t kMaxKeptDocumentBytes = 32 << 10;
constexpr std::string_view kDocumentType = "ReJSON-RL";
constexpr size_t kHllCacheOffset = 8;
constexpr size_t kHllCacheBytes = 8;

const Value& ElementOf(const Value& array, size_t index) {
  static const Value null;
  return index < array.children.size() ? array.children[index] : null;
}

uint64_t HashOf(const Value& value, uint64_t hash) {
  hash = HashOf(value.text, hash + static_cast<uint64_t>(value.integer) + value.children.size());
  for (const Value& child : value.children) hash = HashOf(child, hash);
  return hash;
}

// The handler of each reply queues the next read of its key.
class Reader {
 public:
  void Begin(Fingerprint* print, Depth depth) {
    Ask(print, {"TYPE", print->key}, [=, this](Value& reply) {
      print->type = reply.text;
      if (print->exists() && depth != Depth::kType) ReadKey(print, depth);
    });
  }

  Status Run(client::Client* server) {
    while (!reads_.empty()) {
      for (size_t count = SendSome(server); count > 0; --count) {
        Result<Value> reply = server->Receive();
        RETURN_IF_ERROR(reply.status());
        const Read read = std::move(reads_.front());
        reads_.pop_front();
        if (!reply->IsError()) {
          read.on_reply(*reply);
        } else if (read.args[0] == "HPEXPIRETIME" && reply->text.starts_with("ERR unknown comm")) {
          has_field_ttls_ = false;
        } else {
          read.print->error = reply->text;
        }
      }
    }
    return Status::Ok();
  }

 private:
  using OnReply = std::function<void(Value&)>;
  struct Read {
    Fingerprint* print;
    std::vector<std::string> args;
    OnReply on_reply;
  };

  void Ask(Fingerprint* print, std::vector<std::string> args, OnReply on_reply) {
    reads_.push_back({print, std::move(args), std::move(on_reply)});
  }

  size_t SendSome(client::Client* server) const {
    size_t count = 0;
    for (size_t bytes = 0; count < reads_.size(); ++count) {
      const std::vector<std::string>& args = reads_[count].args;
      for (const std::string& arg : args) bytes += arg.size() + kArgumentOverheadBytes;
      if (count > 0 && bytes > kMaxPipelineBytes) break;
      server->Send(std::vector<std::string_view>(args.begin(), args.end()));
    }
    return count;
  }

  void ReadKey(Fingerprint* print, Depth depth) {
    Ask(print, {"PEXPIRETIME", print->key},
        [print](Value& reply) { print->expire_at_ms = reply.integer; });
    if (print->type == "string") return ReadString(print, 0);
    if (print->type == "list") return ReadList(print, 0);
    if (print->type == "zset") return ReadSortedSet(print, 0);
    if (print->type == "set" || print->type == "hash") return ReadUnordered(print, "0");
    if (print->type == "stream") return ReadStream(print);
    if (print->type == kDocumentType) return ReadDocument(print, depth);
    if (print->type == "MBbloom--") return ReadFilter(print, 0, {});
    print->has_unknown_type = true;
    print->error = "the type " + print->type + " cannot be compared";
  }

  void ReadString(Fingerprint* print, size_t start) {
    const auto on_reply = [=, this](Value& page) {
      // A HyperLogLog caches its count, which depends on when PFCOUNT last ran.
      if (start == 0 && page.text.starts_with("HYLL") &&
          page.text.size() > kHllCacheOffset + kHllCacheBytes) {
        page.text.replace(kHllCacheOffset, kHllCacheBytes, kHllCacheBytes, '\0');
      }
      print->value = HashOf(page, print->value);
      if (page.text.size() == kPageBytes) ReadString(print, start + kPageBytes);
    };
    Ask(print, {"GETRANGE", print->key, to_string(start), to_string(start + kPageBytes - 1)},
        on_reply);
  }

  void ReadList(Fingerprint* print, size_t start) {
    const size_t end = start + kPageElements;
    Ask(print, {"LRANGE", print->key, to_string(start), to_string(end - 1)},
        [=, this](Value& page) {
          print->value = HashOf(page, print->value);
          if (page.children.size() == kPageElements) ReadList(print, end);
        });
  }

  void ReadSortedSet(Fingerprint* print, size_t start) {
    const size_t end = start + kPageElements;
    const auto on_reply = [=, this](Value& page) {
      // Versions of Redis print the same score differently, and only some encodings keep -0.
      for (size_t i = 1; i < page.children.size(); i += 2) {
        std::string& text = page.children[i].text;
        if (double score = 0; ParseDouble(text, &score))
          text = FormatDouble(score == 0 ? 0 : score);
      }
      print->value = HashOf(page, print->value);
      if (page.children.size() == 2 * kPageElements) ReadSortedSet(print, end);
    };
    Ask(print, {"ZRANGE", print->key, to_string(start), to_string(end - 1), "WITHSCORES"},
        on_reply);
  }

  // The hashes of the elements are added up, so their order does not matter.
  void ReadUnordered(Fingerprint* print, const std::string& cursor) {
    const bool is_hash = print->type == "hash";
    const auto on_reply = [=, this](Value& reply) {
      const Value& page = ElementOf(reply, 1);
      for (size_t i = 0; i < page.children.size(); i += is_hash ? 2 : 1) {
        const uint64_t name = HashOf(page.children[i], 0);
        print->value += is_hash ? HashOf(ElementOf(page, i + 1), name) : name;
      }
      if (is_hash && has_field_ttls_ && !page.children.empty()) ReadFieldTtls(print, page);
      if (ElementOf(reply, 0).text != "0") ReadUnordered(print, ElementOf(reply, 0).text);
    };
    Ask(print, {is_hash ? "HSCAN" : "SSCAN", print->key, cursor, "COUNT", to_string(kPageElements)},
        on_reply);
  }

  void ReadFieldTtls(Fingerprint* print, const Value& page) {
    std::vector<std::string> args = {"HPEXPIRETIME", print->key, "FIELDS",
                                     to_string(page.children.size() / 2)};
    std::vector<uint64_t> hashes;
    for (size_t i = 0; i < page.children.size(); i += 2) {
      args.push_back(page.children[i].text);
      hashes.push_back(HashOf(ElementOf(page, i + 1), HashOf(page.children[i], 0)));
    }
    Ask(print, std::move(args), [print, hashes](Value& times) {
      for (size_t i = 0; i < hashes.size(); ++i) {
        // A field that has expired since it was read gets -2.
        const int64_t time_ms = ElementOf(times, i).integer;
        if (time_ms == -1) continue;
        print->value -= hashes[i];
        print->expiring.push_back({time_ms, hashes[i]});
      }
    });
  }

  // Omits what Redis does not replicate exactly: delivery times and counts, entries-read, and
  // consumers without pending entries.
  void ReadStream(Fingerprint* print) {
    ReadEntries(print, "-");
    Ask(print, {"XINFO", "STREAM", print->key},
        [print](Value& info) { print->details += HashOf(FieldOf(info, "last-generated-id"), 0); });
    Ask(print, {"XINFO", "GROUPS", print->key}, [=, this](Value& groups) {
      for (const Value& group : groups.children) {
        const std::string& name = FieldOf(group, "name").text;
        print->details += HashOf(FieldOf(group, "last-delivered-id"), HashOf(name));
        ReadPending(print, name, "-");
      }
    });
  }

  // Where the next page of stream IDs starts; empty after the last page.
  static std::string NextStart(const Value& page) {
    if (page.children.size() < kPageElements) return "";
    const std::string& last = ElementOf(page.children.back(), 0).text;
    return last == fmt::format("{0}-{0}", UINT64_MAX) ? "" : fmt::format("({}", last);
  }

  void ReadEntries(Fingerprint* print, const std::string& start) {
    if (start.empty()) return;
    const auto on_reply = [=, this](Value& page) {
      print->value = HashOf(page, print->value);
      ReadEntries(print, NextStart(page));
    };
    Ask(print, {"XRANGE", print->key, start, "+", "COUNT", to_string(kPageElements)}, on_reply);
  }

  void ReadPending(Fingerprint* print, const std::string& group, const std::string& start) {
    if (start.empty()) return;
    const auto on_reply = [=, this](Value& page) {
      for (const Value& entry : page.children) {
        const uint64_t id = HashOf(ElementOf(entry, 0), HashOf(group));
        print->details += HashOf(ElementOf(entry, 1), id);
      }
      ReadPending(print, group, NextStart(page));
    };
    Ask(print, {"XPENDING", print->key, group, start, "+", to_string(kPageElements)}, on_reply);
  }

  void ReadDocument(Fingerprint* print, Depth depth) {
    Ask(print, {"JSON.GET", print->key}, [print, depth](Value& reply) {
      print->value = HashOf(reply.text);
      if (depth == Depth::kLongDocuments || reply.text.size() <= kMaxKeptDocumentBytes) {
        print->document = std::move(reply.text);
      }
    });
  }

  void ReadFilter(Fingerprint* print, int64_t cursor, FilterHash hash) {
    Ask(print, {"BF.SCANDUMP", print->key, to_string(cursor)}, [=, this](Value& reply) mutable {
      hash.Add(ElementOf(reply, 1).text);
      print->value = hash.Finish();
      if (const int64_t next = ElementOf(reply, 0).integer; next > cursor) {
        ReadFilter(print, next, std::move(hash));
      }
    });
  }

  std::deque<Read> reads_;
  bool has_field_ttls_ = true;
};

uint64_t SumOfExpiring(const Fingerprint& print, bool with_times) {
  uint64_t sum = 0;
  for (const auto& [time_ms, hash] : print.expiring) {
    sum += with_times ? HashOf(to_string(time_ms), hash) : hash;
  }
  return sum;
}

std::string ExpiryText(const Fingerprint& print) {
  return print.expire_at_ms < 0 ? "none" : to_string(print.expire_at_ms);
}

}  // namespace

// A read-only cluster deletes nothing, so it may have a hash whose fields have all expired.
void Fingerprint::ExpireUntil(int64_t time_ms) {
  std::erase_if(expiring,
                [=](const ExpiringField& field) { return field.expire_at_ms <= time_ms; });
  const bool is_empty = type == "hash" && value == 0 && expiring.empty() && error.empty();
  const bool has_expired = expire_at_ms == -2 || (expire_at_ms >= 0 && expire_at_ms <= time_ms);
  if (is_empty || has_expired) *this = {key};
}

const Value& FieldOf(const Value& map, std::string_view name) {
  size_t i = 0;
  while (i < map.children.size() && map.children[i].text != name) i += 2;
  return ElementOf(map, i + 1);
}

Status TakeFingerprints(client::Client* server, std::span<Fingerprint* const> prints, Depth depth) {
  Reader reader;
  for (Fingerprint* print : prints) reader.Begin(print, depth);
  return reader.Run(server);
}

bool NeedLongDocuments(const Fingerprint& source, const Fingerprint& target) {
  return source.type == kDocumentType && target.type == kDocumentType &&
         source.value != target.value && (source.document.empty() || target.document.empty());
}

std::string Difference(const Fingerprint& source, const Fingerprint& target, int64_t tolerance_ms) {
  if (!source.error.empty()) return "unreadable on the source: " + source.error;
  if (!target.error.empty()) return "unreadable on the target: " + target.error;
  if (source.exists() != target.exists()) {
    return source.exists() ? "missing on the target" : "only on the target";
  }
  if (source.type != target.type) {
    return fmt::format("a {} on the source, a {} on the target", source.type, target.type);
  }
  if (source.value + SumOfExpiring(source, false) != target.value + SumOfExpiring(target, false) &&
      (source.type != kDocumentType || !AreSameDocument(source.document, target.document))) {
    return fmt::format("the {} values differ", source.type);
  }
  if (SumOfExpiring(source, true) != SumOfExpiring(target, true)) return "the field TTLs differ";
  if (source.details != target.details)
    return "the last ID, the groups or the pending entries differ";
  if ((source.expire_at_ms < 0) != (target.expire_at_ms < 0) ||
      std::abs(source.expire_at_ms - target.expire_at_ms) > tolerance_ms) {
    return fmt::format("the expiry time is {} on the source, {} on the target", ExpiryText(source),
                       ExpiryText(target));
  }
  return "";
}

}  // namespace metastore::migration
