#include "machine/verdicts/script_gate.h"

#include "base/unwind.h"
#include "commands/core/errors.h"
#include "engine/core/released_versions.h"
#include "resp/refusal.h"

namespace metastore::replica {
namespace {

// A verdict in the log holds only the text of its error.
Status ErrorOf(const Ruling& ruling) {
  return {Code::kReply, ruling.error,
          static_cast<uint8_t>(resp::Refusal::Parse(ruling.error).cause)};
}

// For starting a script. A constant of the state machine.
constexpr uint64_t kScriptWeight = 1000;
constexpr commands::ScriptProgress kLongPart = {0, true};

std::string_view NameOf(ItemKind kind) {
  using enum ItemKind;
  if (kind == kExpire || kind == kExpireFields) return "expiry";
  if (kind == kEvict) return "eviction";
  if (kind == kFollow) return "import";
  if (kind == kReclaim) return "reclaim";
  return kind == kWait || kind == kPresence || IsCommandKind(kind) ? "command upkeep" : "upkeep";
}

}  // namespace

void ScriptGate::BeginEntry(uint64_t index, uint8_t machine_version) {
  next_ = {index, 0};
  part_ = 0;
  abortable_ = machine_version >= engine::kBoundedWork;
  stoppable_ = machine_version >= engine::kStoppableCommands;
  leaves_tokens_ = machine_version == engine::kStoppableCommands;
  announced_ = in_script_ = false;  // the last entry may have been abandoned
  kind_ = RunKind::kBackground;
  Switch(kind_, {});
}

void ScriptGate::Switch(RunKind kind, std::string_view name) {
  Settle();
  if (kind == RunKind::kBackground) Restart();
  if (kind_ == RunKind::kTransaction) {
    read_tally_ = {};
    read_error_ = Status::Ok();
  }
  kind_ = kind;
  name_ = name;
  continues_ = false;
  stopped_scripts_ = 0;
}

void ScriptGate::Announce() {
  announced_ = true;
  referee_->Begin({{next_.entry, (part_ << kPartShift) - 1},
                   kind_ == RunKind::kBackground ? NameOf(item_) : name_,
                   kind_,
                   CanAbort(),
                   std::exchange(continues_, kind_ != RunKind::kBackground)});
}

void ScriptGate::Conclude() {
  if (read_is_listed_) static_cast<void>(EndReads());
  const bool is_long = IsLong();
  if (!announced_ && !is_long) return;
  if (!announced_) Announce();
  announced_ = false;
  Enforce(referee_->End({0, is_long}, {}));
  if (is_long) BeginPart();
}

void ScriptGate::Enforce(const Ruling& ruling) {
  if (ruling.abandons) throw unwind::Abandoned();
  if (ruling.error.empty()) return;
  // Replicas differ in how many scripts they have started by now.
  next_.number = part_ << kPartShift;
  Restart();
  throw unwind::RunAborted{ErrorOf(ruling)};
}

void ScriptGate::OnPoll() {
  if (!read_name_.empty()) {
    if (reads_ == nullptr) return;
    if (!std::exchange(read_is_listed_, true)) reads_->Begin(read_name_, /*is_function=*/false);
    if (!reads_->MayContinue({})) throw unwind::Interrupted();
  } else if (in_script_) {
    if (!MayContinue(progress_)) throw unwind::Interrupted();
  } else {
    if (!announced_) Announce();
    // In state machine 11 the ONCE tokens depend on where a transaction stops. A replay knows the
    // abort in advance, and must get about as far as the first run did.
    const bool must_go_on = leaves_tokens_ && kind_ == RunKind::kTransaction && !IsLong();
    if (!referee_->MayContinue({0, IsLong()}) && !must_go_on) Conclude();
  }
}

Status ScriptGate::EndReads() {
  read_is_listed_ = false;
  return reads_->End({}, {});
}

void ScriptGate::Begin(std::string_view name, bool is_function) {
  deferred_ = IsLong();
  if (!deferred_) Settle();
  if (deferred_ && !announced_) Announce();
  script_ = {next_, name, is_function ? RunKind::kFunction : RunKind::kScript, abortable_,
             std::exchange(continues_, true)};
  ++next_.number;
  in_script_ = true;
  weight_before_script_ = weight();
  if (!deferred_) referee_->Begin(script_);
}

void ScriptGate::NoteProgress(const commands::ScriptProgress& progress) {
  const bool is_heavy = stoppable_ && weight() - weight_before_script_ > kLongWeight;
  progress_ = {progress.steps, progress.is_long || is_heavy};
}

// A script that begins in a part that is already long is deferred: while it is short, it counts as
// work of that part. Once it becomes long itself, or the Referee stops the part, the part is ended
// first, because runs must not overlap. If the part stands, the script continues as a run of its
// own. Otherwise the script is stopped, and End enforces the part's ruling.
bool ScriptGate::MayContinue(const commands::ScriptProgress& progress) {
  NoteProgress(progress);
  if (deferred_) {
    if (!announced_) return false;
    if (!progress_.is_long && referee_->MayContinue(kLongPart)) return true;
    announced_ = false;
    part_ruling_ = referee_->End(kLongPart, {});
    if (part_ruling_.abandons || !part_ruling_.error.empty()) return false;
    deferred_ = false;
    referee_->Begin(script_);
  }
  return referee_->MayContinue(progress_);
}

Status ScriptGate::End(const commands::ScriptProgress& progress, std::string_view limit_error) {
  NoteProgress(progress);
  if (deferred_) MayContinue(progress);
  in_script_ = false;
  Weigh(kScriptWeight + progress.steps);
  if (deferred_) {
    if (!announced_) Enforce(part_ruling_);
    return Status::Ok();
  }
  Ruling ruling = referee_->End(progress_, limit_error);
  if (ruling.abandons) throw unwind::Abandoned();
  dropped_.Add(std::move(ruling.drops));
  if (progress_.is_long || !ruling.error.empty()) BeginPart();
  // A transaction of many endless scripts would otherwise need a kill for each.
  if (stoppable_ && IsKillOrTimeout(resp::Refusal::Parse(ruling.error)) && ++stopped_scripts_ > 1)
    Enforce(ruling);
  return ruling.error.empty() ? Status::Ok() : ErrorOf(ruling);
}

}  // namespace metastore::replica
