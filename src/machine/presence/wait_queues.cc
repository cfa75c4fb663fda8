#include "machine/presence/wait_queues.h"

#include <algorithm>

#include "acl/user_store.h"
#include "base/check.h"
#include "commands/core/keys.h"
#include "commands/stream_arguments.h"
#include "commands/streams/claim_times.h"
#include "engine/core/cluster_settings.h"
#include "machine/routing/command_slot.h"
#include "resp/refusal.h"
#include "types/core/keyspace.h"

namespace metastore::replica {
namespace {

std::optional<types::Type> TypeAt(const engine::View& view, const WaitKey& key) {
  const std::optional<types::Record> record = types::Find(view, key.first, key.second);
  if (!record) return std::nullopt;
  return record->header().type;
}

std::vector<std::string> KeysOf(const Wait& wait) {
  std::vector<std::string> keys;
  for (const commands::KeyUse& key : commands::FindKeys(*wait.spec, wait.Args())) {
    keys.push_back(wait.args[static_cast<size_t>(key.position)]);
  }
  return keys;
}

}  // namespace

size_t WaitBytes(commands::Args args) {
  constexpr size_t kArgumentOverheadBytes = 256;
  size_t bytes = 0;
  for (const std::string_view arg : args) bytes += 3 * arg.size() + kArgumentOverheadBytes;
  return bytes;
}

WaitQueues::WaitQueues(engine::Engine* engine, commands::CommandFinder find_command,
                       ContestedKeys* contested, Runner run)
    : engine_(engine), find_command_(find_command), contested_(contested), run_(std::move(run)) {}

WaitQueues::~WaitQueues() = default;

void WaitQueues::Reload() {
  Result<WaitRecords> records = ReadWaitRecords(txn(), find_command_);
  CHECK_OK(records.status());
  const std::map<WaitId, Member> before = std::exchange(members_, {});
  const bool served_own = records->served[own_node_] != served_[own_node_];
  served_ = std::move(records->served);
  touched_.clear();  // an abandoned entry leaves these two behind
  ready_.clear();
  queues_.clear();
  open_.clear();
  exposed_.clear();
  users_.clear();
  shapes_.clear();
  contested_->Clear();
  bytes_ = 0;
  for (const Wait& shape : records->shapes) {
    for (const std::string& key : KeysOf(shape)) ++exposed_[key];
    shapes_[shape.id.node][shape.id.id] = shape;
  }
  for (Wait& wait : records->waits) {
    for (const std::string& key : Index(std::move(wait)).exposed) ++exposed_[key];
  }
  for (const auto& [key, round] : records->rounds) {
    const auto found = queues_.find(key);
    CHECK_MSG(found != queues_.end(), "the wait queues hold a round for a key without waits");
    found->second.round = found->second.stored = round;
    open_[{round.index, round.order}] = &found->second;
    ++exposed_[key.second];
    ++calls_;
  }
  for (auto& [key, queue] : queues_) PublishContest(&queue);
  for (const auto& [id, member] : before) {
    if (id.node != own_node_ || members_.contains(id)) continue;
    txn().events().WaitEnded(id.id, served_own ? resp::kLostWait.Reply() : "");
    ++ended_waits_;
  }
}

void WaitQueues::BeginEntry(uint64_t index) {
  index_ = index;
  served_bytes_ = 0;
}

void WaitQueues::OnTouch(int db, std::string_view key) {
  const auto found = queues_.find(WaitKeyView(db, key));
  if (found != queues_.end()) MarkTouched(&found->second);
}

void WaitQueues::OnTouchDatabase(int db) {
  for (auto it = queues_.lower_bound(WaitKeyView(db, ""));
       it != queues_.end() && it->first.first == db; ++it) {
    MarkTouched(&it->second);
  }
}

void WaitQueues::MarkTouched(Queue* queue) {
  if (std::exchange(queue->touched, true)) return;
  touched_.push_back(queue);
  txn().OnRollback([this] {
    touched_.back()->touched = false;
    touched_.pop_back();
  });
}

WaitQueues::Member& WaitQueues::Index(Wait added) {
  Member& member = members_[added.id];
  member.wait = std::move(added);
  const Wait& wait = member.wait;
  const std::vector<std::string_view> args = wait.Args();
  member.blocking = commands::BlockingOf(*wait.spec);
  member.bytes = WaitBytes(args) + wait.user.size();
  bytes_ += member.bytes;
  last_order_ = std::max(last_order_, wait.order);
  if (member.blocking->needs_key) {
    const std::optional<size_t> at = commands::FindReadOption(args, "GROUP");
    const std::optional<commands::ClaimOptions> claim = commands::FindClaimOptions(args);
    member.claims = claim.has_value();
    if (claim) {
      member.reader = {std::string(claim->group), claim->min_idle_ms};
    } else if (at && *at + 1 < args.size()) {
      member.reader = {std::string(args[*at + 1]), INT64_MAX};
    }
  }
  for (std::string& key : commands::KeysWaitedFor(*member.blocking, *wait.spec, args)) {
    auto& [name, queue] = *queues_.try_emplace({wait.db, std::move(key)}).first;
    queue.key = &name;
    queue.members.emplace_hint(queue.members.end(), wait.place(), &member);
    ++queue.nodes[wait.id.node];
    queue.consumers += member.blocking->needs_key;
    if (member.blocking->needs_key) ++queue.readers[member.reader];
    member.queues.push_back(&queue);
  }
  if (std::vector<std::string> keys = KeysOf(wait); keys.size() > 1)
    member.exposed = std::move(keys);
  return member;
}

bool WaitQueues::Add(Wait wait) {
  const size_t bytes = WaitBytes(wait.Args()) + wait.user.size();
  if (bytes > kMaxWaitBytes || bytes_ + bytes > kMaxWaitQueueBytes) return false;
  if (members_.contains(wait.id)) return false;
  wait.order = txn().NewVersion();
  PutWait(txn(), wait);
  const Member& member = Index(std::move(wait));
  for (const std::string& key : member.exposed) Expose(key, true);
  for (Queue* queue : member.queues) {
    queue->may_exist = member.blocking->needs_key;  // the command has just found nothing
    MakeReady(queue);
  }
  return true;
}

void WaitQueues::Renew(uint64_t node, const Renewal& renewal) {
  const auto found = members_.find({node, renewal.id});
  if (found == members_.end() || found->second.blocking->needs_key) return;
  Wait& wait = found->second.wait;
  if (renewal.rank <= wait.rank) return;
  const Wait::Place before = wait.place();
  wait.order = std::max(wait.order, renewal.order);
  wait.rank = renewal.rank;
  wait.variation = renewal.variation;
  PutRenewal(txn(), wait);
  for (Queue* queue : found->second.queues) {
    auto moved = queue->members.extract(before);
    moved.key() = wait.place();
    queue->members.insert(queue->members.end(), std::move(moved));
    if (queue->round.index != 0) MakeReady(queue);
  }
}

// The keys of a shape are exposed, because the items that use it do not name them.
void WaitQueues::AddShape(Wait shape) {
  const WaitId id = shape.id;
  if (WaitBytes(shape.Args()) > kMaxWaitBytes || FindShape(id) != nullptr) return;
  PutShape(txn(), shape);
  for (const std::string& key : KeysOf(shape)) Expose(key, true);
  shapes_[id.node][id.id] = std::move(shape);
  if (shapes_[id.node].size() > kMaxShapesPerNode) DropOldestShape(id.node);
  changed_ = true;
}

const Wait* WaitQueues::FindShape(WaitId id) const {
  const auto of_node = shapes_.find(id.node);
  if (of_node == shapes_.end()) return nullptr;
  const auto found = of_node->second.find(id.id);
  return found == of_node->second.end() ? nullptr : &found->second;
}

void WaitQueues::DropOldestShape(uint64_t node) {
  std::map<uint64_t, Wait>& shapes = shapes_[node];
  const Wait& oldest = shapes.begin()->second;
  DeleteShape(txn(), oldest.id);
  for (const std::string& key : KeysOf(oldest)) Expose(key, false);
  shapes.erase(shapes.begin());
  if (shapes.empty()) shapes_.erase(node);
}

void WaitQueues::DropShapes(uint64_t node) {
  while (HasShapes(node)) DropOldestShape(node);
}

void WaitQueues::End(Member* member, std::string_view reply) {
  const WaitId id = member->wait.id;
  DeleteWait(txn(), member->wait);
  if (!reply.empty()) PutServed(txn(), id.node, ++served_[id.node]);
  if (id.node == own_node_) {
    txn().events().WaitEnded(id.id, reply);
    ++ended_waits_;
  }
  for (const std::string& key : member->exposed) Expose(key, false);
  for (Queue* queue : member->queues) {
    queue->members.erase(member->wait.place());
    if (--queue->nodes[id.node] == 0) queue->nodes.erase(id.node);
    queue->consumers -= member->blocking->needs_key;
    if (member->blocking->needs_key && --queue->readers[member->reader] == 0) {
      queue->readers.erase(member->reader);
    }
    MakeReady(queue);
  }
  bytes_ -= member->bytes;
  members_.erase(id);
  changed_ = true;
}

void WaitQueues::Expose(const std::string& key, bool more) {
  const size_t count = more ? exposed_[key]++ : --exposed_[key];
  if (count > 0) return;
  SetExposed(txn(), key, more);
  if (!more) exposed_.erase(key);
}

void WaitQueues::Cancel(WaitId id) {
  if (const auto found = members_.find(id); found != members_.end()) End(&found->second, {});
}

bool WaitQueues::Has(uint64_t node) const {
  const auto first = members_.lower_bound({node, 0});
  return first != members_.end() && first->first.node == node;
}

void WaitQueues::CancelAll(uint64_t node) {
  while (Has(node)) End(&members_.lower_bound({node, 0})->second, {});
}

void WaitQueues::CancelUnservable() {
  for (auto next = members_.begin(); next != members_.end();) {
    Member& member = (next++)->second;
    if (!IsServable(member.wait)) End(&member, {});
  }
}

void WaitQueues::Confirm(uint64_t node, uint64_t index) {
  for (const auto& [position, queue] : open_) {
    if (position.first > index) break;
    if (queue->round.vouched.insert(node).second) MakeReady(queue);
  }
}

void WaitQueues::GiveUp(uint64_t index) {
  std::set<uint64_t> silent;
  for (const auto& [position, queue] : open_) {
    if (position.first > index) break;
    for (const auto& [node, waits] : queue->nodes) {
      if (!queue->round.vouched.contains(node)) silent.insert(node);
    }
  }
  for (const uint64_t node : silent) CancelAll(node);
}

void WaitQueues::MakeReady(Queue* queue) {
  if (!std::exchange(queue->ready, true)) ready_.push_back(queue);
}

void WaitQueues::StartRounds(const Round& cause) {
  for (Queue* queue : touched_) {
    queue->touched = false;
    Round& round = queue->round;
    if (&round == &cause) continue;
    // A chain of BLMOVEs keeps the index of the first write, whose reply waits for all of it.
    if (round.index == 0 || cause.index < round.index) round.index = cause.index;
    round.vouched.insert(cause.vouched.begin(), cause.vouched.end());
    MakeReady(queue);
  }
  touched_.clear();
}

// Works through ready_ until it is empty. A served BLMOVE writes another key, whose queue then
// joins the list with the confirmations of the round that caused the write. A queue stays marked as
// ready while it is served, so the waits that end meanwhile do not add it again. Afterwards a round
// is still open only if it has stopped at a wait whose node has not vouched.
bool WaitQueues::ServeReady(uint64_t voucher) {
  changed_ = true;
  txn().events().set_origin({});
  Round cause;
  cause.index = index_;
  if (voucher != 0) cause.vouched.insert(voucher);
  StartRounds(cause);
  bool left_open = false;
  for (; !ready_.empty(); ready_.pop_front()) {
    Queue* queue = ready_.front();
    if (queue->round.index != 0 && ServeQueue(queue)) queue->round = {};
    left_open |= queue->round.index != 0;
    StoreRound(queue);
    PublishContest(queue);
    queue->ready = false;
    if (queue->members.empty()) queues_.erase(queues_.find(*queue->key));
  }
  return left_open;
}

// Offers the key to its waits in their order, and skips pops of another type. No wait may overtake
// one that could be served, so the first such wait that lacks its node's confirmation stops the
// walk. The walk ends early when the key holds nothing to pop and every XREADGROUP is ruled out:
// one that finds nothing rules out the readers of its group that would find no more.
bool WaitQueues::ServeQueue(Queue* queue) {
  std::optional<types::Type> type = TypeAt(txn(), *queue->key);
  // Before version 10, every reader with CLAIM ran.
  const bool drains_claims = txn().machine_version() >= engine::kBoundedWork;
  Drained drained;
  size_t ruled_out = 0;  // of the consumers
  for (auto next = queue->members.begin(); next != queue->members.end();) {
    if (type != types::Type::kList && type != types::Type::kZset && queue->consumers == ruled_out)
      break;
    Member* member = (next++)->second;
    const bool drains = !member->reader.first.empty() && (drains_claims || !member->claims);
    const auto group = drains ? drained.find(member->reader.first) : drained.end();
    const bool may_proceed = member->blocking->needs_key
                                 ? group == drained.end() || member->reader.second < group->second
                                 : type == member->blocking->waits_for;
    if (!may_proceed) continue;
    switch (OfferTo(member, queue->round)) {
      case Offer::kUnconfirmed:
        return false;
      case Offer::kNothing:
        if (drains) {
          const size_t members = Drain(*queue, *member, &drained);
          if (drains_claims) ruled_out += members;
        }
        break;
      case Offer::kEnded:
        type = TypeAt(txn(), *queue->key);
        break;
    }
  }
  queue->may_exist = type.has_value();
  return true;
}

size_t WaitQueues::Drain(const Queue& queue, const Member& member, Drained* drained) {
  const auto& [group, min_idle_ms] = member.reader;
  const auto [before, is_first] = drained->try_emplace(group, min_idle_ms);
  size_t members = 0;
  for (auto it = queue.readers.find(member.reader);
       it != queue.readers.end() && it->first.first == group; ++it) {
    if (is_first || it->first.second < before->second) members += it->second;
  }
  before->second = min_idle_ms;
  return members;
}

// The command runs under a save point. Its effects stay only if its node has vouched, its user is
// permitted, it has found something, and the reply fits the entry. Otherwise the run leaves no
// trace, and the keys that it has touched start no rounds.
WaitQueues::Offer WaitQueues::OfferTo(Member* member, const Round& round) {
  if (!IsServable(member->wait)) {
    End(member, {});  // its node retries it, and that try is held or refused
    return Offer::kEnded;
  }
  const bool vouched = round.vouched.contains(member->wait.id.node);
  // A pop is sure to find an element. Only running XREADGROUP shows whether it finds an entry.
  if (!vouched && !member->blocking->needs_key) return Offer::kUnconfirmed;
  bool kept = vouched && IsPermitted(member->wait);
  const std::optional<std::string> reply = run_(member->wait, [&](std::string_view result) {
    return kept = kept && !commands::FoundNothing(result) &&
                  served_bytes_ + result.size() <= kMaxServedBytesPerEntry;
  });
  if (reply && kept) {
    served_bytes_ += reply->size();
    StartRounds(round);
    End(member, *reply);
    return Offer::kEnded;
  }
  for (Queue* queue : touched_) queue->touched = false;
  touched_.clear();
  if (reply && commands::FoundNothing(*reply)) return Offer::kNothing;
  if (!vouched) return Offer::kUnconfirmed;
  End(member, {});  // its node retries it, or reports the missing permission
  return Offer::kEnded;
}

bool WaitQueues::IsServable(const Wait& wait) {
  const engine::SlotStates* const states = engine::SlotStatesOf(txn());
  if (states == nullptr) return true;
  routing::Demand demand(find_command_, engine::SettingsOf(txn()).change_stream);
  demand.Add(*wait.spec, wait.Args());
  return demand.Judge(*states) == routing::Verdict::kRun;
}

bool WaitQueues::IsPermitted(const Wait& wait) {
  auto cached = users_.find(wait.user);
  if (cached == users_.end()) {
    std::optional<commands::User> user = commands::FindUser(txn(), wait.user, find_command_);
    if (!user) return false;
    cached = users_.emplace(wait.user, std::move(*user)).first;
  }
  return cached->second
      .Check({wait.spec, nullptr}, wait.Args(), {wait.db, engine::SettingsOf(txn()).change_stream})
      .ok();
}

void WaitQueues::StoreRound(Queue* queue) {
  Round& round = queue->round;
  const bool open = round.index != 0;
  const bool needs_this_node =
      open && queue->nodes.contains(own_node_) && !round.vouched.contains(own_node_);
  if (needs_this_node && !queue->called) ++calls_;
  queue->called = needs_this_node;
  if (round == queue->stored) return;
  if (open != (queue->stored.index != 0)) Expose(queue->key->second, open);
  if (open && round.order == 0) round.order = txn().NewVersion();
  open_.erase({queue->stored.index, queue->stored.order});
  if (open) open_[{round.index, round.order}] = queue;
  PutRound(txn(), *queue->key, round);
  queue->stored = round;
}

void WaitQueues::PublishContest(Queue* queue) {
  const bool own = queue->nodes.contains(own_node_);
  const bool shared = own && queue->nodes.size() > 1;
  if (shared && !queue->shared) ++shared_keys_;
  queue->shared = shared;
  const bool contested = shared || (own && (queue->may_exist || queue->round.index != 0));
  if (contested != queue->contested) contested_->Set(*queue->key, contested);
  queue->contested = contested;
}

}  // namespace metastore::replica
