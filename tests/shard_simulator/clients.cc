#include "tests/shard_simulator/clients.h"

#include <algorithm>
#include <utility>

#include "commands/core/command_table.h"
#include "machine/routing/fences.h"
#include "machine/shards/published.h"
#include "tests/shard_simulator/shard_node.h"
#include "tests/support/reply_parser.h"

namespace metastore::sharding {
namespace {

constexpr int kKeys = 12;
constexpr int64_t kPatienceMs = 3000;
constexpr int64_t kThinkMs = 8;
constexpr int kAttempts = 20;

resp::Value Parse(std::string_view bytes) {
  resp::Value value;
  CHECK(resp::ParseValue(&bytes, &value) == resp::ParseResult::kValue);
  return value;
}

}  // namespace

Clients::Clients(World* world, int count, bool ignores_slots)
    : world_(*world), ignores_slots_(ignores_slots), keys_(kKeys), running_(count) {
  for (size_t i = 0; i < keys_.size(); ++i) {
    keys_[i].name = "{" + std::to_string(i) + "}";
    keys_[i].slot = KeySlot(keys_[i].name);
  }
  for (int i = 0; i < count; ++i) world_.tasks().Spawn([this] { RunClient(); });
}

void Clients::RunClient() {
  static constexpr void (Clients::*kOperations[])(Key*) = {
      &Clients::Append, &Clients::Append, &Clients::Append,       &Clients::Append,
      &Clients::Read,   &Clients::Read,   &Clients::ReadRevision, &Clients::TakeLock,
      &Clients::Read,   &Clients::Read,   &Clients::WatchExpiry,  &Clients::AddToFilter};
  Random& random = world_.random();
  while (!stopping_ && !world_.tasks().stopped()) {
    Key* const key = &keys_[random.Uniform(keys_.size())];
    (this->*kOperations[random.Uniform(std::size(kOperations))])(key);
    world_.tasks().Wait(1 + static_cast<int64_t>(random.Uniform(kThinkMs)));
  }
  --running_;
}

void Clients::Redirect(Key* key, Address from) {
  const ShardNode* const node = world_.Find(from);
  if (node == nullptr) return;
  const std::shared_ptr<const shards::ShardMap> map = shards::PublishedOf(node->interest()).map();
  if (map != nullptr) key->shard = map->OwnerOf(key->slot).shard;
  ++counts_.redirects;
}

Clients::Outcome Clients::Write(Key* key, const Words& words, resp::Value* reply) {
  const Address address = world_.AnyMember(key->shard);
  ShardNode* const node = world_.FindAwake(address);
  if (node == nullptr || world_.tasks().stopped()) return Outcome::kNotRun;
  replica::BatchBuilder batch;
  // Each client has one command in flight, so every batch can begin a new round.
  routing::AddRound(++rounds_, &batch);
  batch.Add(replica::ItemKind::kWrite, 2, 0,
            std::vector<std::string_view>(words.begin(), words.end()));
  const Awaited<replica::BatchReply> answer = node->Submit(std::move(batch));
  if (!world_.tasks().Wait(kPatienceMs, [&answer] { return answer->has_value(); })) {
    return Outcome::kUnknown;
  }
  const replica::BatchReply& result = **answer;
  if (result.outcome != replica::BatchOutcome::kApplied) {
    return result.outcome == replica::BatchOutcome::kUnknown ? Outcome::kUnknown : Outcome::kNotRun;
  }
  switch (result.ends[0].routed) {
    case replica::Routed::kRan:
      *reply = Parse(result.bytes);
      if (reply->IsError()) world_.Fail(words[0] + " failed: " + reply->text);
      return Outcome::kRan;
    case replica::Routed::kMoved:
      Redirect(key, address);
      break;
    case replica::Routed::kHeld:
      ++counts_.held;
      break;
    case replica::Routed::kDeferred:
      world_.Fail(words[0] + " is a write, but was deferred");
      break;
  }
  return Outcome::kNotRun;
}

std::optional<resp::Value> Clients::Ask(Key* key, const Words& words) {
  const Address address = world_.AnyMember(key->shard);
  ShardNode* const node = world_.FindAwake(address);
  if (node == nullptr || world_.tasks().stopped()) return std::nullopt;
  const Awaited<std::unique_ptr<engine::View>> answer = node->Read();
  const auto answered = [&answer] { return answer->has_value(); };
  if ((!answered() && !world_.tasks().Wait(kPatienceMs, answered)) || **answer == nullptr) {
    return std::nullopt;
  }
  const engine::View& view = ***answer;
  if (!ignores_slots_ && !engine::IsReadable(engine::SlotStatesOf(view)->Of(key->slot))) {
    Redirect(key, address);
    return std::nullopt;
  }
  ++counts_.reads;
  commands::ReadContext context(view, 0, /*seed=*/0);
  std::string out;
  resp::Writer writer(&out, 2);
  const std::vector<std::string_view> args(words.begin(), words.end());
  CHECK_OK(server::FindCommandSpec(args[0])->handler.read(context, args, writer));
  return Parse(out);
}

// Half of the appends are retried under ONCE until their outcome is known, wherever the slot goes.
void Clients::Append(Key* key) {
  const std::string token = NewToken();
  const size_t length_before = key->length;
  const bool once = world_.random().OneIn(2);
  Words words = {"APPEND", key->name, token};
  if (once) words.insert(words.begin(), {"ONCE", token});
  bool may_have_run = false;
  for (int attempt = 0; attempt < kAttempts && (once || !may_have_run); ++attempt) {
    resp::Value reply;
    const Outcome outcome = Write(key, words, &reply);
    may_have_run |= outcome != Outcome::kNotRun;
    if (outcome == Outcome::kRan) {
      const auto length = static_cast<size_t>(reply.integer);
      if (length <= length_before) world_.Fail(token + " went before what it must follow");
      if (key->placed.emplace(token, length).first->second != length) {
        world_.Fail("a retry of " + token + " got another reply");
      }
      key->length = std::max(key->length, length);
      ++counts_.acknowledged;
      // As if the reply had been lost.
      if (!once || !world_.random().OneIn(4)) return;
    }
    world_.tasks().Wait(outcome == Outcome::kRan ? 100 : 2);
  }
  if (!may_have_run) never_ran_.insert(token);
  counts_.unknown += may_have_run && !key->placed.contains(token) ? 1 : 0;
}

void Clients::Read(Key* key) {
  const size_t length_before = key->length;
  const std::optional<resp::Value> reply = Ask(key, {"GET", key->name});
  if (!reply) return;
  if (reply->text.size() < length_before) world_.Fail("a stale read of " + key->name);
  JudgeValue(key, reply->text);
}

void Clients::JudgeValue(Key* key, const std::string& value) {
  if (!value.starts_with(key->seen) && !key->seen.starts_with(value)) {
    world_.Fail(key->name + " has two histories");
  }
  if (value.size() > key->seen.size()) key->seen = value;
  key->length = std::max(key->length, value.size());
}

void Clients::ReadRevision(Key* key) {
  const int64_t before = key->revision;
  const std::optional<resp::Value> reply = Ask(key, {"REVISION", key->name});
  if (!reply) return;
  if (reply->integer < before) world_.Fail("a stale revision of " + key->name);
  key->revision = std::max(key->revision, reply->integer);
}

void Clients::TakeLock(Key* key) {
  const int64_t before = key->fencing_token;
  resp::Value reply;
  const Words words = {"LOCK", "ACQUIRE", key->name, NewToken(), "100"};
  if (Write(key, words, &reply) != Outcome::kRan || reply.integer == 0) return;
  if (reply.integer <= before) world_.Fail("the fencing token of " + key->name + " did not grow");
  key->fencing_token = std::max(key->fencing_token, reply.integer);
  ++counts_.locks;
}

void Clients::WatchExpiry(Key* key) {
  const std::string name = key->name + NewToken();
  resp::Value reply;
  if (Write(key, {"SET", name, "1", "PX", "40"}, &reply) != Outcome::kRan) return;
  bool expired = false;
  for (int i = 0; i < kAttempts; ++i) {
    if (const std::optional<resp::Value> exists = Ask(key, {"EXISTS", name})) {
      if (expired && exists->integer == 1) world_.Fail("an expired key came back");
      expired |= exists->integer == 0;
    }
    world_.tasks().Wait(4);
  }
  counts_.expiries += expired ? 1 : 0;
}

// A filter of this capacity lists its bits.
void Clients::AddToFilter(Key* key) {
  const std::string name = key->name + "filter";
  const std::string item = NewToken();
  resp::Value reply;
  const Words words = {"BF.INSERT", name, "CAPACITY", "300000000", "ITEMS", item};
  if (Write(key, words, &reply) != Outcome::kRan) return;
  if (!key->filter_item.empty()) {
    const std::optional<resp::Value> exists = Ask(key, {"BF.EXISTS", name, key->filter_item});
    if (exists && exists->integer != 1) world_.Fail(name + " has lost an item");
  }
  key->filter_item = item;
}

void Clients::Judge() {
  for (Key& key : keys_) {
    std::optional<resp::Value> reply;
    for (int i = 0; i < kAttempts && !reply; ++i) reply = Ask(&key, {"GET", key.name});
    if (!reply) return world_.Fail("no shard serves " + key.name);
    const std::string& value = reply->text;
    if (value.size() < key.length) return world_.Fail("writes to " + key.name + " are lost");
    JudgeValue(&key, value);
    std::map<std::string, size_t> ends;
    for (size_t at = 0; at < value.size();) {
      const size_t end = value.find('>', at) + 1;
      const std::string token = value.substr(at, end - at);
      if (!ends.emplace(token, end).second) world_.Fail(token + " was applied twice");
      if (never_ran_.contains(token)) world_.Fail(token + " was refused and applied");
      at = end;
    }
    for (const auto& [token, length] : key.placed) {
      if (ends[token] != length) world_.Fail(token + " is not where its reply said");
    }
  }
}

}  // namespace metastore::sharding
