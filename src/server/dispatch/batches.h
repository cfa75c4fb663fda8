// Batches: the commands of one io loop that run in the log. They gather in an open batch, which is
// handed over when it is full or at the end of a turn, and stay in the books until its answer
// comes.
//
// It is the only door into the log: however a write has come here, Refusal decides whether it
// enters. Batches are numbered by tickets, so the answer to one is found by its place. Owning
// loop only.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "commands/core/command_table.h"
#include "commands/core/slow_command.h"
#include "engine/core/events.h"
#include "machine/proposal.h"
#include "replica/replica.h"
#include "resp/refusal.h"
#include "server/dispatch/late_writes.h"
#include "server/node/group_commit.h"
#include "server/node/key_profile.h"
#include "server/node/queued_wait_ids.h"
#include "server/node/stats.h"
#include "server/polling/idle_writes.h"
#include "server/session/session.h"
#include "server/session/transaction.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

// A batch is handed over when it reaches either; one command may be larger.
inline constexpr size_t kMaxBatchBytes = 1 << 20;
inline constexpr uint32_t kMaxBatchItems = 4096;
// While syncs are quick, a batch of so many items is submitted before the next client's commands
// are parsed, and one of half as many waits for no other. Parsing, syncing and applying then
// overlap for different clients.
inline constexpr uint32_t kEarlyBatchItems = 256;
// Reads in the log that are under way, per loop.
inline constexpr uint32_t kMaxReadsInLog = 4096;
inline constexpr uint32_t kMaxViewCredit = 1024;
// The pause before a failed report is sent again.
inline constexpr int64_t kReportRetryNs = 100'000'000;

class Batches {
 public:
  // A command of a batch, and where its reply goes.
  struct Target {
    Session* session;
    ReplySlot slot;
    const Command* command;
    bool read = false;
    // What runs with it, where it is EXEC.
    std::vector<const Command*> queued = {};
    bool track = false;  // the keys that it reads go into a client-side cache
    // What a placeholder stands for: the reads of an EXEC, or else the command itself.
    std::unique_ptr<Transaction> reads = {};
    std::unique_ptr<ProfiledRequest> profiled = {};     // while the KeyProfile is active
    std::unique_ptr<commands::SlowCommand> asked = {};  // from Ask, for the command logs
    uint64_t counted_bytes = 0;
    IdleWrites::Signature signature = IdleWrites::kNeverIdle;
    std::unique_ptr<std::string> reply = {};  // see AddMessages
    uint8_t counted_db = 0;
  };
  struct Batch {
    uint64_t ticket = 0;
    int64_t start_ns = 0;
    int64_t submitted_ns = 0;
    uint32_t writes = 0;
    uint64_t counted_bytes = 0;
    std::vector<Target> targets;
    bool answered = false;
    bool vouches = false;                             // see QueuedWaitIds
    uint64_t last_cancellation = 0;                   // that it carries
    std::function<void(bool applied)> on_report;      // set for a report, which has no targets
    std::function<void(std::string_view)> on_answer;  // see Ask
    bool is_write = true;  // false: from Ask, and irrelevant to group commit and write latency
  };

  // Answers a command that has not run and will not.
  using Refuse = std::function<void(Target target, const resp::Refusal& refusal)>;

  // The pointers outlive the object.
  Batches(replica::Replica* replica, replica::Lane lane, const TurnClock* turn,
          GroupCommit* group_commit, LoopStats* stats, QueuedWaitIds* wait_ids,
          const LateWrites* late_writes, Refuse refuse);
  ~Batches() { group_commit_->Submitted(&loop_, 0, 0); }

  // The refusal for a write of this session, or null if it may enter the log. Every Add function
  // asks, and answers a write with the refusal instead of adding it.
  const resp::Refusal* Refusal(const Session& session, Delay delay = {}) const {
    if (IsOutdated(session)) return &WasAway(session);
    const resp::Refusal* const standing = session.pipeline.refusal();
    if (standing != nullptr || delay.since_ns == 0) return standing;
    return late_writes_->Judge(session, delay);
  }

  // The session's command, in its database and protocol. Its argument_bytes are those of `args`.
  void Add(commands::Args args, Target&& target, Delay delay = {});
  // Of the transaction's commands those that run in the log, as one item.
  void Add(const Transaction& transaction, Target&& target, Delay delay = {});
  // The messages that a trial has published, as one item. The command's answer is target.reply.
  void AddMessages(replica::BatchBuilder* messages, Target&& target, Delay delay);
  // A placeholder for target.reads (machine/logged_reads.h).
  void AddPlaceholder(Target&& target);
  // The try of a blocked client that may join the replicated queues.
  void AddWait(const replica::WaitRequest& request, Target&& target);
  // Moves a command that apply has held from its answered batch to the open one.
  void AddAgain(const replica::Item& item, uint64_t bytes, Target&& target, Delay delay);
  // Answers such a command with an error instead.
  void GiveUp(Target&& target, const resp::Refusal& refusal) {
    Answered(target);
    refuse_(std::move(target), refusal);
  }
  // The batches from now on name a new round (machine/routing/fences.h).
  void BeginRound() { ++round_; }
  // The absences of this node that the loop has dealt with (replica/intake/intake.h).
  uint64_t absences() const { return absences_; }
  void set_absences(uint64_t absences) { absences_ = absences; }
  // Whether the client connected before the last of them, and so may have given up on its input.
  bool IsOutdated(const Session& session) const { return session.pipeline.Predates(absences_); }
  bool has_open_batch() const { return builder_.count() > 0; }
  // Whether no write is open or unanswered.
  bool is_idle() const { return builder_.count() == 0 && write_batches_ == 0; }
  // Submits the open batch, and returns a ticket above those of all batches so far.
  uint64_t Mark() {
    Close();
    return next_ticket_;
  }
  // Reports count only while they may settle a write.
  bool HasUnansweredBefore(uint64_t mark) const {
    return std::ranges::any_of(batches_, [this, mark](const Batch& batch) {
      return (batch.is_write || (batch.on_report && has_undecided_writes())) && !batch.answered &&
             batch.ticket < mark;
    });
  }
  // Whether a write of unknown outcome has no applied batch after it, which would settle it.
  bool has_undecided_writes() const { return undecided_ticket_ != 0; }
  bool has_round() const { return round_ != 0; }
  bool has_writes_in_flight() const { return write_batches_ > 0; }
  // Submits items of kPresence at once, ahead of the open batch.
  void Report(const std::vector<std::string>& items, bool vouches,
              std::function<void(bool applied)> done);
  // The same for any items. Their replies are dropped.
  void Report(replica::BatchBuilder* items, bool vouches, std::function<void(bool applied)> done);
  // Asks all replicas to skip the session's commands in the log, from its first script on. That
  // takes effect only while they wait behind a long script (machine/verdicts/referee.h).
  void DropScripts(const Session& session);
  // `report` is called before each batch is submitted, and may submit reports.
  void set_before_batch(std::function<void()> report) { before_batch_ = std::move(report); }
  // Submits the open batch.
  void Flush() { Close(); }
  // What is answered like a batch of one write: LocalContext::AnswerLater.
  // If `on_answer` is given, it gets the answer, and no slot is filled.
  void Ask(const std::function<void(replica::Replica&, replica::Lane, uint64_t ticket)>& ask,
           Target&& target, std::function<void(std::string_view)> on_answer = nullptr);

  // Hands over the open batch, unless that is to wait for others (group_commit.h).
  void EndOfTurn();
  // When a turn is due for the batch that is held, or INT64_MAX.
  int64_t held_until_ns() const { return held_until_ns_; }
  void set_wake(std::function<void()> wake) { loop_.wake = std::move(wake); }
  // The session has sent a command of any kind.
  void Heard(Session* session) {
    heard_ += std::exchange(session->in_flight.heard_in, open_number_) != open_number_;
  }
  // The turn has handed over the writes of all clients that have sent anything lately.
  bool all_wait() const { return all_wait_; }
  // Until when to wait for other loops whose batches should share the next sync, or INT64_MAX.
  int64_t OthersFollowUntil() const {
    const int64_t end_ns = group_commit_->release_end_ns();
    return turn_->boot_ns() < end_ns ? end_ns : INT64_MAX;
  }
  // Whether to read the sockets before an answer that this thread has produced itself. Otherwise
  // GroupCommit would never see the callers that arrive during the sync.
  bool LooksForCallers() const {
    return open_number_ % 16 == 0 || group_commit_->expects_overlap();
  }

  bool HasRoomForRead() const;
  // For a read that apply is likely to defer. Nobody knows beforehand how much memory its View will
  // hold, so a session's credit for such reads grows only while earlier ones turn out cheap. False:
  // the read must wait until the session has nothing in the log.
  static bool TakeViewCredit(Session* session);
  // Commands that are not answered, and what they count for.
  size_t commands() const { return commands_; }
  uint64_t counted_bytes() const { return bytes_; }
  uint64_t counted_bytes(int db) const { return bytes_by_database_[static_cast<size_t>(db)]; }

  // The batch that an answer has come for; it is there until Answered(&batch).
  Batch& Find(uint64_t ticket);
  // Null: no such command is under way on this loop.
  Target* Find(const engine::Origin& origin);
  // For an event of kReported: tells the report's callback early that it is applied.
  void OnReported(const engine::Origin& origin);
  // Comes first when a batch is answered. True: it was a report, and is done with.
  bool Settle(Batch* batch, replica::BatchOutcome outcome);
  // The command is not under way any more: for each one of a batch, and then for that.
  void Answered(const Target& target);
  void Answered(Batch* batch);

 private:
  Batch* FindBatch(const engine::Origin& origin);
  // Before an item of so many bytes is added, and after it. False: the target has been refused.
  [[nodiscard]] bool Open(uint64_t bytes, Target* target, Delay delay = {});
  void BeginBatch();
  void Added(uint64_t bytes, Target&& target);
  void Count(uint64_t bytes, Target&& target, Batch* batch);
  bool IsWorthASync(uint32_t items) const;
  void Close();
  // Submits the newest batch, with the node's renewals and cancellations as its first items.
  void Submit(replica::BatchBuilder* items, bool vouches);

  replica::Replica* const replica_;
  const replica::Lane lane_;
  const TurnClock* const turn_;
  GroupCommit* const group_commit_;
  LoopStats* const stats_;
  QueuedWaitIds* const wait_ids_;
  const LateWrites* const late_writes_;
  const Refuse refuse_;
  std::function<void()> before_batch_;
  // Vouching batches of unknown outcome. They are settled when a later one is applied.
  size_t doubtful_ = 0;
  uint64_t last_doubtful_ticket_ = 0;
  uint64_t undecided_ticket_ = 0;

  replica::BatchBuilder builder_;
  Batch open_;  // what is in builder_
  GroupCommit::Loop loop_;
  int64_t held_until_ns_ = INT64_MAX;
  bool all_wait_ = false;
  uint64_t open_number_ = 1;
  size_t heard_ = 0;             // sessions, since the last batch was submitted
  size_t joined_ = 0;            // those of them that are in the open batch
  uint32_t batches_of_all_ = 0;  // in a row, in which these were the same
  std::deque<Batch> batches_;    // handed over, in order of tickets
  uint64_t next_ticket_ = 1;
  uint64_t round_ = 0;
  uint64_t absences_ = 0;
  size_t write_batches_ = 0;  // unanswered ones
  std::vector<std::vector<Target>> spare_targets_;
  uint32_t reads_ = 0;
  size_t commands_ = 0;
  uint64_t bytes_ = 0;
  std::array<uint64_t, engine::kDatabases> bytes_by_database_ = {};
};

}  // namespace metastore::server
