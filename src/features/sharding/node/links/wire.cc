#include "features/sharding/node/links/wire.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <array>

#include "base/parse.h"
#include "base/text/encodings.h"
#include "client/client.h"
#include "features/sharding/state/link_secret.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "resp/refusal.h"
#include "resp/writer.h"

namespace metastore::sharding {
namespace {

// A forwarded HTTP response may hold the largest string.
constexpr uint64_t kMaxLinkReplyBytes = commands::kMaxStringBytes + (1 << 20);
constexpr size_t kMaxLinkErrorBytes = 512;

std::string TokenOf(const shards::ShardMap& map, shards::ShardId to, std::string_view secret) {
  const std::string text = shards::EncodeFields(map.cluster, to, secret);
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), hash.data());
  return EncodeHex(hash);
}

}  // namespace

std::string LinkToken(const shards::ShardMap& map, shards::ShardId to) {
  return TokenOf(map, to, LinkSecrets(map.secret).sent);
}

Status CheckLinkToken(const shards::ShardMap* map, std::string_view shard, std::string_view token) {
  if (map != nullptr && !map->detached && shard == std::to_string(map->own)) {
    const LinkSecrets secrets(map->secret);
    for (const std::string_view secret : {secrets.sent, secrets.other}) {
      if (secret.empty()) continue;
      const std::string expected = TokenOf(*map, map->own, secret);
      if (token.size() == expected.size() &&
          CRYPTO_memcmp(token.data(), expected.data(), expected.size()) == 0) {
        return Status::Ok();
      }
    }
  }
  return {Code::kReply,
          "WRONGSHARD this node is not an attached member of the addressed shard, or has another "
          "link secret"};
}

void WriteLinkCommand(shards::ShardId to, std::string_view token, std::string_view message,
                      std::string* out, int64_t deadline_ms) {
  resp::Writer writer(out, 2);
  writer.Array(deadline_ms != 0 ? 5 : 4);
  writer.Bulk(kLinkCommand);
  writer.Bulk(std::to_string(to));
  writer.Bulk(token);
  writer.Bulk(message);
  if (deadline_ms != 0) writer.BulkInteger(deadline_ms);
}

std::string EncodeLinkReply(const Result<std::string>& result) {
  std::string reply;
  if (IsAnswer(result.status())) {
    shards::WriteItemReply(result, &reply);
  } else {
    reply = resp::Refusal{resp::Cause::kUnknownOutcome, result.status().message()}.Reply();
  }
  return reply;
}

std::optional<Result<std::string>> TakeLinkReply(std::string_view* in) {
  const Status invalid = Status::Corruption("its reply cannot be parsed");
  const size_t line_end = in->find("\r\n");
  if (line_end == std::string_view::npos) {
    if (in->size() > client::kMaxLineBytes) return invalid;
    return std::nullopt;
  }
  const std::string_view line = in->substr(0, line_end);
  size_t size = line_end + 2;
  if (!line.starts_with('-')) {
    uint64_t bytes = 0;
    if (!line.starts_with('$') || !ParseUint64(line.substr(1), &bytes) ||
        bytes > kMaxLinkReplyBytes) {
      return invalid;
    }
    size += bytes + 2;
    if (in->size() < size) return std::nullopt;
  }
  const std::string_view reply = in->substr(0, size);
  in->remove_prefix(size);
  if (line.starts_with('$') || line.starts_with("-ERR ") || line.starts_with("-BUSY ")) {
    return shards::ParseItemReply(reply);
  }
  return Status(Code::kUnavailable, PrintableAscii(line.substr(1), kMaxLinkErrorBytes));
}

}  // namespace metastore::sharding
