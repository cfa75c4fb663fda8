#include "features/migration/state/standby/recorder.h"

#include <algorithm>
#include <vector>

#include "base/parse.h"
#include "commands/core/rule_set.h"
#include "engine/core/cluster_settings.h"
#include "machine/shards/published.h"
#include "rdb/rdb_format.h"
#include "resp/value.h"

namespace metastore::migration {
namespace {

using commands::Args;

constexpr size_t kMaxMembersPerCommand = 1024;

std::string ToLower(std::string_view text) {
  std::string lower(text);
  std::ranges::transform(lower, lower.begin(), ToLowerAscii);
  return lower;
}

// Takes the first line of a reply, and returns the length in it. A null has none.
size_t TakeLength(std::string_view* reply) {
  const size_t end = reply->find('\r');
  uint64_t length = 0;
  const bool is_null = !ParseUint64(reply->substr(1, end - 1), &length);
  reply->remove_prefix(end + 2);
  return is_null ? 0 : length;
}

std::string_view TakeString(std::string_view* reply) {
  std::string_view bulk = resp::TakeEncoded(reply);
  const size_t length = TakeLength(&bulk);
  return bulk.substr(0, length);
}

void AddSetPop(int db, Args args, std::string_view reply, Effects* effects) {
  if (reply.starts_with("$-") || reply.starts_with('_')) return;
  std::vector<std::string_view> members;
  for (size_t left = args.size() == 2 ? 1 : TakeLength(&reply); left > 0;) {
    members.push_back(TakeString(&reply));
    if (--left > 0 && members.size() < kMaxMembersPerCommand) continue;
    effects->Add(db, {"SREM", args[1]}, members);
    members.clear();
  }
}

void AddPop(int db, Args args, std::string_view reply, Effects* effects) {
  if (TakeLength(&reply) == 0) return;
  const std::string_view key = TakeString(&reply);
  const std::string name = ToLower(args[0]);
  if (!name.ends_with("mpop")) return effects->Add(db, {std::string_view(name).substr(1), key});
  const bool has_count = EqualsIgnoreCase(args[args.size() - 2], "COUNT") &&
                         args.back().find_first_not_of("+0123456789") == std::string_view::npos;
  const std::string end = ToLower(args[args.size() - (has_count ? 3 : 1)]);
  const std::string pop = end == "left" ? "LPOP" : end == "right" ? "RPOP" : "ZPOP" + end;
  effects->Add(db, {pop, key, std::to_string(TakeLength(&reply))});
}

}  // namespace

class StandbyRecorder::Running {
 public:
  Running(StandbyRecorder* recorder, Form form) : recorder_(*recorder), outer_(recorder->form_) {
    recorder_.touched_.clear();
    recorder_.Listen(form);
  }
  ~Running() { recorder_.Listen(outer_); }
  Running(const Running&) = delete;
  Running& operator=(const Running&) = delete;

 private:
  StandbyRecorder& recorder_;
  const std::optional<Form> outer_;
};

void StandbyRecorder::ShareWith(const engine::Interest& interest) {
  recording_ = &interest.Shared<Recording>();
  Load();  // An earlier state machine may have left a recording open.
}

void StandbyRecorder::Load() {
  if (recording_ != nullptr) id_ = recording_->id;
  if (id_ != 0) Stop("this node has installed a snapshot");
}

void StandbyRecorder::Stop(std::string_view reason) {
  if (!reason.empty()) recording_->queue.Close(id_, reason);
  uint64_t id = std::exchange(id_, 0);
  recording_->id.compare_exchange_strong(id, 0);
  if (commands::RulesOf(txn()).recorder == this) commands::RulesOf(txn()).recorder = nullptr;
  types::ElementObserver::Of(txn()) = nullptr;
  effects_.reset();
}

void StandbyRecorder::OnSettingsChanged() {
  if (effects_ && engine::SettingsOf(txn()).change_stream != change_stream_) {
    effects_->Fail("change-stream was changed");
  }
}

void StandbyRecorder::BeginEntry() {
  const uint64_t wanted = recording_ == nullptr ? 0 : recording_->id.load();
  if (wanted != id_) {
    Stop("");
    id_ = wanted;
    change_stream_ = engine::SettingsOf(txn()).change_stream;
    if (id_ != 0) effects_.emplace(&txn(), recording_->abilities.load());
  }
  if (id_ == 0) return;
  // Slot moves need the place of the recorder.
  if (shards::PublishedOf(*txn().events().listeners()).map() != nullptr) {
    return Stop("the cluster has been given a second shard");
  }
  commands::RulesOf(txn()).recorder = this;
  txn().observers().Add(this);
  WatchItems();
  Listen(std::nullopt);
}

void StandbyRecorder::BetweenItems(const replica::Item* /*next*/) { effects_->EndItem(); }

void StandbyRecorder::EndEntry() {
  if (id_ == 0) return;
  txn().observers().Remove(this);
  if (!effects_->failure().empty()) return Stop(effects_->failure());
  std::string commands = effects_->Take();
  if (commands.empty()) return;
  if (!recording_->queue.Push(id_, {txn().entry_index(), std::move(commands)})) Stop("");
}

// Outside commands, fields expire.
void StandbyRecorder::Listen(std::optional<Form> form) {
  form_ = form;
  const bool wants_elements = !form || form == Form::kElements;
  types::ElementObserver::Of(txn()) = wants_elements ? &*effects_ : nullptr;
}

StandbyRecorder::Form StandbyRecorder::Classify(const commands::CommandSpec& spec, Args args) {
  // Only a live import runs these while clients may not write. Its commands see no expiry.
  if (spec.name.empty() ||
      (commands::RulesOf(txn()).follows_source && (spec.flags & commands::kWrite) != 0)) {
    return Form::kRestart;
  }
  const Form form = spec.standby_form;
  const Abilities& abilities = effects_->abilities();
  if (form == Form::kFilter) return abilities.has_modules ? Form::kUnchanged : Form::kKeys;
  if (form == Form::kSet) return args.size() == 3 ? Form::kUnchanged : Form::kKeys;
  if (form == Form::kListRemove) {
    return args[2] == "-9223372036854775808" ? Form::kKeys : Form::kUnchanged;
  }
  if (form == Form::kJson) {
    const bool has_same_rules = abilities.has_modules &&
                                abilities.rdb_version == rdb::kReleasedEntriesVersion &&
                                commands::RuleSetOf(txn()) == commands::RuleSet::kRedis88;
    if (has_same_rules) return Form::kUnchanged;
    return abilities.has_modules ? Form::kElements : Form::kKeys;
  }
  const bool is_index = form == Form::kIndex || form == Form::kIndexDrop;
  if (is_index && abilities.loader != Loader::kMetaStore) return Form::kKeys;
  return form;
}

Status StandbyRecorder::Record(const commands::WriteCall& call) {
  const auto& [spec, ctx, args, reply] = call;
  const Form form = Classify(spec, args);
  const Running running(this, form);
  const uint64_t before = txn().digest().value();
  const size_t reply_start = reply.out()->size();
  Status status = call.Run();
  const std::string_view written = std::string_view(*reply.out()).substr(reply_start);
  const bool has_effect = form == Form::kMessage || txn().digest().value() != before;
  if (has_effect && status.ok() && !written.starts_with('-'))
    Express(form, ctx.db(), args, written);
  for (const auto& [db, key] : std::exchange(touched_, {})) {
    if (form == Form::kDeadlines) {
      effects_->AddDeadline({db, key});
    } else {
      effects_->AddKey({db, key});
    }
  }
  return status;
}

void StandbyRecorder::Express(Form form, int db, Args args, std::string_view reply) {
  switch (form) {
    case Form::kProducers:
    case Form::kRelease:
      effects_->Require(
          form == Form::kRelease ? rdb::kReleasedEntriesVersion : rdb::kIdempotenceVersion,
          {db, args[1]});
      [[fallthrough]];
    case Form::kUnchanged:
    case Form::kMessage:
    case Form::kIndex:
      return effects_->Add(db, {}, args);
    case Form::kIndexDrop:
      return effects_->Add(db, {"FT.DROPINDEX", args[1]});
    case Form::kLibraries:
      return effects_->AddLibraries();
    case Form::kSetPop:
      return AddSetPop(db, args, reply, &*effects_);
    case Form::kPop:
      return AddPop(db, args, reply, &*effects_);
    case Form::kMove:
      return effects_->Add(db, {args[0].substr(1)}, args.subspan(1, args.size() - 2));
    case Form::kRestart:
      return effects_->Fail("a live import or CLUSTER FLUSHSLOT has changed the data");
    default:
      return;
  }
}

void StandbyRecorder::OnTouch(int db, std::string_view key) {
  if (form_ == Form::kKeys || form_ == Form::kDeadlines || form_ == Form::kLibraries ||
      form_ == Form::kIndexDrop) {
    touched_.emplace(db, key);
  }
}

// For its stream, a standby keeps a key alive until it is told to delete it.
void StandbyRecorder::OnRemove(int db, std::string_view key, engine::Removal cause) {
  if (cause != engine::Removal::kDeleted || !form_) effects_->Add(db, {"DEL", key});
}

void StandbyRecorder::OnFlush(int /*db*/) {
  if (!form_) effects_->Fail("a live import has changed the data");
}

}  // namespace metastore::migration
