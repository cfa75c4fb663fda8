// Registers, counters, locks and keys that are written once, under all that happens to a cluster
// (torture.h). What the clients saw must be linearizable, and in the end all that was acknowledged
// is there, once, and nothing refused.
#include "tests/cluster/torture.h"

#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <mutex>

#include "tests/cluster/change_order.h"
#include "tests/cluster/coordination_model.h"
#include "tests/cluster/linearizability.h"

namespace metastore::cluster_test {
namespace {

using Kind = Operation::Kind;

// Registers and counters are used for a second and then left for others, so that every history is
// short enough to be judged.
class RegisterTorture : public Torture {
 public:
  using Torture::Torture;

 private:
  struct Unique {
    std::string key;
    Answer answer;
  };
  struct Retry {
    std::string token;
    std::string key;
    size_t position;  // in the key's history
  };

  void Operate(const std::string& token, Random* random, Client* client) override {
    if (!streams_changes_) {
      const Reply reply =
          client->Run({"CONFIG", "SET", "change-stream", "changes", "change-stream-maxlen", "5000",
                       "change-stream-values", "yes"});
      if (Judge(reply, "CONFIG SET") == Answer::kDone) streams_changes_ = true;
      return;
    }
    const uint64_t choice = random->Uniform(12);
    if (choice < 2) return WriteUnique("u" + token, client);
    if (choice < 4) return IncrementOnce(token, random, client);
    if (choice == 4) return UseRevision(token, random, client);
    if (choice == 5) return UseLock(token, random, client);
    UseRegister(token, random, client);
  }

  // All attempts are one operation, which returns with the first reply. Any client may retry it,
  // on its own node, and also after that reply.
  void IncrementOnce(const std::string& token, Random* random, Client* client) {
    std::unique_lock<std::mutex> lock(mutex_);
    if (retries_.empty()) {
      const std::string key = "o" + std::to_string(NowMs() / 1000);
      retries_.push_back({token, key, histories_[key].size()});
      histories_[key].push_back({Kind::kIncr, token, NowNs(), Operation::kUnknown, {}});
    }
    const Retry retry = retries_.front();
    if (!random->OneIn(3)) retries_.pop_front();
    lock.unlock();
    const Reply reply = client->Run({"ONCE", retry.token, "INCR", retry.key});
    const bool done = Judge(reply, "ONCE") == Answer::kDone;
    lock.lock();
    Operation& operation = histories_[retry.key][retry.position];
    if (!done) {
      if (retries_.empty() || retries_.front().token != retry.token) retries_.push_back(retry);
    } else if (!operation.result) {
      operation.result = reply.ToString();
      operation.return_ns = NowNs();
    } else if (operation.result != reply.ToString()) {
      Fault("a retry of ONCE got another reply");
    }
  }

  // Adds the command to the key's history, and returns its result if that is a number.
  std::optional<int64_t> Record(const std::string& key, const std::vector<std::string>& command,
                                const Operation::Step& step, Client* client) {
    Operation operation = {Kind::kModel, "", NowNs(), Operation::kUnknown, {}, step};
    for (const std::string& word : command) operation.argument += word + " ";
    const Reply reply = client->Run(command);
    const bool unmet = reply.text.starts_with("CONFLICT") || reply.text.starts_with("NOTHELD");
    const Answer answer = unmet ? Answer::kDone : Judge(reply, command[0]);
    const bool reads = command[0] == "REVISION" || command[1] == "INFO";
    if (answer != Answer::kDone && (answer != Answer::kUnknown || reads)) return {};
    // A wait can time out while the lock is free but promised to another waiter.
    if (reply.null() && command[command.size() - 2] == "WAIT") return {};
    if (answer == Answer::kDone) operation.return_ns = NowNs();
    const Reply& result = reply.elements.empty() ? reply : reply.elements[1];
    const bool is_number = result.kind == Reply::Kind::kInteger;
    if (is_number) operation.result = result.ToString();
    if (result.kind == Reply::Kind::kString) operation.result = result.text;
    if (result.null() && command[0].starts_with("IF")) operation.result = model::kNoValue;
    std::lock_guard<std::mutex> lock(mutex_);
    histories_[key].push_back(std::move(operation));
    return is_number ? std::optional(result.integer) : std::nullopt;
  }

  void UseRevision(const std::string& value, Random* random, Client* client) {
    const std::string key = "v" + std::to_string(NowMs() / 1000);
    const std::optional<int64_t> seen = Record(key, {"REVISION", key}, model::Revision(), client);
    if (!seen) return;
    if (random->OneIn(5) && !Record(key, {"DEL", key}, model::Delete(), client)) return;
    Record(key, {"IFREV", key, std::to_string(*seen), "GETSET", key, value},
           model::SwapIfRevision(*seen, value), client);
  }

  void UseLock(const std::string& owner, Random* random, Client* client) {
    // Far less than the TTL: a leader that misjudged its peers' clocks under load steps forward.
    constexpr int64_t kHeldNs = 100'000'000;
    const std::string ttl_ms = "500";
    const int64_t second = NowMs() / 1000;
    const std::string key = "l" + std::to_string(second);
    std::vector<std::string> acquire = {"LOCK", "ACQUIRE", key, owner, ttl_ms};
    if (second % 2 == 0) acquire.insert(acquire.end(), {"WAIT", "20"});
    const std::optional<int64_t> granted =
        Record(key, acquire, model::Acquire(owner, kHeldNs), client);
    if (granted) last_fence_ = *granted;
    if (!client->connected()) return;
    // Without the lock, the client acts as a holder whose token may be out of date.
    const int64_t fence = granted.value_or(last_fence_);
    if (random->OneIn(2)) {
      Record(key, {"LOCK", "RENEW", key, owner, ttl_ms}, model::Renew(owner, kHeldNs), client);
    } else {
      Record(key, {"LOCK", "INFO", key}, model::Owner(), client);
    }
    if (!client->connected()) return;
    Record(key, {"IFLOCK", key, std::to_string(fence), "GETSET", key, owner},
           model::SwapIfLocked(fence, owner), client);
    if (!client->connected() || random->OneIn(32)) return;
    Record(key, {"LOCK", "RELEASE", key, owner}, model::Release(owner), client);
  }

  void WriteUnique(const std::string& key, Client* client) {
    const Reply reply = client->Run({"APPEND", key, "x"});
    const Answer answer = Judge(reply, "APPEND");
    if (answer == Answer::kDone && reply.integer != 1) {
      Fault("APPEND to a new key says " + reply.ToString());
    }
    std::lock_guard<std::mutex> lock(mutex_);
    uniques_.push_back({key, answer});
  }

  void UseRegister(const std::string& token, Random* random, Client* client) {
    // A client that was kept waiting goes on with the keys of the present.
    const std::string second = std::to_string(NowMs() / 1000);
    const bool counter = random->OneIn(2);
    const std::string key = (counter ? "c" : "r") + second;
    Operation operation;
    std::vector<std::string> command;
    const uint64_t choice = random->Uniform(counter ? 2 : 4);
    operation.argument = token;
    if (choice <= (counter ? 0u : 1u)) {
      operation.kind = Kind::kGet;
      command = {"GET", key};
    } else if (counter) {
      operation.kind = Kind::kIncr;
      command = {"INCR", key};
    } else {
      operation.kind = choice == 2 ? Kind::kSet : Kind::kGetSet;
      command = {choice == 2 ? "SET" : "GETSET", key, token};
    }
    operation.call_ns = NowNs();
    const Reply reply = client->Run(command);
    const int64_t end = NowNs();
    const Answer answer = Judge(reply, command[0]);
    if (answer == Answer::kDone) {
      operation.return_ns = end;
      if (reply.kind == Reply::Kind::kInteger) operation.result = std::to_string(reply.integer);
      if (reply.kind == Reply::Kind::kString) operation.result = reply.text;
    } else if (answer != Answer::kUnknown || operation.kind == Kind::kGet) {
      return;  // it had no effect, or nobody saw one
    }
    std::lock_guard<std::mutex> lock(mutex_);
    histories_[key].push_back(std::move(operation));
  }

  void VerifyMember(int id, Client* client) override {
    size_t shown = 0;
    for (const Unique& unique : uniques_) client->Append({"STRLEN", unique.key});
    for (const Unique& unique : uniques_) {
      const Reply reply = client->Receive();
      const bool right = unique.answer == Answer::kDone      ? reply.integer == 1
                         : unique.answer == Answer::kRefused ? reply.integer == 0
                                                             : reply.integer <= 1;
      if (right && !reply.failed()) continue;
      if (++shown <= 5) {
        ADD_FAILURE() << "node " << id << ": " << unique.key << " was written " << reply.ToString()
                      << " times, outcome " << static_cast<int>(unique.answer);
      }
    }
    std::string state;
    for (const auto& history : histories_) {
      state += history.first + " " + client->Run({"GET", history.first}).ToString() + "\n";
    }
    if (first_state_.empty()) first_state_ = state;
    EXPECT_EQ(state, first_state_) << "node " << id;
    EXPECT_EQ(CheckChangeOrder(client, "changes"), "") << "node " << id;
  }

  void VerifyHistory() override {
    size_t undecided = 0;
    for (const auto& [key, history] : histories_) {
      const Verdict verdict = CheckHistory(history);
      undecided += verdict == Verdict::kUndecided;
      EXPECT_NE(verdict, Verdict::kNotLinearizable) << "key " << key << "\n"
                                                    << DescribeHistory(history);
    }
    EXPECT_LE(undecided * 20, histories_.size()) << "too many histories were too hard to judge";
  }

  std::string Summary() const override { return std::to_string(histories_.size()) + " histories"; }

  std::mutex mutex_;
  std::map<std::string, std::vector<Operation>> histories_;
  std::vector<Unique> uniques_;
  std::deque<Retry> retries_;
  std::atomic<bool> streams_changes_{false};
  std::atomic<int64_t> last_fence_{0};
  std::string first_state_;
};

void TortureRegisters(int members) {
  RunTorture(30, [members](int seconds, uint64_t seed) {
    return std::make_unique<RegisterTorture>(members, seconds, seed);
  });
}

TEST(TortureTest, ThreeNodesUnderEverythingThatHappensToThemStayLinearizable) {
  TortureRegisters(3);
}
TEST(TortureTest, FiveNodesUnderEverythingThatHappensToThemStayLinearizable) {
  TortureRegisters(5);
}

}  // namespace
}  // namespace metastore::cluster_test
