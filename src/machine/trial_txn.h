// A trial runs a write command on a View, outside the log. If the command ends without having
// tried to change anything, it was a read, and its reply is linearizable if the View is. Otherwise
// the trial fails without any effect, and the command goes into the log. If the caller can deliver
// messages itself, a trial may also publish.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/unwind.h"
#include "commands/core/write_rules.h"
#include "commands/run/route.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/metered_view.h"
#include "engine/core/txn.h"
#include "machine/batch.h"

namespace metastore::replica {

// The Txn of one trial. It gives up at the first write, and after ReadPoll::kReads reads.
class TrialTxn final : public engine::Txn, private commands::WriteRecorder {
 public:
  // For the reply, the messages and a script's heap. It also bounds what one call of Lua can
  // compute.
  static constexpr uint64_t kMemoryBytes = 4 << 20;

  // The settings for the trials on a View, or nothing if it allows none. It may throw
  // unwind::WouldWait.
  static std::optional<engine::ClusterSettings> SettingsOf(const engine::View& view);

  // The View and the Interest outlive the object.
  TrialTxn(const engine::View& view, const engine::ClusterSettings& settings,
           const engine::Interest& interest, uint64_t seed, bool may_publish);

  static bool Publishes(const commands::CommandSpec& spec) {
    return spec.standby_form == commands::StandbyForm::kMessage;
  }
  // Whether all effects of this command pass through its Txn, and its reply depends on nothing but
  // the stored state.
  static bool MayRun(const commands::CommandSpec& spec) {
    using namespace commands;  // NOLINT(google-build-using-namespace)
    if ((spec.flags & kAdmin) != 0 || spec.inner_at != 0 || (spec.categories & kAclSearch) != 0)
      return false;
    if ((spec.categories & kAclScripting) != 0)
      return (spec.flags & kRunsScript) != 0 || spec.Has(Trait::kCachesScripts);
    if ((spec.categories & kAclDangerous) != 0 && spec.keys.first == 0) return false;
    return (spec.flags & (kWrite | kReadonly)) != 0 || Publishes(spec);
  }

  // Runs the command on this Txn, as the client of `route` would in the log. False: the trial has
  // failed, and the caller discards the reply. It may throw unwind::WouldWait.
  bool Try(commands::Route route, const commands::CommandSpec& spec, int db, commands::Args args,
           resp::Writer& reply, bool is_own = true);
  // After a success, events() holds the messages if anybody listens, and nothing else.
  bool has_published() const { return has_published_; }
  // Adds each PUBLISH and SPUBLISH to `commands` too, whether or not anybody listens here.
  void CopyMessagesTo(BatchBuilder* commands) { copies_ = commands; }
  // Whether the commands have looked at the data, so that their messages may depend on it.
  bool has_read() const { return has_read_; }

  bool Get(engine::Family family, std::string_view key, std::string* value) const override {
    has_read_ |= family != engine::Family::kSystem;
    return view_.Get(family, key, value);
  }
  std::shared_ptr<const engine::Page> GetPage(const engine::PageId& id) const override {
    return view_.GetPage(id);
  }
  std::unique_ptr<engine::Iterator> NewIterator(engine::Family family, std::string_view lower,
                                                std::string_view upper) const override {
    has_read_ |= family != engine::Family::kSystem;
    return view_.NewIterator(family, lower, upper);
  }
  const engine::DatabaseMap& databases() const override { return view_.databases(); }
  engine::KeyCounts Counts(uint8_t prefix) const override {
    has_read_ = true;
    return view_.Counts(prefix);
  }
  size_t bytes() const override { return 0; }

 private:
  static constexpr uint64_t kEntryAfterAll =
      (uint64_t{1} << (64 - engine::kVersionCounterBits)) - 1;

  [[noreturn]] void GiveUp();

  // The command passes through this, and so does each write of its script.
  Status Record(const commands::WriteCall& call) override;

  // NOLINTBEGIN(readability-named-parameter)
  void AddRecord(int, uint8_t, std::string_view) override { GiveUp(); }
  bool SeekFirst(engine::Family, std::string_view, std::string_view, size_t, std::string*,
                 std::string*) override {
    GiveUp();
  }
  bool SeekLast(engine::Family, std::string_view, std::string_view, std::string*,
                std::string*) override {
    GiveUp();
  }
  void Put(engine::Family, std::string_view, std::string) override { GiveUp(); }
  void Delete(engine::Family, std::string_view) override { GiveUp(); }
  void DeleteDeadRange(engine::Family, std::string_view, std::string_view) override { GiveUp(); }
  void SetDatabases(const engine::DatabaseMap&) override { GiveUp(); }
  void SetCounts(uint8_t, engine::KeyCounts) override { GiveUp(); }
  size_t StoreEdit(const engine::PageId&, const engine::PageEdit&) override { GiveUp(); }
  // NOLINTEND(readability-named-parameter)
  void SaveRows() override {}
  void RollBackRows() override {}
  void KeepRows() override {}

  const engine::MeteredView view_;
  const bool may_publish_;
  BatchBuilder* copies_ = nullptr;
  bool has_published_ = false;
  size_t messages_ = 0;  // the events that PUBLISH and SPUBLISH have added
  mutable bool has_read_ = false;
  bool gave_up_ = false;  // a script may have caught the exception
};

}  // namespace metastore::replica
