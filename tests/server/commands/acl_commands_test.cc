// Users as their clients meet them: logins, refusals, and what a change does to who is connected.
#include <gtest/gtest.h>

#include <string>

#include "tests/server/loop_test.h"

namespace metastore::server {
namespace {

constexpr std::string_view kNoKey = "-NOPERM No permissions to access a key\r\n";

// Of a command that was allowed when it was queued.
std::string NoMore(const std::string& may) {
  return "-NOPERM ACLs rules changed between the moment the transaction was accumulated and the "
         "EXEC call. This command is no longer allowed for the following reason: no permission "
         "to " +
         may + "\r\n";
}

class AclTest : public LoopTest {
 protected:
  AclTest() : LoopTest(2) {}

  // A client on the other loop, logged in as a new user with these rules.
  Client LoggedIn(const std::string& name, const std::string& rules) {
    EXPECT_EQ(admin_.Run("ACL SETUSER " + name + " on >pw " + rules), "+OK\r\n");
    Client client = NewClient(1);
    EXPECT_EQ(client.Run("AUTH " + name + " pw"), "+OK\r\n");
    return client;
  }

  Client admin_ = NewClient();
};

TEST_F(AclTest, AUserMayDoWhatItsRulesSayOnEveryLoop) {
  Client alice = LoggedIn("alice", "~a:* +get +set");
  EXPECT_EQ(alice.Run("SET a:1 x"), "+OK\r\n");
  EXPECT_EQ(alice.Run("SET b:1 x"), kNoKey);
  EXPECT_EQ(alice.Run("DEL a:1"),
            "-NOPERM User alice has no permissions to run the 'del' command\r\n");
  EXPECT_EQ(alice.Run("ACL WHOAMI"),
            "-NOPERM User alice has no permissions to run the 'acl|whoami' command\r\n");
  EXPECT_EQ(alice.Run("AUTH alice wrong"),
            "-WRONGPASS invalid username-password pair or user is disabled.\r\n");
  admin_.Run("ACL SETUSER alice off");
  EXPECT_EQ(alice.Run("GET a:1"), "$1\r\nx\r\n");  // who is in stays in
  EXPECT_EQ(NewClient().Run("AUTH alice pw"),
            "-WRONGPASS invalid username-password pair or user is disabled.\r\n");
}

TEST_F(AclTest, AChangeHoldsFromTheNextCommandOn) {
  Client alice = LoggedIn("alice", "~* &* +@all");
  EXPECT_EQ(alice.Run("SET k x"), "+OK\r\n");
  // Both in one turn of alice's loop: nothing is remembered from its beginning.
  EXPECT_TRUE(alice.Send("PING"));
  admin_.Run("ACL SETUSER alice -set");
  EXPECT_TRUE(alice.Send("SET k y"));
  loops_[1]->dispatcher().EndOfTurn();
  EXPECT_EQ(alice.Received(),
            "+PONG\r\n-NOPERM User alice has no permissions to run the 'set' command\r\n");
}

TEST_F(AclTest, AClientThatTakesRightsFromItselfHasThemNoMoreBehindThat) {
  Client alice = LoggedIn("alice", "~* &* +@all");
  EXPECT_TRUE(alice.Send("ACL SETUSER alice -get"));
  EXPECT_FALSE(alice.Send("GET k"));
  loops_[1]->dispatcher().EndOfTurn();
  EXPECT_EQ(alice.Received(), "+OK\r\n");
  EXPECT_EQ(alice.Run("GET k"),
            "-NOPERM User alice has no permissions to run the 'get' command\r\n");
}

TEST_F(AclTest, PasswordsAreNotInTheLog) {
  replica_.at_once = false;
  EXPECT_TRUE(admin_.Send("ACL SETUSER alice >secret <secret"));
  EndOfTurn();
  ASSERT_EQ(replica_.Waiting().size(), 1u);
  const std::string hash = commands::HashPassword("secret");
  EXPECT_EQ(replica_.Waiting()[0], "write ACL SETUSER alice #" + hash + " !" + hash);
  replica_.ApplyAll();
  admin_.Received();
  admin_.Run("MULTI");
  admin_.Run("ACL SETUSER alice >secret");
  admin_.Run("EXEC");
  ASSERT_EQ(replica_.Waiting().size(), 1u);
  EXPECT_EQ(replica_.Waiting()[0].find("secret"), std::string::npos);
  replica_.ApplyAll();
  admin_.Received();
  // Nor where they stand in a wrong place.
  EXPECT_EQ(admin_.Run("ACL SETUSER alice (>secret)"),
            "-ERR Error in ACL SETUSER modifier '(>secret)': Syntax error\r\n");
  EXPECT_EQ(replica_.Waiting().size(), 0u);
}

TEST_F(AclTest, ATransactionIsLookedAtWhenItIsQueuedAndAtExec) {
  Client alice = LoggedIn("alice", "~a +@all");
  alice.Run("MULTI");
  EXPECT_EQ(alice.Run("SET b x"), kNoKey);
  EXPECT_EQ(alice.Run("EXEC"), "-EXECABORT Transaction discarded because of previous errors.\r\n");
  alice.Run("MULTI");
  EXPECT_EQ(alice.Run("SET a x"), "+QUEUED\r\n");
  admin_.Run("ACL SETUSER alice -set");
  EXPECT_EQ(alice.Run("EXEC"), "*1\r\n" + NoMore("execute the command or subcommand"));
  EXPECT_EQ(admin_.Run("GET a"), "$-1\r\n");
}

TEST_F(AclTest, ExecRefusesOnlyWhatIsNotAllowedAnyMore) {
  Client alice = LoggedIn("alice", "~* &* +@all");
  alice.Run("MULTI");
  for (const char* command : {"SET a 1", "SET b 1", "PING", "GET a", "GET b", "PUBLISH c x"}) {
    EXPECT_EQ(alice.Run(command), "+QUEUED\r\n");
  }
  admin_.Run("ACL SETUSER alice resetkeys ~a resetchannels -ping");
  const std::string no_key = NoMore("touch the specified keys");
  EXPECT_EQ(alice.Run("EXEC"), "*6\r\n+OK\r\n" + no_key +
                                   NoMore("execute the command or subcommand") + "$1\r\n1\r\n" +
                                   no_key + NoMore("access one of the channels used as arguments"));
  EXPECT_EQ(admin_.Run("MGET a b"), "*2\r\n$1\r\n1\r\n$-1\r\n");

  // Nothing that writes is left.
  alice.Run("MULTI");
  alice.Run("SET a 2");
  alice.Run("GET a");
  admin_.Run("ACL SETUSER alice -set");
  EXPECT_EQ(alice.Run("EXEC"),
            "*2\r\n" + NoMore("execute the command or subcommand") + "$1\r\n1\r\n");
  EXPECT_NE(admin_.Run("INFO errorstats").find("errorstat_NOPERM:count=5"), std::string::npos);
}

TEST_F(AclTest, ExecLogsARefusalOnlyWhereItRuns) {
  Client alice = LoggedIn("alice", "~* +@all");
  admin_.Run("ACL LOG RESET");
  alice.Run("WATCH w");
  alice.Run("MULTI");
  alice.Run("SET a 1");
  alice.Run("GET a");
  admin_.Run("ACL SETUSER alice -get");
  admin_.Run("SET w 1");
  EXPECT_EQ(alice.Run("EXEC"), "*-1\r\n");
  EXPECT_EQ(admin_.Run("ACL LOG"), "*0\r\n");

  admin_.Run("ACL SETUSER alice +get");
  alice.Run("MULTI");
  alice.Run("GET a");
  admin_.Run("ACL SETUSER alice -get");
  EXPECT_EQ(alice.Run("EXEC"), "*1\r\n" + NoMore("execute the command or subcommand"));
  const std::string log = admin_.Run("ACL LOG");
  EXPECT_EQ(log.substr(0, 4), "*1\r\n");
  EXPECT_NE(log.find("$5\r\nmulti\r\n$6\r\nobject\r\n$3\r\nget\r\n"), log.npos) << log;
}

TEST_F(AclTest, WhatIsBehindARefusedSelectStaysInItsDatabase) {
  Client alice = LoggedIn("alice", "~* &* +@all");
  alice.Run("MULTI");
  for (const char* command : {"SELECT 1", "SET k 0", "SELECT 2", "GET k", "DBSIZE"}) {
    EXPECT_EQ(alice.Run(command), "+QUEUED\r\n");
  }
  admin_.Run("ACL SETUSER alice -select");
  const std::string refused = NoMore("execute the command or subcommand");
  EXPECT_EQ(alice.Run("EXEC"), "*5\r\n" + refused + "+OK\r\n" + refused + "$1\r\n0\r\n" + ":1\r\n");
  EXPECT_EQ(admin_.Run("GET k"), "$1\r\n0\r\n");
}

TEST_F(AclTest, AScriptMayDoWhatItsCallerMay) {
  Client alice = LoggedIn("alice", "~a &* +@all");
  EXPECT_EQ(alice.Run({"EVAL", "return redis.call('set', 'a', 'x')", "0"}), "+OK\r\n");
  const std::string refused = alice.Run({"EVAL", "return redis.call('set', 'b', 'x')", "0"});
  EXPECT_TRUE(refused.starts_with("-ERR ACL failure in script: No permissions to access a key"))
      << refused;
  EXPECT_TRUE(alice.Run({"EVAL_RO", "return redis.call('get', 'b')", "0"})
                  .starts_with("-ERR ACL failure in script"));
  EXPECT_EQ(alice.Run({"EVAL", "return {redis.acl_check_cmd('get', 'a'), 1}", "0"}),
            "*2\r\n:1\r\n:1\r\n");
  EXPECT_EQ(alice.Run({"EVAL", "return {redis.acl_check_cmd('get', 'b'), 1}", "0"}),
            "*2\r\n$-1\r\n:1\r\n");
  alice.Run("MULTI");
  alice.Run({"EVAL", "return redis.pcall('set', 'b', 'x')", "0"});
  EXPECT_EQ(alice.Run("EXEC"),
            "*1\r\n-ERR ACL failure in script: No permissions to access a key\r\n");
  EXPECT_EQ(admin_.Run("EXISTS b"), ":0\r\n");
  EXPECT_NE(admin_.Run("ACL LOG").find("lua"), std::string::npos);
}

TEST_F(AclTest, WhoWaitsMustStillBeAllowedWhenItIsServed) {
  Client alice = LoggedIn("alice", "~q +blpop");
  EXPECT_EQ(alice.Run("BLPOP q 0"), "");
  Client other = NewClient(1);
  EXPECT_EQ(other.Run("BLPOP q 0"), "");
  admin_.Run("ACL SETUSER alice -blpop");
  admin_.Run("RPUSH q x");
  EndOfTurn();
  EndOfTurn();
  EXPECT_EQ(alice.Received(),
            "-NOPERM User alice has no permissions to run the 'blpop' command\r\n");
  EXPECT_EQ(other.Received(), "*2\r\n$1\r\nq\r\n$1\r\nx\r\n");
}

TEST_F(AclTest, ClientsOfADeletedUserAreClosed) {
  Client alice = LoggedIn("alice", "~* +@all");
  Client bob = LoggedIn("bob", "~* +@all");
  EXPECT_EQ(admin_.Run("ACL DELUSER alice nobody"), ":1\r\n");
  EXPECT_TRUE(alice.session()->close_after_reply);
  EXPECT_FALSE(bob.session()->close_after_reply);
  // Another one of the same name is somebody else.
  admin_.Run("MULTI");
  admin_.Run("ACL DELUSER bob");
  admin_.Run("ACL SETUSER bob on nopass ~* +@all");
  admin_.Run("EXEC");
  EXPECT_TRUE(bob.session()->close_after_reply);
  EXPECT_EQ(admin_.Run("ACL DELUSER default"), "-ERR The 'default' user cannot be removed\r\n");
}

TEST_F(AclTest, SubscribersThatLoseAChannelAreClosed) {
  Client alice = LoggedIn("alice", "&a* +@all");
  Client bob = LoggedIn("bob", "&a* +@all");
  EXPECT_EQ(alice.Run("SUBSCRIBE b"), "-NOPERM No permissions to access a channel\r\n");
  alice.Run("SUBSCRIBE a1");
  bob.Run("PSUBSCRIBE a*");
  admin_.Run("ACL SETUSER alice &b");
  EXPECT_FALSE(alice.session()->close_after_reply);
  admin_.Run("ACL SETUSER alice resetchannels &b");
  EXPECT_TRUE(alice.session()->close_after_reply);
  EXPECT_FALSE(bob.session()->close_after_reply);
}

TEST_F(AclTest, ConfigSetRequirepassReplacesAllPasswordsOfDefault) {
  constexpr char kWrong[] = "-WRONGPASS invalid username-password pair or user is disabled.\r\n";
  admin_.Run("ACL SETUSER default >one >two");
  EXPECT_EQ(admin_.Run("CONFIG SET requirepass three"), "+OK\r\n");
  Client client = NewClient();
  client.session()->login.authenticated = false;
  EXPECT_EQ(client.Run("GET k"), "-NOAUTH Authentication required.\r\n");
  EXPECT_EQ(client.Run("AUTH two"), kWrong);
  EXPECT_EQ(client.Run("AUTH three"), "+OK\r\n");
  EXPECT_EQ(client.Run("CONFIG GET requirepass"), "*2\r\n$11\r\nrequirepass\r\n$5\r\nthree\r\n");
  admin_.Run("ACL SETUSER default resetpass >four");
  EXPECT_EQ(client.Run("AUTH three"), kWrong);
  EXPECT_EQ(client.Run("CONFIG GET requirepass"), "*2\r\n$11\r\nrequirepass\r\n$0\r\n\r\n");
}

TEST_F(AclTest, AChangeOfOneUserDecodesNoOther) {
  admin_.Run("ACL SETUSER alice on >a");
  admin_.Run("ACL SETUSER carol on >c");
  const UserRef alice = server_.users()->Find("alice");
  admin_.Run("ACL SETUSER bob on >b");
  admin_.Run("ACL DELUSER carol");
  EXPECT_EQ(admin_.Run("ACL USERS"), "*3\r\n$5\r\nalice\r\n$3\r\nbob\r\n$7\r\ndefault\r\n");
  EXPECT_EQ(server_.users()->Find("alice"), alice);
}

TEST_F(AclTest, BeforeANodeKnowsItsUsersNothingRunsInTheCluster) {
  server_.knows_users = false;
  replica_.may_read_now = false;
  replica_.at_once = false;
  Client client = NewClient();
  client.session()->login.came_early = true;
  EXPECT_EQ(client.Run("PING"), "+PONG\r\n");
  EXPECT_FALSE(client.Send("SET k v"));
  EXPECT_FALSE(client.Send("SET k v"));
  // What the others have long been told comes with the log.
  replica_.ApplyElsewhere({"ACL", "SETUSER", "default", ">p"});
  replica_.Permit(true);
  replica_.may_read_now = true;
  EXPECT_EQ(client.Run("SET k v"), "-NOAUTH Authentication required.\r\n");
  EXPECT_EQ(replica_.total_submitted(), 0u);
}

TEST_F(AclTest, WithoutAQuorumANodeSaysThatItDoesNotKnowItsUsers) {
  server_.knows_users = false;
  replica_.may_read_now = false;
  replica_.at_once = false;
  EXPECT_FALSE(admin_.Send("SET k v"));
  replica_.Permit(false);
  EXPECT_EQ(admin_.Run("SET k v"), resp::kUsersUnknown.Reply());
  EXPECT_EQ(admin_.Run("AUTH default x"), "+OK\r\n");
  clock_.Advance(1000);
  loops_[0]->dispatcher().Rest();
  EXPECT_FALSE(admin_.Send("SET k v"));  // it asks again
}

TEST_F(AclTest, WhoCameBeforeTheNodeKnewItsUsersIsLookedAtAgain) {
  admin_.Run("ACL SETUSER app on >old ~* +@all");
  server_.knows_users = false;
  replica_.may_read_now = false;
  replica_.at_once = false;
  Client quiet = NewClient(), listener = NewClient(1), app = NewClient();
  for (Client* client : {&quiet, &listener, &app}) client->session()->login.came_early = true;
  EXPECT_FALSE(app.Send("GET k"));
  replica_.Permit(false);
  EXPECT_EQ(app.Run("AUTH app old"), "+OK\r\n") << "operators must get in";
  Client eager = NewClient();
  EXPECT_EQ(eager.Run("AUTH app old"), "+OK\r\n");
  EXPECT_EQ(admin_.Run("CONFIG SET requirepass x"), resp::kUsersUnknown.Reply());
  listener.Run("SUBSCRIBE news");
  replica_.ApplyElsewhere({"ACL", "SETUSER", "app", "resetpass", ">new"});
  replica_.ApplyElsewhere({"ACL", "SETUSER", "default", "off"});
  // Another loop has learned that the node has caught up, and this one has not looked again yet.
  server_.knows_users = true;
  replica_.may_read_now = true;
  EXPECT_EQ(eager.Run("GET k"), "-NOAUTH Authentication required.\r\n");
  EndOfTurn();
  EXPECT_TRUE(app.session()->close_after_reply);
  EXPECT_TRUE(listener.session()->close_after_reply);
  EXPECT_FALSE(quiet.session()->close_after_reply);
  EXPECT_EQ(quiet.Run("GET k"), "-NOAUTH Authentication required.\r\n");
}

// A node that has applied the log up to entry 5, and was added by entry 9.
class JoiningAclTest : public AclTest {
 protected:
  void Join() {
    server_.knows_users = false;
    server_.trusts_users_from = 9;
    replica_.interest().UsersChanged();  // the loops of a starting node have no users cached
    replica_.applied = 5;
    replica_.may_read_now = false;
    replica_.at_once = false;
  }
  Client Connect(const std::string& address) {
    Client client = NewClient();
    client.session()->identity.peer_address = address;
    LogOut(&server_, client.session());
    return client;
  }
};

TEST_F(JoiningAclTest, StoredUsersCountOnlyFromTheEntryThatAddedTheNode) {
  admin_.Run("ACL SETUSER app on >stored ~* +@all");
  Join();
  Client anonymous = Connect("127.0.0.1:1"), app = Connect("127.0.0.1:2");
  EXPECT_FALSE(anonymous.Send("ACL WHOAMI"));
  replica_.Permit(false);
  EXPECT_EQ(anonymous.Run("ACL WHOAMI"), kLacksUsers.Reply());
  EXPECT_EQ(app.Run("AUTH app stored"), kLacksUsers.Reply());
  replica_.applied = 9;
  EXPECT_EQ(anonymous.Run("ACL WHOAMI"), "$7\r\ndefault\r\n");
  EXPECT_EQ(app.Run("AUTH app stored"), "+OK\r\n");
}

TEST_F(JoiningAclTest, ProtectedModeRefusesEarlyRemoteClientsOfAnOpenCluster) {
  Join();
  Client local = Connect("127.0.0.1:1"), remote = Connect("192.0.2.1:1");
  Client logging_in = Connect("192.0.2.1:2");
  EXPECT_FALSE(remote.Send("SET k v"));
  replica_.Permit(true);
  replica_.may_read_now = true;
  replica_.at_once = true;
  EXPECT_TRUE(remote.Run("SET k v").starts_with("-DENIED"));
  EXPECT_TRUE(logging_in.Run("AUTH default any").starts_with("-DENIED"));
  EXPECT_EQ(local.Run("GET k"), "$-1\r\n");
}

TEST_F(AclTest, ResetMakesAClientDefaultAgain) {
  Client alice = LoggedIn("alice", "+ping");
  EXPECT_EQ(alice.Run("RESET"), "+RESET\r\n");
  EXPECT_EQ(alice.Run("ACL WHOAMI"), "$7\r\ndefault\r\n");
  admin_.Run("ACL SETUSER default >p");
  EXPECT_EQ(alice.Run("RESET"), "+RESET\r\n");
  EXPECT_EQ(alice.Run("GET k"), "-NOAUTH Authentication required.\r\n");
}

TEST_F(AclTest, RefusalsAreRecorded) {
  Client alice = LoggedIn("alice", "~a +get");
  for (int i = 0; i < 3; ++i) alice.Run("GET b");
  alice.Run("AUTH alice no");
  const std::string log = admin_.Run("ACL LOG");
  EXPECT_TRUE(log.starts_with("*2\r\n*20\r\n$5\r\ncount\r\n:1\r\n$6\r\nreason\r\n$4\r\nauth\r\n"))
      << log;
  EXPECT_NE(log.find("count\r\n:3\r\n$6\r\nreason\r\n$3\r\nkey"), std::string::npos) << log;
  EXPECT_EQ(admin_.Run("ACL LOG RESET"), "+OK\r\n");
  EXPECT_EQ(admin_.Run("ACL LOG"), "*0\r\n");
}

}  // namespace
}  // namespace metastore::server
