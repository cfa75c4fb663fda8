#include "tests/cluster/shard_workload.h"

#include <gtest/gtest.h>

#include <thread>
#include <utility>

#include "tests/cluster/coordination_model.h"
#include "tests/cluster/torture.h"

namespace metastore::cluster_test {
namespace {

constexpr int64_t kMaxShownAnomalies = 20;
constexpr size_t kMaxCheckedStates = 500'000;

// An empty argument reads its list.
constexpr char kListScript[] = R"(
  local replies = {}
  for i, key in ipairs(KEYS) do
    replies[i] = ARGV[i] == '' and redis.call('LRANGE', key, 0, -1) or redis.call('RPUSH', key, ARGV[i])
  end
  return replies)";

Command CommandOf(const ListStep& step) {
  if (step.kind == ListStep::Kind::kRead) return {"LRANGE", step.key, "0", "-1"};
  return {"RPUSH", step.key, std::to_string(step.element)};
}

// False: that is no reply to the step.
bool FillStep(const Reply& reply, ListStep* step) {
  step->length = reply.integer;
  for (const Reply& element : reply.elements) step->elements.push_back(std::stoll(element.text));
  const bool reads = step->kind == ListStep::Kind::kRead;
  return reply.kind == (reads ? Reply::Kind::kArray : Reply::Kind::kInteger);
}

std::optional<std::string> ResultOf(const Reply& reply) {
  if (reply.kind == Reply::Kind::kInteger) return reply.ToString();
  if (reply.kind == Reply::Kind::kString) return reply.text;
  return std::nullopt;
}

}  // namespace

Tally::Outcome Tally::Judge(const Reply& reply, const std::string& command) {
  if (!reply.failed() || reply.text.starts_with("CONFLICT") || reply.text.starts_with("NOTHELD")) {
    ++done;
    return Outcome::kCommitted;
  }
  // These promise that the command was not and will not be applied.
  if (IsMoved(reply) || reply.text.starts_with("CLUSTERDOWN") ||
      reply.text.starts_with("EXECABORT")) {
    ++refused;
    return Outcome::kAborted;
  }
  if (reply.error() && !reply.text.starts_with("UNKNOWNOUTCOME")) {
    Anomaly(command + ": " + reply.ToString());
  }
  ++unknown;
  return Outcome::kUnknown;
}

void Tally::Anomaly(const std::string& what) {
  if (++anomalies <= kMaxShownAnomalies) ADD_FAILURE() << what;
}

std::string Window::Key(Use use, uint64_t index) const {
  return HotTag(number_ + use) + std::to_string(number_) + "." + std::to_string(use) + "." +
         std::to_string(index);
}

void Window::Add(const std::string& key, Operation operation) {
  const std::lock_guard<std::mutex> lock(mutex_);
  histories_[key].push_back(std::move(operation));
}

void Window::Add(ListTransaction transaction) {
  const std::lock_guard<std::mutex> lock(mutex_);
  transactions_.push_back(std::move(transaction));
}

void Window::Operate(Random* random, ShardClient* client) {
  if (!has_begun_.exchange(true)) return AcquireLease(client);
  const uint64_t choice = random->Uniform(32);
  if (choice < 8) return UseRegister(random, client);
  if (choice < 13) return UseOnce(random, client);
  if (choice < 16) return UseRevision(random, client);
  if (choice < 19) return UseLock(random, client);
  if (choice < 23) return UsePipeline(random, client);
  if (choice < 26) return UseTransaction(random, client);
  if (choice < 28) return UseScript(random, client);
  if (choice < 31) return UseQueue(random, client);
  UseExpiry(client);
}

// Unlike the contended lock, this one is held through all moves until the window is judged.
void Window::AcquireLease(ShardClient* client) {
  const Reply token = client->Run(Key(kLease), {"LOCK", "ACQUIRE", Key(kLease), "owner", "600000"});
  if (tally_.Judge(token, "LOCK") == Outcome::kCommitted) lease_token_ = token.integer;
}

void Window::JudgeLease(ShardClient* client) {
  const Reply token = Insist(Key(kLease), {"LOCK", "RENEW", Key(kLease), "owner", "1"}, client);
  if (lease_token_ != 0 && token.integer != lease_token_) {
    tally_.Anomaly("the lock " + Key(kLease) + " has lost its holder or its token");
  }
  Insist(Key(kLease), {"LOCK", "RELEASE", Key(kLease), "owner"}, client);
}

void Window::UseRegister(Random* random, ShardClient* client) {
  const std::string key = Key(kRegister);
  Operation operation = {
      Operation::Kind::kGet, std::to_string(next_value_++), NowNs(), Operation::kUnknown, {}};
  Command command = {"GET", key};
  if (random->OneIn(2)) {
    operation.kind = Operation::Kind::kGetSet;
    command = {"SET", key, operation.argument, "GET"};
    if (random->OneIn(2)) command.insert(command.end(), {"EX", "3600"});
  }
  const Reply reply = client->Run(key, command);
  const Outcome outcome = tally_.Judge(reply, command[0]);
  if (outcome == Outcome::kCommitted) {
    operation.return_ns = NowNs();
    operation.result = ResultOf(reply);
  } else if (outcome == Outcome::kAborted || operation.kind == Operation::Kind::kGet) {
    return;
  }
  Add(key, std::move(operation));
}

// All attempts with one token are one operation, which returns with the first reply.
void Window::UseOnce(Random* random, ShardClient* client) {
  std::unique_lock<std::mutex> lock(mutex_);
  std::vector<Operation>& history = histories_[Key(kOnce)];
  const bool is_retry = !history.empty() && random->OneIn(3);
  const size_t position = is_retry ? random->Uniform(history.size()) : history.size();
  if (!is_retry) {
    history.push_back(
        {Operation::Kind::kIncr, Key(kOnce, position), NowNs(), Operation::kUnknown, {}});
  }
  lock.unlock();
  TryOnce(position, client);
}

bool Window::TryOnce(size_t position, ShardClient* client) {
  const std::string key = Key(kOnce), token = Key(kOnce, position);
  const Reply reply = client->Run(key, {"ONCE", token, "INCR", key});
  if (tally_.Judge(reply, "ONCE") != Outcome::kCommitted) return false;
  const std::lock_guard<std::mutex> lock(mutex_);
  Operation& operation = histories_[key][position];
  if (!operation.result) {
    operation.result = ResultOf(reply);
    operation.return_ns = NowNs();
  } else if (operation.result != ResultOf(reply)) {
    tally_.Anomaly("ONCE " + token + " replied " + *operation.result + ", then " +
                   reply.ToString());
  }
  return true;
}

std::optional<int64_t> Window::Record(const std::string& key, const Command& command,
                                      const Operation::Step& step, ShardClient* client) {
  Operation operation = {Operation::Kind::kModel, "", NowNs(), Operation::kUnknown, {}, step};
  for (const std::string& word : command) operation.argument += word + " ";
  const Reply reply = client->Run(key, command);
  const Outcome outcome = tally_.Judge(reply, command[0]);
  const bool reads = command[0] == "REVISION" || command[1] == "INFO";
  if (outcome == Outcome::kAborted || (outcome == Outcome::kUnknown && reads)) return {};
  // A request can fail while the lock is free but promised to a waiter.
  if (reply.null() && command[command.size() - 2] == "WAIT") return {};
  if (outcome == Outcome::kCommitted) operation.return_ns = NowNs();
  const Reply& result = reply.elements.empty() ? reply : reply.elements[1];
  operation.result = ResultOf(result);
  if (result.null() && command[0].starts_with("IF")) operation.result = model::kNoValue;
  Add(key, std::move(operation));
  return result.kind == Reply::Kind::kInteger ? std::optional(result.integer) : std::nullopt;
}

void Window::UseRevision(Random* random, ShardClient* client) {
  const std::string key = Key(kRevision), value = std::to_string(next_value_++);
  const std::optional<int64_t> seen = Record(key, {"REVISION", key}, model::Revision(), client);
  if (!seen) return;
  if (random->OneIn(5) && !Record(key, {"DEL", key}, model::Delete(), client)) return;
  Record(key, {"IFREV", key, std::to_string(*seen), "GETSET", key, value},
         model::SwapIfRevision(*seen, value), client);
}

void Window::UseLock(Random* random, ShardClient* client) {
  // Far less than the TTL: a leader that misjudged its peers' clocks under load steps forward.
  constexpr int64_t kHeldNs = 100'000'000;
  const std::string key = Key(kLock), owner = std::to_string(next_value_++), ttl_ms = "500";
  Command acquire = {"LOCK", "ACQUIRE", key, owner, ttl_ms};
  if (number_ % 2 == 0) acquire.insert(acquire.end(), {"WAIT", "20"});
  const std::optional<int64_t> granted =
      Record(key, acquire, model::Acquire(owner, kHeldNs), client);
  if (granted) last_fence_ = *granted;
  // Without the lock, the client acts as a holder whose token may be out of date.
  const int64_t fence = granted.value_or(last_fence_);
  if (random->OneIn(2)) {
    Record(key, {"LOCK", "RENEW", key, owner, ttl_ms}, model::Renew(owner, kHeldNs), client);
  } else {
    Record(key, {"LOCK", "INFO", key}, model::Owner(), client);
  }
  Record(key, {"IFLOCK", key, std::to_string(fence), "GETSET", key, owner},
         model::SwapIfLocked(fence, owner), client);
  if (random->OneIn(32)) return;
  Record(key, {"LOCK", "RELEASE", key, owner}, model::Release(owner), client);
}

std::vector<ListStep> Window::DrawSteps(Random* random) {
  std::vector<ListStep> steps(1 + random->Uniform(4));
  for (ListStep& step : steps) {
    step.key = Key(kLists, random->Uniform(kListCount));
    if (random->OneIn(3)) continue;
    step.kind = ListStep::Kind::kAppend;
    step.element = next_value_++;
  }
  return steps;
}

void Window::Conclude(ListTransaction transaction, Outcome outcome,
                      const std::vector<Reply>& replies) {
  transaction.return_ns = NowNs();
  transaction.outcome = outcome;
  if (outcome == Outcome::kCommitted) {
    bool fits = !replies.empty() && replies.size() <= transaction.steps.size();
    for (size_t i = 0; fits && i < replies.size(); ++i) {
      fits =
          FillStep(replies[i], &transaction.steps[transaction.steps.size() - replies.size() + i]);
    }
    if (!fits) return tally_.Anomaly("the replies do not fit the commands on " + Key(kLists));
  }
  Add(std::move(transaction));
}

// Each command sees at least what the one before it on the connection has left.
void Window::UsePipeline(Random* random, ShardClient* client) {
  const std::vector<ListStep> steps = DrawSteps(random);
  Client* const connection = client->Route(steps[0].key);
  if (connection == nullptr) return;
  std::vector<Command> commands;
  for (const ListStep& step : steps) commands.push_back(CommandOf(step));
  const int64_t call_ns = NowNs();
  const std::vector<Reply> replies = client->Send(connection, commands);
  std::map<std::string, int64_t> lengths;
  for (size_t i = 0; i < steps.size(); ++i) {
    const Outcome outcome = tally_.Judge(replies[i], commands[i][0]);
    Conclude({.steps = {steps[i]}, .call_ns = call_ns}, outcome, {replies[i]});
    if (outcome != Outcome::kCommitted) continue;
    const bool appends = steps[i].kind == ListStep::Kind::kAppend;
    const int64_t length = appends ? replies[i].integer : std::ssize(replies[i].elements);
    if (length < std::exchange(lengths[steps[i].key], length) + (appends ? 1 : 0)) {
      tally_.Anomaly("a pipeline on " + steps[i].key + " ran out of order");
    }
  }
}

void Window::UseTransaction(Random* random, ShardClient* client) {
  ListTransaction transaction = {.steps = DrawSteps(random)};
  Client* const connection = client->Route(transaction.steps[0].key);
  if (connection == nullptr) return;
  std::vector<Command> commands = {{"MULTI"}};
  for (const ListStep& step : transaction.steps) commands.push_back(CommandOf(step));
  commands.push_back({"EXEC"});
  if (random->OneIn(3)) {
    // What was read of a watched list still holds when EXEC runs.
    ListStep read = {.key = Key(kLists, random->Uniform(kListCount))};
    const std::vector<Reply> seen =
        client->Send(connection, {{"WATCH", read.key}, CommandOf(read)});
    if (!connection->connected()) return;
    if (seen[0].ok() && FillStep(seen[1], &read)) {
      transaction.steps.insert(transaction.steps.begin(), read);
    }
  }
  transaction.call_ns = NowNs();
  const Reply reply = client->Send(connection, commands).back();
  const Outcome outcome = tally_.Judge(reply, "EXEC");
  Conclude(std::move(transaction), reply.null() ? Outcome::kAborted : outcome, reply.elements);
}

void Window::UseScript(Random* random, ShardClient* client) {
  const ListTransaction transaction = {.steps = DrawSteps(random), .call_ns = NowNs()};
  Command command = {"EVAL", kListScript, std::to_string(transaction.steps.size())};
  for (const ListStep& step : transaction.steps) command.push_back(step.key);
  for (const ListStep& step : transaction.steps) {
    command.push_back(step.kind == ListStep::Kind::kRead ? "" : std::to_string(step.element));
  }
  const Reply reply = client->Run(transaction.steps[0].key, command);
  Conclude(transaction, tally_.Judge(reply, "EVAL"), reply.elements);
}

// Pops outnumber pushes, so most of them block.
void Window::UseQueue(Random* random, ShardClient* client) {
  const std::string key = Key(kQueue), element = std::to_string(next_value_++);
  const bool pushes = random->Uniform(5) < 2;
  const Command command = pushes ? Command{"RPUSH", key, element} : Command{"BLPOP", key, "0.1"};
  const Reply reply = client->Run(key, command);
  const Outcome outcome = tally_.Judge(reply, command[0]);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (pushes) {
    pushed_[element] = outcome;
  } else if (outcome == Outcome::kUnknown) {
    ++unknown_pops_;
  } else if (!reply.elements.empty()) {
    popped_.insert(reply.elements[1].text);
  }
}

void Window::UseExpiry(ShardClient* client) {
  constexpr int kReads = 8;
  const std::string key = Key(kExpiry, static_cast<uint64_t>(next_value_++));
  const Reply stored = client->Run(key, {"SET", key, "v", "PX", "40"});
  if (tally_.Judge(stored, "SET") != Outcome::kCommitted) return;
  bool has_expired = false;
  for (int i = 0; i < kReads; ++i) {
    std::this_thread::sleep_for(kPollInterval);
    const Reply ttl = client->Run(key, {"PTTL", key});
    if (tally_.Judge(ttl, "PTTL") != Outcome::kCommitted) return;
    if (ttl.integer == -1) tally_.Anomaly(key + " has lost its TTL");
    if (has_expired && ttl.integer != -2) tally_.Anomaly(key + " had expired, and exists again");
    has_expired = ttl.integer == -2;
  }
}

Reply Window::Insist(const std::string& key, const Command& command, ShardClient* client) {
  Reply reply;
  const bool answered = WaitFor([&] {
    reply = client->Run(key, command);
    return tally_.Judge(reply, command[0]) == Outcome::kCommitted;
  });
  if (!answered) tally_.Anomaly(key + " stays unavailable: " + reply.ToString());
  return reply;
}

void Window::JudgeAndDelete(ShardClient* client) {
  JudgeHistories(client);
  JudgeLease(client);
  JudgeLists(client);
  JudgeQueue(client);
  for (const Use use : {kRegister, kOnce, kRevision, kLock, kLists, kQueue}) {
    Insist(Key(use), {"DEL", Key(use, 0), Key(use, 1), Key(use, 2)}, client);
  }
}

void Window::JudgeHistories(ShardClient* client) {
  const std::vector<Operation>& increments = histories_[Key(kOnce)];
  for (size_t i = 0; i < increments.size(); ++i) {
    if (!WaitFor([&] { return TryOnce(i, client); })) return tally_.Anomaly("ONCE stays refused");
  }
  for (const Use use : {kRegister, kOnce}) {
    const int64_t call_ns = NowNs();
    const Reply value = Insist(Key(use), {"GET", Key(use)}, client);
    Add(Key(use), {Operation::Kind::kGet, "", call_ns, NowNs(), ResultOf(value)});
  }
  Record(Key(kRevision), {"REVISION", Key(kRevision)}, model::Revision(), client);
  for (const auto& [key, history] : histories_) {
    const Verdict verdict = CheckHistory(history, kMaxCheckedStates);
    ++tally_.histories;
    if (verdict == Verdict::kUndecided) ++tally_.undecided;
    if (verdict != Verdict::kNotLinearizable) continue;
    tally_.Anomaly(key + " is not linearizable\n" + DescribeHistory(history));
  }
}

void Window::JudgeLists(ShardClient* client) {
  for (uint64_t i = 0; i < kListCount; ++i) {
    const ListTransaction read = {.steps = {{.key = Key(kLists, i)}}, .call_ns = NowNs()};
    Conclude(read, Outcome::kCommitted, {Insist(Key(kLists, i), CommandOf(read.steps[0]), client)});
  }
  const std::string anomaly = CheckListAppend(transactions_);
  if (!anomaly.empty()) tally_.Anomaly(Key(kLists) + ": " + anomaly);
}

void Window::JudgeQueue(ShardClient* client) {
  const std::string key = Key(kQueue);
  for (const Reply& left : Insist(key, {"LRANGE", key, "0", "-1"}, client).elements) {
    popped_.insert(left.text);
  }
  int64_t missing = 0;
  for (const auto& [element, outcome] : pushed_) {
    const size_t times = popped_.count(element);
    if (times == 0 && outcome == Outcome::kCommitted) ++missing;
    if (times <= (outcome == Outcome::kAborted ? 0U : 1U)) continue;
    tally_.Anomaly(key + " delivered " + element + " more often than it was pushed");
  }
  if (missing > unknown_pops_) tally_.Anomaly(key + " has lost an element");
}

}  // namespace metastore::cluster_test
