// The bytes that previews and opened keys load from the store.
#include "net/keys/listing.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "net/keys/contents.h"
#include "tests/support/command_harness.h"

namespace metastore::net {
namespace {

class LoadCountingView final : public engine::View {
 public:
  explicit LoadCountingView(const View& base) : base_(base) { ShareTimeOf(base); }
  uint64_t loaded_bytes() const { return loaded_bytes_; }

  // View loads pages through this too.
  bool Get(engine::Family family, std::string_view key, std::string* value) const override {
    const bool found = base_.Get(family, key, value);
    if (found) loaded_bytes_ += value->size();
    return found;
  }
  std::unique_ptr<engine::Iterator> NewIterator(engine::Family family, std::string_view lower,
                                                std::string_view upper) const override {
    return base_.NewIterator(family, lower, upper);
  }
  const engine::DatabaseMap& databases() const override { return base_.databases(); }
  engine::KeyCounts Counts(uint8_t prefix) const override { return base_.Counts(prefix); }

 private:
  const View& base_;
  mutable uint64_t loaded_bytes_ = 0;
};

class ListingTest : public test::CommandTest {
 protected:
  uint64_t BytesLoadedByPreviews() {
    const LoadCountingView view(txn_);
    KeysQuery query;
    query.preview = true;
    const KeyPage page = ListKeys(view, commands::User::Default(), query);
    EXPECT_NE(page.json.find("\"preview\""), std::string::npos);
    return view.loaded_bytes();
  }
};

TEST_F(ListingTest, APreviewLoadsNoHugeElement) {
  const std::string huge(2 * kMaxLoadedBytes, 'v');
  Run({"RPUSH", "list", "small", huge});
  Run({"SADD", "set", huge});
  Run({"ZADD", "zset", "1", huge});
  Run({"HSET", "value", "f", huge});
  Run({"XADD", "stream", "1-1", "f", huge});
  Run({"SET", "string", huge});
  Run({"JSON.SET", "json", "$", "{\"a\":\"" + huge + "\"}"});
  EXPECT_LT(BytesLoadedByPreviews(), 32 << 10);
}

TEST_F(ListingTest, APreviewLoadsOnlyTheStartOfALongCollection) {
  Run({"JSON.SET", "json", "$", "{}"});
  for (int i = 0; i < 5000; ++i) {
    const std::string name = "name" + std::to_string(i) + std::string(100, 'x');
    Run({"RPUSH", "list", name});
    Run({"SADD", "set", name});
    Run({"ZADD", "zset", "1", name});
    Run({"HSET", "hash", name, "v"});
    Run({"XADD", "stream", "*", name, "v"});
    Run({"JSON.SET", "json", "$." + name, "1"});
  }
  EXPECT_LT(BytesLoadedByPreviews(), 128 << 10);
}

TEST_F(ListingTest, AnyPageOfALongKeyLoadsOnlyWhatItShows) {
  constexpr uint64_t kElements = 1500;
  Run({"JSON.SET", "json", "$", "[]"});
  Run({"SET", "string", std::string(1 << 20, 'x')});
  for (uint64_t i = 1; i <= kElements; ++i) {
    const std::string number = std::to_string(i), name = number + std::string(100, 'x');
    Run({"RPUSH", "list", name});
    Run({"SADD", "set", name});
    Run({"ZADD", "zset", number, name});
    Run({"HSET", "hash", name, "v"});
    Run({"XADD", "stream", "0-" + number, name, "v"});
    Run({"JSON.ARRAPPEND", "json", "$", '"' + name + '"'});
  }
  for (const std::string key : {"list", "set", "zset", "hash", "stream", "json", "string"}) {
    const bool is_scanned = key == "set" || key == "hash";
    const types::BrowsePlace late = is_scanned ? types::BrowsePlace{.start = 12'345}
                                               : types::BrowsePlace{.offset = kElements - 100};
    for (const types::BrowsePlace& place : {types::BrowsePlace(), late}) {
      const LoadCountingView view(txn_);
      KeysQuery query;
      query.key = key;
      query.place = place;
      EXPECT_NE(ListKeys(view, commands::User::Default(), query).json.find("xxx"),
                std::string::npos)
          << key;
      EXPECT_LT(view.loaded_bytes(), 48 << 10) << key;
    }
  }
}

}  // namespace
}  // namespace metastore::net
