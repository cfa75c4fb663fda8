#include "machine/early_messages.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "engine/core/slot_states.h"
#include "machine/state_machine.h"
#include "machine/trial_txn.h"
#include "resp/writer.h"

namespace metastore::replica {
namespace {

// Calls `visit` for the item, or for each command of a transaction. Returns false as soon as it
// meets anything but a message, or `visit` returns false.
template <class Visit>
bool ForEachMessage(const Item& item, CommandFinder find_command, const Visit& visit) {
  const auto visit_one = [&](const Item& command) {
    if (command.kind != ItemKind::kWrite || command.args.empty()) return false;
    const commands::CommandSpec* const spec = find_command(command.args[0]);
    return spec != nullptr && TrialTxn::Publishes(*spec) && visit(*spec, command);
  };
  if (item.kind != ItemKind::kTransaction) return visit_one(item);
  if (item.args.size() != 2 || !item.args[0].empty()) return false;
  std::string_view rest = item.args[1];
  for (Item command; TakeItem(&rest, &command).ok();) {
    if (!visit_one(command)) return false;
  }
  return true;
}

}  // namespace

bool HoldsOnlyMessages(const raft::Entry& entry, CommandFinder find_command) {
  if (entry.type != raft::EntryType::kNormal || entry.Size() > kMaxEarlyEntryBytes) return false;
  // Most entries hold no message, and are not worth parsing.
  constexpr size_t kFirstCommandWithinBytes = 192;
  const std::string_view head = std::string_view(entry.Data()).substr(0, kFirstCommandWithinBytes);
  if (head.find("UBLISH") == head.npos && head.find("ublish") == head.npos) return false;
  EntryReader reader(entry.Data());
  if (!reader.ReadHeader().ok()) return false;
  if (reader.version() != engine::kMachineVersion) return false;
  const auto accept = [](const commands::CommandSpec&, const Item&) { return true; };
  Item item;
  for (BatchHeader header; reader.NextBatch(&header).ok();) {
    if (header.count == 0) return false;
    while (reader.NextItem(&item).ok()) {
      if (!ForEachMessage(item, find_command, accept)) return false;
    }
  }
  return true;
}

void StateMachine::AddHeldMessages(std::vector<raft::Entry> entries) {
  std::deque<raft::Entry>& waiting = early_.waiting;
  if (!waiting.empty() && waiting.back().term != entries.front().term) waiting.clear();
  std::ranges::move(entries, std::back_inserter(waiting));
}

std::shared_ptr<const engine::CommitEvents> StateMachine::PublishNext(
    std::vector<LaneReply>* replies) {
  const engine::Txn& state = engine_->txn();
  std::deque<raft::Entry>& waiting = early_.waiting;
  while (!waiting.empty() &&
         raft::Position{waiting.front().term, waiting.front().index} <= applied_)
    waiting.pop_front();
  // A term begins with an empty entry, so the entries that lead up to this one have its term.
  const raft::Position last =
      early_.published.term == applied_.term ? std::max(early_.published, applied_) : applied_;
  if (waiting.empty() || waiting.front().term != last.term ||
      waiting.front().index != last.index + 1 || event_bytes() > 0) {
    return nullptr;
  }
  const raft::Entry entry = std::move(waiting.front());
  waiting.pop_front();
  // Apply might turn these messages away.
  if (engine::SlotStatesOf(state) != nullptr || !gate_.dropped().empty()) return nullptr;

  static const engine::Interest kNobody;
  const engine::Interest* const interest = engine_->txn().events().listeners();
  TrialTxn txn(state, {}, interest != nullptr ? *interest : kNobody, 0, /*may_publish=*/true);
  std::map<raft::NodeId, BatchHeader> last_batches = early_.last_batches;
  std::vector<std::pair<uint64_t, LaneReply>> answers;
  EntryReader reader(entry.Data());
  reader.ReadHeaderOrEnd();
  for (BatchHeader header; reader.NextBatch(&header).ok();) {
    // Repeats, gaps and new sessions are left to Apply.
    const auto session = sessions_.find(header.node);
    if (session == sessions_.end() || session->second.incarnation != header.incarnation)
      return nullptr;
    const BatchHeader before = std::exchange(last_batches[header.node], header);
    const uint64_t published_seq = before.incarnation == header.incarnation ? before.seq : 0;
    if (header.seq != std::max(session->second.seq, published_seq) + 1) return nullptr;
    const bool own = header.node == node_ && header.incarnation == incarnation_;
    LaneReply answer = {header.lane, {}};
    if (!PublishBatch(header, own, &reader, &txn, &answer.reply)) return nullptr;
    if (own) answers.emplace_back(header.seq, std::move(answer));
  }
  early_.published = {entry.term, entry.index};
  early_.last_batches = std::move(last_batches);
  for (auto& [seq, answer] : answers) {
    if (Abandon(seq)) replies->push_back(std::move(answer));
  }
  static const auto kNone = std::make_shared<const engine::CommitEvents>();
  const std::shared_ptr<const engine::CommitEvents> events = txn.events().TakeGathered(0);
  return events != nullptr ? events : kNone;
}

bool StateMachine::PublishBatch(const BatchHeader& header, bool own, EntryReader* reader,
                                TrialTxn* txn, BatchReply* reply) {
  reply->ticket = header.ticket;
  CommandTimer timer(clock_);
  timer.Restart();
  std::string replies;
  size_t count = 0;
  const auto publish = [&](const commands::CommandSpec& spec, const Item& command) {
    resp::Writer writer(&replies, command.protocol);
    ++count;
    if (!CheckItem(command, find_command_).ok() ||
        !txn->Try({.kind = commands::Route::kTrial}, spec, command.db, command.args, writer, own)) {
      return false;
    }
    if (own) timer.EndCommand(spec, command.args, /*reply_bytes=*/0, own_clients_);
    return true;
  };
  while (reader->NextItem(&item_).ok()) {
    const auto number = static_cast<uint32_t>(reply->ends.size());
    txn->events().set_origin(own ? engine::Origin{header.lane, number, header.ticket}
                                 : engine::Origin());
    replies.clear();
    count = 0;
    if (!ForEachMessage(item_, find_command_, publish)) return false;
    if (!own) continue;
    if (item_.kind == ItemKind::kTransaction)
      resp::Writer(&reply->bytes, item_.protocol).Array(count);
    reply->bytes += replies;
    reply->ends.push_back({reply->bytes.size()});
    timer.EndItem(reply);
  }
  return true;
}

}  // namespace metastore::replica
