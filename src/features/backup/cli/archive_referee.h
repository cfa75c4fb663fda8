// ArchiveReferee: decides long scripts during point-in-time recovery, by reading ahead in the log
// archive. It abandons an entry whose verdict was not archived.
#pragma once

#include <optional>

#include "features/backup/node/log_cursor.h"
#include "machine/verdicts/referee.h"
#include "replica/scripts/verdict_index.h"

namespace metastore::backup {

class ArchiveReferee final : public replica::Referee {
 public:
  // The catalog outlives the object.
  explicit ArchiveReferee(const Catalog* catalog) : catalog_(catalog) {}

  // After an entry was abandoned: kNotFound if the archive ends, and otherwise its damage.
  const Status& read_status() const { return read_status_; }

  void Begin(const replica::ScriptRun& run) override {
    run_ = run.id;
    abortable_ = run.abortable;
    index_.OnApplied(run_.entry - 1);
  }
  bool MayContinue(const commands::ScriptProgress& progress) override {
    if (!abortable_ || !progress.is_long) return true;
    const replica::Verdict* verdict = Search();
    return verdict != nullptr && !verdict->aborts();
  }
  replica::Ruling End(const commands::ScriptProgress& progress, std::string_view) override {
    if (!abortable_ || !progress.is_long) return {};
    return Search() == nullptr ? replica::Ruling{.error = "", .abandons = true}
                               : index_.RulingOn(run_);
  }

 private:
  const replica::Verdict* Search() {
    if (!cursor_ || index_.last_index() < run_.entry) {
      if (!read_status_.ok()) return nullptr;
      cursor_.emplace(catalog_, run_.entry + 1);
    }
    while (index_.Find(run_) == nullptr && read_status_.ok()) {
      const Result<raft::Entry> entry = cursor_->Next();
      read_status_ = entry.status();
      if (entry.ok()) index_.Add(*entry);
    }
    return index_.Find(run_);
  }

  const Catalog* const catalog_;
  std::optional<LogCursor> cursor_;
  Status read_status_;
  replica::VerdictIndex index_;
  replica::RunId run_;
  bool abortable_ = false;
};

}  // namespace metastore::backup
