#include "features/sharding/state/slot_copy/slot_copy.h"

#include <optional>

#include "features/sharding/state/slot_copy/recorder.h"
#include "features/sharding/state/slot_copy/slot_drop.h"
#include "features/sharding/state/slot_copy/staged_value.h"
#include "features/sharding/state/slot_copy/step_runner.h"
#include "machine/shards/items.h"
#include "types/core/logical_size.h"
#include "types/core/revision_floor.h"
#include "types/legacy/conversion.h"

namespace metastore::sharding {
namespace {

constexpr std::string_view kStateReplaced = "the source's leader reloaded its state";

}  // namespace

SlotCopy::SlotCopy() = default;
SlotCopy::~SlotCopy() = default;

std::vector<replica::ItemType> SlotCopy::ItemTypes() const {
  return {{shards::kStepsItem, replica::Touches::kNoKeys, shards::CheckOneArgument},
          {shards::kDropItem}};
}

void SlotCopy::Apply(const replica::Item& item, bool /*own*/, std::string* reply) {
  if (item.kind == shards::kStepsItem) {
    shards::WriteItemReply(ApplySteps(host(), item.args[0]), reply);
  } else {
    DropSome(host());
  }
}

void SlotCopy::ShareWith(const engine::Interest& interest) {
  replica::SpoolQueue* const queue = &interest.Shared<replica::SpoolQueue>();
  // An earlier state machine may have left it open.
  if (queue != queue_) queue->Break(kStateReplaced);
  queue_ = queue;
}

void SlotCopy::Load() {
  commands::RulesOf(txn()).recorder = nullptr;
  recorder_.reset();
  if (queue_ != nullptr) queue_->Break(kStateReplaced);
}

void SlotCopy::OnSettingsChanged() {
  if (recorder_ != nullptr) recorder_->OnSettingsChanged();
}

void SlotCopy::BeginEntry() {
  if (recorder_ != nullptr) recorder_->BeginEntry();
}

void SlotCopy::EndEntry() {
  if (recorder_ != nullptr && !recorder_->EndEntry()) recorder_.reset();
}

void SlotCopy::AddJobs(const replica::jobs::JobOptions& /*options*/,
                       replica::jobs::Jobs* jobs) const {
  jobs->push_back(MakeDropJob());
}

std::vector<replica::RecordType> SlotCopy::RecordTypes() const {
  using replica::IsSingle;
  return {{kStagedValueKey, IsSingle<StagedValue::Decode>, "the arriving value does not decode"},
          {kDropPassKey, IsSingle<DropPass::Decode>, "the progress of slot_drop does not decode"},
          {types::kArrivedSlotsKey, IsSingle<types::ArrivedSlots::Decode>,
           "the arrived slots do not decode"}};
}

std::vector<uint64_t> SlotCopy::CollectionIds(const engine::View& view) const {
  const std::optional<StagedValue> staged = StagedValue::Read(view);
  if (!staged) return {};
  return {staged->collection};
}

// The conversion changes layouts and sizes without a write, which the target could not follow.
Status SlotCopy::CheckMove(const engine::View& view, shards::MoveStage stage) const {
  if (stage == shards::MoveStage::kBegin &&
      (types::NeedsConversion(view) || types::Census::Load(view))) {
    return shards::NotYet("the source is still converting data of an older version");
  }
  return Status::Ok();
}

void SlotCopy::OnBegun(const shards::Outgoing& move, bool own) {
  if (!own || queue_ == nullptr) return;
  queue_->Open(move.id);
  recorder_ = std::make_unique<SlotRecorder>(&txn(), queue_, move.id, move.slots);
}

void SlotCopy::OnDecided(const shards::Outgoing& move) {
  if (recorder_ == nullptr) return;
  queue_->Break(move.reason.empty() ? "the move has ended" : move.reason);
  recorder_->EndEntry();
  recorder_.reset();
}

void SlotCopy::OnEnded(const shards::Incoming& /*move*/, bool /*activated*/) {
  StagedValue::Discard(txn());
}

}  // namespace metastore::sharding
