// A feature that exists only in this file reaches the log, the job scheduler, the statistics and
// `metaStore check` through one registration.
#include "machine/feature.h"

#include <gtest/gtest.h>

#include <map>

#include "base/parse.h"
#include "cli/tools/check.h"
#include "machine/cleanup_job.h"
#include "machine/state_machine.h"
#include "tests/support/scratch.h"

namespace metastore::replica {
namespace {

using engine::Family;
using Lines = std::vector<std::string>;

constexpr ItemKind kTick{100};
constexpr std::string_view kCountdownKey = "+countdown:";

uint64_t TicksLeft(const engine::View& view) {
  std::string value;
  return view.Get(Family::kSystem, kCountdownKey, &value) ? std::stoull(value) : 0;
}

// An item with an argument sets a number, and a job counts it down with items that have none.
class Countdown final : public Feature {
 public:
  std::vector<ItemType> ItemTypes() const override {
    return {{kTick, Touches::kNoKeys, CheckArguments<CheckTick>}};
  }
  void Apply(const Item& item, bool /*own*/, std::string* /*reply*/) override {
    txn().Put(Family::kSystem, kCountdownKey,
              item.args.empty() ? std::to_string(TicksLeft(txn()) - 1) : std::string(item.args[0]));
  }
  void AddJobs(const jobs::JobOptions& /*options*/, jobs::Jobs* jobs) const override {
    jobs->push_back(std::make_unique<jobs::CleanupJob>(
        jobs::JobTraits{.name = "countdown"}, kTick,
        [](const jobs::Round& round) { return Steady(round, TicksLeft(round.view)); }));
  }
  std::vector<RecordType> RecordTypes() const override {
    return {{kCountdownKey, IsSingle<IsNumber>, "the countdown {} is not a number"}};
  }

 private:
  static bool IsNumber(std::string_view text) {
    int64_t number = 0;
    return ParseInt64(text, &number);
  }
  static Status CheckTick(commands::Args args) {
    return args.empty() || IsNumber(args[0]) ? Status::Ok() : Status::Corruption("a bad tick");
  }
};

const commands::CommandSpec* NoCommand(std::string_view /*name*/) { return nullptr; }

std::string BatchOf(uint64_t seq, BatchBuilder items) {
  const uint32_t count = items.count();
  return EncodeBatch({.node = 2, .incarnation = 1, .seq = seq, .count = count}, items.Take());
}

BatchBuilder Start(std::string_view ticks) {
  BatchBuilder items;
  items.Add(kTick, 2, 0, commands::Args(&ticks, 1));
  return items;
}

class FeatureTest : public testing::Test {
 protected:
  FeatureTest() {
    SetExtraFeatures([](FeatureSet* features) { features->Add<Countdown>(); });
    CHECK_OK(engine::DataDirectory::Open(scratch_.path(), "one", 1).status());
    engine_ = std::move(*engine::Engine::Open({.directory = scratch_.path()}));
  }
  ~FeatureTest() override { SetExtraFeatures(nullptr); }

  void Apply(BatchBuilder items) {
    StateMachine machine(engine_.get(), 1, 1, NoCommand);
    const raft::Index index = machine.applied().index + 1;
    std::string data;
    BeginEntry(1000, 7, &data);
    data += BatchOf(index, std::move(items));
    std::vector<LaneReply> replies;
    machine.Apply({1, index, raft::EntryType::kNormal, std::make_shared<const std::string>(data)},
                  &replies);
    machine.Commit();
  }

  Lines StopAndCheck() {
    CHECK_OK(engine_->Flush());
    engine_.reset();
    Lines lines;
    engine::Findings findings(10, [&](const std::string& line) { lines.push_back(line); });
    const auto node = engine::StoppedNode::Open(scratch_.path(), &findings, [](const auto&) {});
    CHECK((*node)->OpenDatabase());
    CheckState(node->get(), &findings);
    return lines;
  }

  engine::ScratchDirectory scratch_;
  std::unique_ptr<engine::Engine> engine_;
};

TEST_F(FeatureTest, TheLeaderChecksItsItemsAndRefusesThemWithoutIt) {
  EXPECT_TRUE(CheckForwardedBatch(BatchOf(1, Start("3")), 2, NoCommand).ok());
  EXPECT_EQ(CheckForwardedBatch(BatchOf(1, Start("soon")), 2, NoCommand).message(), "a bad tick");
  SetExtraFeatures(nullptr);
  EXPECT_EQ(CheckForwardedBatch(BatchOf(1, Start("3")), 2, NoCommand).message(),
            "proposal: unknown kind of item");
}

TEST_F(FeatureTest, ItsJobProposesItemsAndItsStatisticFollowsThem) {
  Apply(Start("5"));
  std::vector<std::unique_ptr<jobs::Job>> all;
  for (const Feature* feature : Features()) feature->AddJobs({}, &all);
  jobs::Job& job = *all.back();
  {
    const jobs::Conditions node;
    const std::unique_ptr<engine::View> view = engine_->NewView(0);
    EXPECT_EQ(job.Measure({node, *view}).size, 5U);
    Apply(job.Plan({node, *view}, /*shares=*/2, /*stuck=*/false).items);
  }

  EXPECT_EQ(TicksLeft(*engine_->NewView(0)), 3U);
  EXPECT_EQ(StopAndCheck(), Lines());
}

TEST_F(FeatureTest, TheOfflineCheckFindsItsDamagedRecord) {
  Apply(Start("5"));
  engine_->txn().Put(Family::kSystem, kCountdownKey, "five");
  engine_->Commit();
  EXPECT_EQ(StopAndCheck(), Lines{"damage: system: the countdown \"+countdown:\" is not a number"});
}

TEST(FeaturesTest, NoPrefixOfASystemRecordBeginsAnother) {
  const std::vector<RecordType> types = AllRecordTypes();
  for (const RecordType& one : types) {
    for (const RecordType& other : types) {
      EXPECT_TRUE(&one == &other || !other.prefix.starts_with(one.prefix)) << other.prefix;
    }
  }
}

TEST(FeaturesTest, EveryReleasedKindOfItemHasAnOwner) {
  for (const uint8_t number : {0, 1, 2, 3, 4, 5, 6, 7, 9, 10, 11, 12, 13, 14, 15}) {
    const ItemKind kind{number};
    EXPECT_NE(IsCommandKind(kind), Features().Find(kind) != nullptr) << int{number};
  }
}

}  // namespace
}  // namespace metastore::replica
