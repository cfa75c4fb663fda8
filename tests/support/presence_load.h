// Batches of waits, pushes and reports on clients, for the tests of machine/presence.
#pragma once

#include <cstdint>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "base/random.h"
#include "machine/presence/items.h"
#include "replica/replica.h"

namespace metastore::replica {

class PresenceBatch {
 public:
  PresenceBatch& Write(const std::string& line) { return Add(ItemKind::kWrite, {}, line); }
  PresenceBatch& Block(uint64_t id, const std::string& line) {
    std::string encoded;
    PutVarint(&encoded, id);
    return Add(ItemKind::kWait, {encoded, "default"}, line);
  }
  // Like Block, and also stores the command as a shape.
  PresenceBatch& Store(uint64_t id, const std::string& line) {
    std::string head;
    PutVarint(&head, id);
    return Add(ItemKind::kWait, {head + '\0', "default"}, line);
  }
  PresenceBatch& Repeat(uint64_t id, uint64_t shape, const std::string& variation = "") {
    std::string head;
    EncodeWaitRequest({.id = id, .shape = shape, .variation = variation}, &head);
    return Add(ItemKind::kWait, {head}, "");
  }
  PresenceBatch& Renew(const Renewal& renewal) {
    return Add(ItemKind::kPresence, {EncodeRenewals({renewal})}, "");
  }
  PresenceBatch& Report(PresenceOp op, const std::vector<uint64_t>& numbers = {}) {
    return Add(ItemKind::kPresence, {EncodeReport(op, numbers)}, "");
  }
  PresenceBatch& Count(const engine::ChannelCount& count) {
    std::string report = EncodeReport(PresenceOp::kSubscribers);
    AppendCount(count, &report);
    return Add(ItemKind::kPresence, {report}, "");
  }

  // `index` is near the end of the log.
  PresenceBatch& AddRandom(Random& random, uint64_t index) {
    const std::string a = " queue" + std::to_string(random.Uniform(3));
    const std::string b = " queue" + std::to_string(random.Uniform(3));
    const uint64_t id = random.Uniform(8);
    const std::string variation(random.Uniform(2), static_cast<char>(random.Uniform(2)));
    switch (random.Uniform(20)) {
      case 16:
        return Store(id, "BRPOP" + a + b + " 0");
      case 17:
        return Repeat(8 + id, 1 + random.Uniform(7), variation);
      case 18:
        return Renew(
            {id, random.OneIn(2) ? 0 : UINT64_MAX / 2, random.Uniform(index + 1), variation});
      case 19:
        return Block(
            id, "XREADGROUP GROUP g d CLAIM " + std::to_string(id) + " BLOCK 0 STREAMS feed >");
      case 0:
        return Block(id, "BLPOP" + a + b + " 0");
      case 1:
        return Block(id, "BLMOVE" + a + b + " LEFT RIGHT 0");
      case 2:
        return Block(id, "BLMPOP 0 1" + a + " LEFT COUNT 9");
      case 3:
        return Write("XGROUP CREATE feed g $ MKSTREAM")
            .Block(id, "XREADGROUP GROUP g c BLOCK 0 STREAMS feed >");
      case 4:
        return Write(random.OneIn(4) ? "DEL feed" + a : "XADD feed * f v");
      case 5:
      case 6:
        return Write("RPUSH" + a + " " + std::to_string(index));
      case 7:
      case 8:
        return Report(PresenceOp::kConfirm, {index});
      case 9:
        return random.OneIn(2) ? Report(PresenceOp::kGiveUp, {index})
                               : Report(PresenceOp::kForget, {id});
      case 10:
        return Count({static_cast<engine::ChannelKind>(id % engine::kChannelKinds), a.substr(1),
                      static_cast<uint32_t>(random.Uniform(3))});
      case 11:
        return Report(PresenceOp::kCancel, {id});
      default:
        return Report(PresenceOp::kVouch);
    }
  }

  BatchBuilder builder;

 private:
  PresenceBatch& Add(ItemKind kind, std::vector<std::string> words, const std::string& line) {
    std::istringstream in(line);
    for (std::string word; in >> word;) words.push_back(word);
    builder.Add(kind, 2, 0, std::vector<std::string_view>(words.begin(), words.end()));
    return *this;
  }
};

}  // namespace metastore::replica
