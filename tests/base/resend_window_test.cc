#include "base/resend_window.h"

#include <gtest/gtest.h>

#include <deque>
#include <string>

#include "base/random.h"

namespace metastore {
namespace {

// Each byte is a step. The link loses messages and answers, and the receiver may stop halfway.
class LossyDelivery final : public ResendWindow {
 public:
  explicit LossyDelivery(uint64_t seed, uint64_t one_in) : random_(seed), one_in_(one_in) {}

  std::string applied;
  size_t most_in_flight = 0;
  bool gives_up = false;

 private:
  void Transmit(const Message& message) override {
    const size_t begin = message.end - message.bytes.size();
    if (!random_.OneIn(one_in_) && begin <= applied.size() && applied.size() < message.end) {
      applied += message.bytes.substr(applied.size() - begin, random_.OneIn(one_in_) ? 1 : 100);
    }
    answers_.push_back(applied.size());
    most_in_flight = std::max(most_in_flight, answers_.size());
  }
  Result<uint64_t> Receive(const Message& /*oldest*/) override {
    const uint64_t answer = answers_.front();
    answers_.pop_front();
    if (random_.OneIn(one_in_)) return Status::IoError("lost");
    return answer;
  }
  Status Recover(const Status& failure, bool /*has_advanced*/, bool /*was_stalled*/) override {
    answers_.clear();
    return gives_up ? failure : Status::Ok();
  }

  Random random_;
  const uint64_t one_in_;
  std::deque<uint64_t> answers_;
};

TEST(ResendWindowTest, EachStepIsAppliedOnceAndTheWindowReopensAfterAFailure) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    LossyDelivery delivery(seed, 40);
    std::string all;
    for (int i = 0; i < 600; ++i) {
      if (i == 300) delivery.most_in_flight = 0;
      all += std::to_string(i);
      delivery.Push({std::to_string(i), all.size()});
      if (delivery.messages() == 8) {
        ASSERT_TRUE(delivery.AwaitOldest().ok());
      }
    }
    ASSERT_TRUE(delivery.Drain().ok());
    EXPECT_EQ(delivery.applied, all);
    EXPECT_EQ(delivery.bytes(), 0U);
    EXPECT_EQ(delivery.most_in_flight, 8U);
  }
}

TEST(ResendWindowTest, TheOwnerCanEndTheDelivery) {
  LossyDelivery delivery(1, 1);
  delivery.gives_up = true;
  delivery.Push({"a", 1});
  EXPECT_EQ(delivery.Drain().message(), "lost");
}

}  // namespace
}  // namespace metastore
