// Golden results of algorithms whose incidental choices reach the replicated state: the digits of
// a double, the order of ties and of geo cells, sparse HyperLogLog bytes, and the steps and memory
// that a script uses. A mismatch means that two builds would apply the same log differently.
#include <gtest/gtest.h>
#include <xxhash.h>

#include <fstream>
#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "commands/core/command_table.h"
#include "engine/engine.h"
#include "machine/proposal.h"
#include "machine/state_machine.h"
#include "tests/script/lua_fixture.h"
#include "tests/support/scratch.h"
#include "types/string.h"

namespace metastore::server {
namespace {

constexpr int64_t kNowMs = 1'700'000'000'000;

struct KnownEntry {
  const char* workload;
  const char* replies;  // the same in every version
  uint64_t digests[2];  // of the writes in versions 2 and 3
};
constexpr KnownEntry kLog[] = {
    {"doubles", "cb5b7c8fa7e94a36", {0xde14866fe36f7be6, 0xde14866fe36f7be6}},
    {"geo", "c3d69663ea397197", {0x4cce2c29da8bfe87, 0x4cce2c29da8bfe87}},
    {"sort_ties", "4686360b25077ff2", {0x5f316c73c5f95c88, 0x5f316c73c5f95c88}},
    {"hyperloglog", "99fca7e9afa884da", {0x274a3b85d84a6cc1, 0x274a3b85d84a6cc1}},
    {"dump", "d430aad96abe7c35", {0x7ea96e687f623c15, 0x7ea96e687f623c15}},
    {"patterns", "085ab30029c1e547", {0xf488fe72c43a6b76, 0xf488fe72c43a6b76}},
    {"struct", "857237a36b73b333", {0xfd0a02aa3f4775c2, 0xfd0a02aa3f4775c2}},
};

std::string Workloads(const char* path = "tests/server/known_algorithms.lua") {
  std::stringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

raft::Entry EntryOf(const std::vector<std::string_view>& args, uint64_t index, uint8_t version) {
  std::string data;
  replica::BeginEntry(kNowMs, /*seed=*/index, &data, {}, version);
  replica::BatchBuilder batch;
  batch.Add(replica::ItemKind::kWrite, 2, 0, args);
  data +=
      replica::EncodeBatch({.node = 2, .incarnation = 1, .seq = index, .count = 1}, batch.Take());
  return {1, index, raft::EntryType::kNormal, std::make_shared<const std::string>(std::move(data))};
}

// An entry that runs the workload and stores the hash of its replies under the workload's name.
raft::Entry EntryFor(const char* workload, uint64_t index, uint8_t version) {
  const std::string script =
      Workloads() + "redis.call('SET', KEYS[1], run(KEYS[1], 1, redis.sha1hex):sub(1, 16))";
  return EntryOf({"EVAL", script, "1", workload}, index, version);
}

TEST(KnownAlgorithmsTest, EveryVersionComputesTheRecordedResults) {
  for (uint8_t version = 2; version <= engine::kMachineVersion; ++version) {
    if (engine::IsUnreleasedVersion(version)) continue;
    const engine::ScratchDirectory directory;
    const auto engine = std::move(*engine::Engine::Open({.directory = directory.path()}));
    replica::StateMachine machine(engine.get(), 1, 1, FindCommandSpec);
    std::vector<replica::LaneReply> replies;
    uint64_t index = 0;
    for (const KnownEntry& known : kLog) {
      SCOPED_TRACE(std::string(known.workload) + " in version " + std::to_string(version));
      machine.Apply(EntryFor(known.workload, ++index, version), &replies);
      machine.Commit();
      const auto view = engine->NewView(kNowMs);
      Result<types::String> stored = types::String::Find(*view, 0, known.workload);
      ASSERT_TRUE(stored.ok()) << "the script failed";
      EXPECT_EQ(std::string(stored->Read()), known.replies);
      if (version <= 3) {
        EXPECT_EQ(engine->txn().digest().value(), known.digests[version - 2]);
      }
    }
  }
}

struct KnownNumbers {
  const char* workload;
  const char* legacy;             // recorded from the released x86-64 binary
  const char* portable = legacy;  // from kPortableMath on
};
constexpr KnownNumbers kNumbers[] = {
    {"arithmetic", "a391dd0306a9077b"},
    {"casts", "c4af8056661a471a"},
    {"increments", "098f098d62ed9e16"},
    {"functions", "f207f131b5f7808b", "010f7f9742dbcd32"},
    {"constants", "7374f4afc0672d4a", "f13d894639f9c708"},
    {"distances", "6336995fa4ebb7cd", "79f7551ac7cc844f"},
};

// One state machine passes through all versions with the script in its cache, as in an upgrade.
TEST(KnownAlgorithmsTest, NumbersDependOnlyOnTheVersionOfTheEntry) {
  const engine::ScratchDirectory directory;
  const auto engine = std::move(*engine::Engine::Open({.directory = directory.path()}));
  replica::StateMachine machine(engine.get(), 1, 1, FindCommandSpec);
  const std::string script = Workloads("tests/server/known_numbers.lua");
  std::vector<replica::LaneReply> replies;
  uint64_t index = 0;
  for (uint8_t version = 2; version <= engine::kMachineVersion; ++version) {
    if (engine::IsUnreleasedVersion(version)) continue;
    for (const KnownNumbers& known : kNumbers) {
      SCOPED_TRACE(std::string(known.workload) + " in version " + std::to_string(version));
      machine.Apply(EntryOf({"EVAL", script, "1", known.workload}, ++index, version), &replies);
      machine.Commit();
      const auto view = engine->NewView(kNowMs);
      Result<types::String> stored = types::String::Find(*view, 0, known.workload);
      ASSERT_TRUE(stored.ok()) << "the script failed";
      EXPECT_EQ(std::string(stored->Read()),
                version < engine::kPortableMath ? known.legacy : known.portable);
    }
  }
}

// Steps decide where a script is stopped, and addresses decide the order of pairs().
class KnownScriptCostTest : public script::LuaTest {
 protected:
  std::string Trace(const std::string& workload) {
    lua_register(lua_, "hash", HashWithCost);
    return Run(Workloads() + "return run('" + workload + "', 1, hash)");
  }

 private:
  static int HashWithCost(lua_State* lua) {
    size_t size = 0;
    const char* text = lua_tolstring(lua, 1, &size);
    const auto address =
        static_cast<uint32_t>(reinterpret_cast<uintptr_t>(lua_newuserdata(lua, 200)));
    const uint64_t cost = script::Arena::Holding(lua).steps() << 32 | address;
    lua_pushstring(lua, std::to_string(XXH64(text, size, cost)).c_str());
    return 1;
  }
};

TEST_F(KnownScriptCostTest, PatternsUseTheRecordedStepsAndMemory) {
  EXPECT_EQ(Trace("patterns"), "\"16442237501349526592\"");
}

TEST_F(KnownScriptCostTest, StructUsesTheRecordedStepsAndMemory) {
  EXPECT_EQ(Trace("struct"), "\"15326375548331486572\"");
}

}  // namespace
}  // namespace metastore::server
