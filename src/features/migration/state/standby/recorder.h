// StandbyRecorder: turns what apply does into the stream of this node's standbys. It is in no log
// entry, digest or snapshot. Without a standby it costs one load for each entry.
#pragma once

#include <atomic>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "commands/core/write_rules.h"
#include "features/migration/state/standby/effects.h"
#include "features/migration/state/standby/roster.h"
#include "machine/feature.h"
#include "machine/spool_queue.h"

namespace metastore::migration {

// Shared through engine::Interest. Any thread.
struct Recording {
  replica::SpoolQueue queue;
  // The ID under which the queue is open, and 0 while nothing is to be recorded. It is set last.
  std::atomic<uint64_t> id{0};
  std::atomic<Abilities> abilities;
};

class StandbyRecorder final : public replica::Feature,
                              private commands::WriteRecorder,
                              private engine::KeyObserver {
 public:
  void ShareWith(const engine::Interest& interest) override;
  void Load() override;
  void OnSettingsChanged() override;
  void BeginEntry() override;
  void BetweenItems(const replica::Item* next) override;
  void EndEntry() override;
  std::vector<replica::RecordType> RecordTypes() const override { return RosterRecordTypes(); }

 private:
  using Form = commands::StandbyForm;
  class Running;

  Status Record(const commands::WriteCall& call) override;
  void AddRecord(int /*slot*/, uint8_t /*tag*/, std::string_view /*record*/) override {}
  void OnTouch(int db, std::string_view key) override;
  void OnRemove(int db, std::string_view key, engine::Removal cause) override;
  void OnFlush(int db) override;

  Form Classify(const commands::CommandSpec& spec, commands::Args args);
  void Express(Form form, int db, commands::Args args, std::string_view reply);
  void Listen(std::optional<Form> form);
  // Ends the recording. Without a reason its reader knows of that already.
  void Stop(std::string_view reason);

  Recording* recording_ = nullptr;  // null on a node without clients
  uint64_t id_ = 0;                 // of the recording that effects_ belongs to
  std::optional<Effects> effects_;
  std::string change_stream_;  // its key when the recording began
  std::optional<Form> form_;   // of the running command
  std::set<std::pair<int, std::string>> touched_;
};

}  // namespace metastore::migration
