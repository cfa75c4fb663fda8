// Pipeline: the commands of one client that have arrived and are not taken yet, and what the node
// remembers in order to decide whether they may still run (server/dispatch/late_writes.h).
// server/README.md draws its states. Owning loop only.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>

#include "base/published.h"
#include "resp/refusal.h"

namespace metastore::server {

// Why the Dispatcher has not taken a client's next command. Each needs a row in tests/crossing.
enum class WaitsFor : uint8_t {
  kNothing,
  kReads,
  kLog,
  kPause,
  kReplies,
  kUsers,
  kSpace,
  kRoomInLog,
  kSettings,
  kSlots,
  kIntake,
  kResumption,
  kRace,
  kRate
};

// Set by HeldReplies: nothing is sent to the client, and with kAll no command is taken either.
enum class Hold : uint8_t { kNone, kOutput, kAll };

class Pipeline {
 public:
  // The next command is not taken while this cause holds (Dispatcher::MustWait).
  void WaitFor(WaitsFor cause) { waits_for_ = cause; }
  // Returns the cause.
  WaitsFor Resume() { return std::exchange(waits_for_, WaitsFor::kNothing); }
  WaitsFor waits_for() const { return waits_for_; }

  // Measures how long the next command waits for this node. Stopping returns the start, or 0.
  void StartDelay(int64_t now_ns) {
    if (delayed_since_ns_ == 0) delayed_since_ns_ = now_ns;
  }
  int64_t StopDelay() { return std::exchange(delayed_since_ns_, 0); }
  int64_t delayed_since_ns() const { return delayed_since_ns_; }

  void HoldOutput() { hold_ = Hold::kOutput; }
  void HoldAll() { hold_ = Hold::kAll; }
  void Release() { hold_ = Hold::kNone; }
  Hold hold() const { return hold_; }

  // A write begins to wait outside the log.
  void OnWriteWaits(bool had_replies) { had_replies_ = had_replies; }
  void OnWriteAdmitted() { has_written_ = in_write_pipeline_ = true; }
  void OnInputParsed() { in_write_pipeline_ = false; }
  // A write has or may have been applied.
  void OnEffect() { has_effect_ = true; }
  // The last reply has left, and no input is unread.
  void OnAnswered() { has_effect_ = false; }
  bool had_replies() const { return had_replies_; }
  bool has_written() const { return has_written_; }
  bool in_write_pipeline() const { return in_write_pipeline_; }
  bool has_effect() const { return has_effect_; }

  // All writes that have arrived get this refusal, which must be a constant.
  void RefuseWrites(const resp::Refusal* refusal) { refusal_ = refusal; }
  // Libraries repeat a whole pipeline after some errors, so its later writes must not run.
  void RefuseWritesAfter(const resp::Refusal& failure) {
    if (refusal_ != nullptr || failure.cause == resp::Cause::kNone) return;
    if (failure.row().retry == resp::Retry::kOnAnyNode) refusal_ = &kAfterFailure;
    if (failure.cause == resp::Cause::kTryAgain) refusal_ = &kAfterTryAgain;
  }
  void RefuseWritesAfterRedirect() { RefuseWritesAfter(kAfterTryAgain); }
  // The connection has passed the input that the refusal covers.
  void EndRefusal() { refusal_ = nullptr; }
  const resp::Refusal* refusal() const { return refusal_; }

  // See Session::Dismiss. The first cause stays.
  void Dismiss(std::string_view cause) {
    if (dismissal_.empty()) dismissal_ = cause;
  }
  std::string_view dismissal() const { return dismissal_; }

  // The client connected, or is known to be present, after so many absences of this node.
  void OnPresent(uint64_t absences) { absences_ = absences; }
  // Any thread.
  bool Predates(uint64_t absences) const { return absences_ < absences; }

  // The node has caught up with the log since it had read so many bytes from the client.
  void OnCaughtUp(uint64_t bytes_in) { caught_up_bytes_in_ = bytes_in; }
  bool HasCaughtUp(uint64_t bytes_in) const { return caught_up_bytes_in_ == bytes_in; }

 private:
  static constexpr std::string_view kEarlierFailed = "an earlier command of the pipeline failed";
  static constexpr resp::Refusal kAfterFailure = {resp::Cause::kClusterDown, kEarlierFailed,
                                                  resp::kNotApplied};
  static constexpr resp::Refusal kAfterTryAgain = {resp::Cause::kTryAgain, kEarlierFailed,
                                                   resp::kNotApplied};

  WaitsFor waits_for_ = WaitsFor::kNothing;
  Hold hold_ = Hold::kNone;
  bool had_replies_ = false;
  bool has_written_ = false;
  bool in_write_pipeline_ = false;
  bool has_effect_ = false;
  int64_t delayed_since_ns_ = 0;
  Published<uint64_t> absences_{UINT64_MAX};
  uint64_t caught_up_bytes_in_ = 0;
  const resp::Refusal* refusal_ = nullptr;
  std::string_view dismissal_;
};

}  // namespace metastore::server
