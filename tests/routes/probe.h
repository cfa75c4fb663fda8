// Probe: a feature and referee that watches a state machine from inside. It records what each write
// is charged, and it can stop a command at any poll or charge.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "machine/feature.h"
#include "machine/verdicts/referee.h"
#include "types/core/key_uses.h"

namespace metastore::routes {

// How a batch is to be stopped. It is aborted at its end at the latest, and a transaction when it
// writes kLastKey.
struct Stop {
  static constexpr std::string_view kLastKey = "the end of the transaction";

  uint64_t polls = 0;          // that it passes
  uint64_t short_command = 0;  // counted from 1: the command that gets only `memory_bytes`
  uint64_t memory_bytes = 0;
};

// Collects the uses of keys.
class UseLog final : public types::UseStore {
 public:
  bool IsPaused(int64_t /*now_ms*/) const override { return false; }
  void Record(std::span<const types::Use> more, int64_t /*now_ms*/,
              int64_t /*logged_ms*/) override {
    uses.insert(uses.end(), more.begin(), more.end());
  }
  std::vector<types::Usage> Find(std::span<const uint64_t> ids, int64_t /*now_ms*/) override {
    return std::vector<types::Usage>(ids.size());
  }

  std::vector<types::Use> uses;
};

class Probe final : public replica::Feature, public replica::Referee, private engine::KeyObserver {
 public:
  void BeginEntry() override;
  void BeginBatch(const replica::BatchHeader& header) override;
  void BeforeItem(const replica::Item& item) override;
  void BetweenItems(const replica::Item* next) override;

  void Begin(const replica::ScriptRun& run) override { kind_ = run.kind; }
  bool MayContinue(const commands::ScriptProgress& progress) override;
  replica::Ruling End(const commands::ScriptProgress& progress,
                      std::string_view limit_error) override;

  // A batch with the ticket n > 0 is stopped by stops[n - 1].
  std::vector<Stop> stops;
  // If set, it receives the uses in place of the node's table.
  types::UseRecorder* uses = nullptr;
  // If set, it receives a line after each write of a key, each run and each item.
  std::vector<std::string>* charges = nullptr;

 private:
  void BeginCommand() override;
  void OnPut(int db, std::string_view key, const types::Header& header,
             std::string_view payload) override;
  bool IsScript() const;
  void NoteCharges(std::string_view when, uint64_t steps);

  Stop* stop_ = nullptr;
  replica::RunKind kind_ = replica::RunKind::kBackground;
  bool in_transaction_ = false;
  bool may_stop_ = true;
  int save_points_ = 0;  // of the item
  bool runs_script_ = false;
  uint64_t steps_before_ = 0;
};

}  // namespace metastore::routes
