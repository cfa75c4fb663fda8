// The ways in which a command can wait or run. Each enumeration of the server has a function here
// that must name every value, so a new value without a row does not compile.
#include <fmt/format.h>

#include "base/memory_budget.h"
#include "machine/contention.h"
#include "tests/crossing/cell.h"

#pragma GCC diagnostic error "-Wswitch"

namespace metastore::crossing {
namespace {

using server::Session;
using server::WaitsFor;
namespace waiting = server::waiting;
using Outcome = server::Executor::Outcome;

// A row ends its own wait after this time, unless the interruption has.
constexpr int64_t kWaitNs = 300 * kMs;
const std::string kOk = "+OK";
const std::string kQueued = "+QUEUED";
const std::vector<std::string> kNothing = {"*-1\r", "$-1\r", "_\r"};

std::vector<std::string> OrNothing(const std::string& reply) {
  std::vector<std::string> replies = {reply};
  replies.insert(replies.end(), kNothing.begin(), kNothing.end());
  return replies;
}

// MULTI, the commands and EXEC, which has the effect and the reply of the last of them.
std::vector<Command> Transaction(const std::vector<Command>& commands) {
  std::vector<Command> all = {{"MULTI", {kOk}}};
  for (const Command& command : commands) all.push_back({command.line, {kQueued}});
  Command& exec = all.emplace_back(commands.back());
  exec.line = "EXEC";
  exec.replies = OrNothing(exec.replies[0]);
  return all;
}

std::vector<Command> Watched(std::vector<Command> commands) {
  commands.insert(commands.begin(), {"WATCH {a}watched", {kOk}});
  return commands;
}

Command Pop(const std::string& timeout_s) {
  return {"BLMOVE {a}jobs {a}taken LEFT LEFT " + timeout_s, OrNothing("job"), "LLEN {a}taken"};
}

void PushLater(Cell& cell) {
  cell.After(kWaitNs, [&cell] { cell.cluster.Write("RPUSH {a}jobs job job"); });
}

void Lag(Cell& cell, int64_t ns) {
  cell.cluster.machine(kFrontNode).apply_lags_until_ns = cell.cluster.now_ns() + ns;
}

Row Postponed(const std::string& name, WaitsFor cause,
              const std::function<void(Cell&, const Cell::Condition&)>& play) {
  const auto reached = [cause](const Session& session) {
    return session.pipeline.waits_for() == cause;
  };
  return {name, [=](Cell& cell) { play(cell, reached); }};
}

std::optional<Row> RowOf(WaitsFor cause) {
  using Reached = const Cell::Condition&;
  switch (cause) {
    case WaitsFor::kNothing:
      break;
    case WaitsFor::kReads:
      return Postponed("write behind a read", cause, [](Cell& cell, Reached reached) {
        cell.Alone({cell.Read(), cell.Write()}, reached);
      });
    case WaitsFor::kLog:
      return Postponed("WATCH behind a write", cause, [](Cell& cell, Reached reached) {
        cell.Pipeline(Watched(Transaction({cell.Write()})), reached);
      });
    case WaitsFor::kPause:
      return Postponed("CLIENT PAUSE", cause, [](Cell& cell, Reached reached) {
        cell.Alone([&] { cell.admin.Ask("CLIENT PAUSE 300 WRITE"); }, {cell.Write()}, reached);
      });
    case WaitsFor::kReplies:
      return Postponed("command that awaits all replies", cause, [](Cell& cell, Reached reached) {
        cell.Pipeline({{"CLIENT NO-TOUCH OFF", {kOk}}}, reached);
      });
    case WaitsFor::kUsers:
      return Postponed("unknown users", cause, [](Cell& cell, Reached reached) {
        const auto forget = [&] {
          cell.cluster.front().server().knows_users = false;
          cell.cluster.front().server().clients().Visit(
              cell.client_id(),
              [](Session* session, auto* /*waker*/) { session->login.cleared = 0; });
        };
        cell.Alone(forget, {cell.Write()}, reached);
      });
    case WaitsFor::kSpace:
      return Postponed("throttled write", cause, [](Cell& cell, Reached reached) {
        const auto throttle = [&] {
          cell.cluster.front().board().hold_writes_until_ns = cell.cluster.now_ns() + kWaitNs;
        };
        cell.Alone(throttle, {cell.Write()}, reached);
      });
    case WaitsFor::kRoomInLog:
      return Postponed("full log", cause, [](Cell& cell, Reached reached) {
        cell.ChangeLimits([](server::Settings& settings) { settings.max_inflight_bytes = 1; });
        cell.Alone({cell.Write(), cell.Write(), cell.Write()}, reached);
      });
    case WaitsFor::kSettings:
      return Postponed("CONFIG SET", cause, [](Cell& cell, Reached reached) {
        cell.Pipeline({{"CONFIG SET maxmemory-policy volatile-ttl", {kOk}}}, reached);
      });
    case WaitsFor::kSlots:
      return Postponed("frozen slot", cause, [](Cell& cell, Reached reached) {
        cell.cluster.BecomeShard();
        const auto freeze = [&] {
          cell.cluster.Move("freeze");
          cell.cluster.RunFor(10 * kMs);
          cell.After(kWaitNs, [&cell] { cell.cluster.Move("abort"); });
        };
        cell.Alone(freeze, {cell.Write()}, reached);
      });
    case WaitsFor::kIntake:
      return Postponed("handover", cause, [](Cell& cell, Reached reached) {
        const auto transfer = [&] {
          cell.cluster.Transfer();
          cell.cluster.RunFor(5 * kMs);
        };
        cell.Alone(transfer, {cell.Write()}, reached);
      });
    case WaitsFor::kResumption:
      return Postponed(
          "administrative command after a pause", cause, [](Cell& cell, Reached reached) {
            // The raft role corrects this in its next turn.
            const auto resume = [&] { cell.cluster.front().intake().open_until_ns = 1; };
            cell.Alone(resume, {{"CONFIG GET maxclients", {"maxclients"}}}, reached);
          });
    case WaitsFor::kRate:
      return Postponed("user above its rate", cause, [](Cell& cell, Reached reached) {
        const auto delay = [&] {
          server::Server& server = cell.cluster.front().server();
          server.clients().Visit(cell.client_id(), [&](Session* session, auto* /*waker*/) {
            session->account.cleared = 0;
            session->account.due_ns = server.clock().BootNs() + kWaitNs;
          });
        };
        cell.Alone(delay, {cell.Write()}, reached);
      });
    case WaitsFor::kRace:
      return Postponed("EXEC that yields", cause, [](Cell& cell, Reached reached) {
        auto& contention = cell.cluster.front().interest().Shared<replica::Contention>();
        for (int i = 0; i < replica::Contention::kMinLosses; ++i) {
          contention.OnRace("{a}watched", 2, /*has_won=*/false, cell.cluster.now_ns() + kWaitNs);
        }
        cell.Pipeline(Watched(Transaction({cell.Write()})), reached);
      });
  }
  return std::nullopt;
}

template <class State>
bool IsIn(const Session& session) {
  return session.waiter != nullptr && session.waiter->Is<State>();
}

Row RowOf(const waiting::Trying& /*state*/) {
  return {"XREAD that is tried", [](Cell& cell) {
            cell.After(kWaitNs, [&cell] { cell.cluster.Write("XADD {a}stream * field entry"); });
            cell.Pipeline({{"XREAD BLOCK 4000 STREAMS {a}stream 0", OrNothing("entry")}},
                          IsIn<waiting::Trying>);
          }};
}

Row RowOf(const waiting::Watching& /*state*/) {
  return {"waiter for a lock", [](Cell& cell) {
            cell.cluster.WriteNow("LOCK ACQUIRE {a}lock holder 60000");
            cell.After(kWaitNs, [&cell] { cell.cluster.Write("LOCK RELEASE {a}lock holder"); });
            cell.Pipeline({{"LOCK ACQUIRE {a}lock waiter 60000 WAIT 4000", OrNothing(":")}},
                          IsIn<waiting::Watching>);
          }};
}

Row RowOf(const waiting::Untried& /*state*/) {
  return {"repeated poll", [](Cell& cell) {
            const auto poll = [&] {
              for (int i = 0; i < 2; ++i) cell.client.Ask(Pop("0.4").line);
              PushLater(cell);
            };
            cell.Alone(poll, {Pop("0.4")}, IsIn<waiting::Untried>);
          }};
}

Row RowOf(const waiting::Unqueued& /*state*/) {
  return {"pop that has lost its place", [](Cell& cell) {
            // The pause delays the try that follows.
            cell.After(50 * kMs, [&cell] {
              cell.Administer("CLIENT PAUSE 200 WRITE");
              cell.cluster.front().server().clients().CancelWaitsBefore(UINT64_MAX);
            });
            PushLater(cell);
            cell.Pipeline({Pop("4")}, [](const Session& session) {
              return IsIn<waiting::Unqueued>(session) && session.usage.blocked;
            });
          }};
}

Row RowOf(const waiting::Joining& /*state*/) {
  return {"pop that finds an element", [](Cell& cell) {
            cell.cluster.WriteNow("RPUSH {a}jobs job job");
            cell.Pipeline({Pop("4")}, IsIn<waiting::Joining>);
          }};
}

Row RowOf(const waiting::Queued& /*state*/) {
  return {"queued pop", [](Cell& cell) {
            PushLater(cell);
            cell.Pipeline({Pop("4")}, IsIn<waiting::Queued>);
          }};
}

Row RowOf(const waiting::Leaving& /*state*/) {
  return {"pop that times out while a push is in flight", [](Cell& cell) {
            cell.After(60 * kMs, [&cell] {
              Lag(cell, 100 * kMs);
              cell.Administer("RPUSH {a}jobs job job");
            });
            cell.Pipeline({Pop("0.1")}, IsIn<waiting::Leaving>);
          }};
}

Row RowOf(const server::CopiesWait& /*state*/) {
  return {"WAIT", [](Cell& cell) {
            cell.cluster.machine(3).disk_hangs_until_ns = cell.cluster.now_ns() + kWaitNs;
            const Command wait = {"WAIT 2 4000", {":2\r", ":1\r"}};
            cell.Pipeline({wait, cell.Write(), wait}, IsIn<server::CopiesWait>);
          }};
}

// It becomes an orphan in the columns that close the connection, where nobody can see it any more.
Row RowOf(const waiting::Orphaned& /*state*/) {
  return {"lone pop", [](Cell& cell) {
            PushLater(cell);
            cell.Alone({Pop("4")}, IsIn<waiting::Joining>);
          }};
}

void AddLargeList(Cell& cell) {
  Line push = "RPUSH {a}large";
  for (int i = 0; i < 6; ++i) push += " " + std::string(50'000, 'x');
  cell.cluster.WriteNow(push + " last");
}

const Command kLargeRead = {"LRANGE {a}large 0 -1", {"last"}};

bool IsInLog(const Session& session) { return session.in_flight.in_log > 0; }

std::optional<Row> RowOf(Outcome outcome) {
  switch (outcome) {
    case Outcome::kReplied:
      return Row{"read", [](Cell& cell) { cell.Alone({cell.Read()}, &Session::has_reads); }};
    case Outcome::kLarge:
      return Row{"streamed reply", [](Cell& cell) {
                   AddLargeList(cell);
                   cell.Pipeline({kLargeRead}, [](const Session& session) {
                     return session.replies.stream() != nullptr;
                   });
                 }};
    case Outcome::kMetOverdue:
      return Row{"read of a key that is due", [](Cell& cell) {
                   const auto expire = [&] {
                     cell.cluster.WriteNow("SET {a}due 1 PX 10");
                     cell.cluster.RunFor(20 * kMs);
                     cell.cluster.front().has_logged_time = false;
                   };
                   cell.Alone(expire, {{"GET {a}due", kNothing}},
                              [&cell](const Session& /*session*/) {
                                return cell.cluster.front().has_logged_time;
                              });
                 }};
    case Outcome::kInJob:
      return Row{"read from the disk", [](Cell& cell) {
                   const auto cool = [&] {
                     cell.cluster.front().cold_family = engine::Family::kMeta;
                     cell.cluster.front().HoldDisk(true);
                     cell.After(kWaitNs, [&cell] { cell.cluster.front().HoldDisk(false); });
                   };
                   cell.Alone(cool, {cell.Read()}, [](const Session& session) {
                     return session.in_flight.job != nullptr;
                   });
                 }};
    case Outcome::kLater:
      return Row{"EXEC with a local command that answers later", [](Cell& cell) {
                   std::vector<Command> commands = Transaction({cell.Read()});
                   commands.insert(commands.end() - 1, {"CONFIG SET timeout 0", {kQueued}});
                   cell.Alone(commands, IsInLog);
                 }};
    case Outcome::kNeedsLog:
      return Row{"EXEC whose reads need the log", [](Cell& cell) {
                   AddLargeList(cell);
                   MemoryBudget::SetReadPoolBytes(256 << 10);
                   cell.Alone(Watched(Transaction({kLargeRead, kLargeRead, cell.Read()})), IsInLog);
                 }};
  }
  return std::nullopt;
}

std::optional<Row> RowOf(replica::Routed routed) {
  const auto was_routed = [routed](Cell& cell) {
    return [&cell, routed](const Session& /*session*/) {
      return cell.cluster.front().routes.contains(routed);
    };
  };
  // The node submits the pipeline before it has applied the first steps of the move.
  const auto move = [was_routed](Cell& cell, bool is_released) {
    cell.cluster.BecomeShard();
    Lag(cell, 20 * kMs);
    cell.cluster.Move("freeze");
    if (is_released) cell.cluster.Move("release");
    cell.cluster.RunFor(5 * kMs);
    cell.After(kWaitNs, [=, &cell] { cell.cluster.Move(is_released ? "return" : "abort"); });
    cell.Pipeline({cell.Write()}, was_routed(cell));
  };
  switch (routed) {
    case replica::Routed::kRan:
      return Row{"write", [](Cell& cell) { cell.Pipeline({cell.Write()}, IsInLog); }};
    case replica::Routed::kMoved:
      return Row{"write that apply redirects", [move](Cell& cell) { move(cell, true); }};
    case replica::Routed::kHeld:
      return Row{"write that apply holds", [move](Cell& cell) { move(cell, false); }};
    case replica::Routed::kDeferred:
      return Row{"deferred read", [was_routed](Cell& cell) {
                   cell.Pipeline({{"EVAL_RO return'script' 0", {"script"}}}, was_routed(cell));
                 }};
  }
  return std::nullopt;
}

std::optional<Row> RowOf(server::Hold hold) {
  switch (hold) {
    case server::Hold::kNone:
      break;
    case server::Hold::kOutput:  // which becomes kAll at the end of the turn
      return Row{"change of subscriptions", [](Cell& cell) {
                   cell.Pipeline({{"SUBSCRIBE news", {"\nsubscribe"}},
                                  {"UNSUBSCRIBE news", {"unsubscribe"}},
                                  {"SUBSCRIBE more", {"more"}},
                                  {"RESET", {"+RESET"}}},
                                 [](const Session& session) {
                                   return session.pipeline.hold() != server::Hold::kNone;
                                 });
                 }};
    case server::Hold::kAll:
      return Row{"count of subscribers", [](Cell& cell) {
                   cell.Pipeline({{"PUBSUB NUMSUB news", {"news"}}}, [](const Session& session) {
                     return session.pipeline.hold() == server::Hold::kAll;
                   });
                 }};
  }
  return std::nullopt;
}

// A write that has changed nothing twice is tried as a read.
Row Trial(const std::string& name, bool finds_work) {
  return {name, [finds_work](Cell& cell) {
            const Command move = {"RPOPLPUSH {a}jobs {a}taken", OrNothing("job"), "LLEN {a}taken"};
            for (int i = 0; i < 2; ++i) cell.client.Ask(move.line);
            if (finds_work) cell.cluster.WriteNow("RPUSH {a}jobs job job");
            cell.Alone({move}, &Session::has_reads);
          }};
}

// Slow batches of imaginary callers overlap until the node starts to hold. One of them never ends.
void MakeCallersAbsent(server::GroupCommit* commit, int64_t now_ns) {
  server::GroupCommit::Loop loop;
  commit->Submitted(&loop, /*calls=*/1000, now_ns);
  for (int64_t at_ns = now_ns; !commit->holds(); at_ns += 10 * kMs) {
    commit->Submitted(&loop, /*calls=*/1, at_ns);
    commit->Answered(loop, {.calls = 1, .writes = 1, .submitted_ns = at_ns - 40 * kMs}, 0, at_ns);
  }
}

Row HeldBatch() {
  return {"batch that is held for other callers", [](Cell& cell) {
            Front& front = cell.cluster.front();
            cell.Alone([&] { MakeCallersAbsent(&front.server().group_commit, front.BootNs()); },
                       {cell.Write()},
                       [&front](const Session& /*session*/) {
                         return front.loop().dispatcher().batches().held_until_ns() != INT64_MAX;
                       });
          }};
}

template <class Enum>
void AddRowsOf(std::vector<Row>* rows) {
  for (int value = 0; value <= UINT8_MAX; ++value) {
    if (std::optional<Row> row = RowOf(static_cast<Enum>(value))) rows->push_back(*row);
  }
}

template <class... States>
void AddRowsOf(const std::variant<States...>& /*any*/, std::vector<Row>* rows) {
  (rows->push_back(RowOf(States{})), ...);
}

}  // namespace

std::vector<Row> AllRows() {
  std::vector<Row> rows = {Trial("trial", false), Trial("trial that fails", true), HeldBatch()};
  AddRowsOf<WaitsFor>(&rows);
  AddRowsOf(waiting::State(), &rows);
  AddRowsOf<Outcome>(&rows);
  AddRowsOf<replica::Routed>(&rows);
  AddRowsOf<server::Hold>(&rows);
  return rows;
}

}  // namespace metastore::crossing
