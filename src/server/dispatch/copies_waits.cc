// The part of Waits that serves WAIT and WAITAOF.
#include <utility>

#include "resp/writer.h"
#include "server/dispatch/executor.h"
#include "server/dispatch/waits.h"

namespace metastore::server {
namespace {

std::string ReplyTo(const CopiesWait& wait, const replica::ReplicaInfo& info, int protocol) {
  std::string reply;
  resp::Writer writer(&reply, protocol);
  wait.WriteReply(info, writer);
  return reply;
}

}  // namespace

const replica::ReplicaInfo& Waits::Cluster() {
  if (!cluster_) {
    // In this order, no change can fall between the two.
    server_->replica().WatchCopies();
    cluster_ = server_->replica().Info();
  }
  return *cluster_;
}

bool Waits::Begin(Session* session, const Command* command, commands::Args args,
                  const CopiesWait& wait) {
  pipelined_[session].push_back({session->replies.AddSlot(),
                                 session->in_flight.logged_slots_end,
                                 command,
                                 {args.begin(), args.end()},
                                 wait});
  return wait.IsLikely(Cluster());
}

void Waits::ReviewCopies() {
  cluster_.reset();  // writes may have been answered since
  if (std::exchange(copies_changed_, false)) {
    for (auto next = for_copies_.begin(); next != for_copies_.end();) {
      Waiter* waiter = (next++)->second;  // Answer erases it.
      const CopiesWait& wait = std::get<CopiesWait>(waiter->state);
      waiter->timeout_reply = ReplyTo(wait, Cluster(), waiter->session->protocol);
      if (wait.Reached(Cluster())) Answer(waiter->session, waiter->timeout_reply);
    }
  }
  for (auto it = pipelined_.begin(); it != pipelined_.end();) {
    ReviewPipelined(it->first, &it->second);
    it = it->second.empty() ? pipelined_.erase(it) : std::next(it);
  }
}

// Each gets its index as soon as the writes before it are answered. If it got that only when it is
// the first, a busy connection would make every WAIT wait for a later entry than the previous one.
void Waits::ReviewPipelined(Session* session, std::deque<PipelinedWait>* waits) {
  const auto has_index = [](const PipelinedWait& each) { return each.has_index; };
  for (auto it = std::ranges::partition_point(*waits, has_index); it != waits->end(); ++it) {
    if (it->logged_slots_end > 0 && !session->replies.IsFilled(it->logged_slots_end - 1)) break;
    it->wait.index = Cluster().applied_index + Cluster().unapplied_messages;
    it->has_index = true;
  }
  for (; !waits->empty() && session->replies.IsFirst(waits->front().slot); waits->pop_front()) {
    PipelinedWait& first = waits->front();
    const std::vector<std::string_view> args(first.args.begin(), first.args.end());
    std::string reply = ReplyTo(first.wait, Cluster(), session->protocol);
    if (first.wait.Reached(Cluster()) || session->is_dismissed()) {
      executor_->Count(*session, *first.command, args, reply, /*ns=*/0);
      std::move(first.slot).Fill(std::move(reply));
      sessions_->MarkDirty(session);
      continue;
    }
    Waiter* waiter =
        NewWaiter(session, std::move(first.slot), first.command, args, first.wait.timeout_ms);
    waiter->state = first.wait;
    waiter->timeout_reply = std::move(reply);
    for_copies_.emplace(waiter->number, waiter);
    CountAsBlocked(session);
  }
}

}  // namespace metastore::server
