// Runs local commands of the real table on one session, without a dispatcher, and reads replies.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "commands/core/command_table.h"
#include "config/config.h"
#include "resp/value.h"
#include "server/node/server.h"
#include "server/session/session.h"
#include "tests/support/fake_clock.h"
#include "tests/support/fake_replica.h"
#include "tests/support/words.h"

namespace metastore::server {

class SteeredReplica : public test::FakeReplica {
 public:
  explicit SteeredReplica(const CommandTable* commands);
  ~SteeredReplica() override;
  replica::ReplicaInfo Info() const override;
  void ChangeOptions(const replica::OptionChanges& options) override {
    active_expire = options.active_expire.value_or(active_expire);
  }
  replica::ReplicaInfo info = FakeReplica::Info();
  bool active_expire = true;
};

class HandlerTest : public testing::Test {
 protected:
  HandlerTest();
  ~HandlerTest() override;

  std::unique_ptr<Session> NewSession();
  // The bytes of the reply.
  std::string Raw(const test::Words& words);
  resp::Value Run(const test::Words& words);
  static resp::Value Error(std::string line) { return resp::Value::Error(std::move(line)); }
  static resp::Value Ok() { return resp::Value::SimpleString("OK"); }
  static resp::Value Bulk(std::string text) { return resp::Value::Bulk(std::move(text)); }
  static resp::Value Int(int64_t n) { return resp::Value::Integer(n); }

  test::FakeClock clock_;
  SteeredReplica replica_{&CommandTable::All()};
  Config config_;
  Server server_{&replica_, &config_, &clock_, &CommandTable::All()};
  std::unique_ptr<Session> session_;
};

}  // namespace metastore::server
