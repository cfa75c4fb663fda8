#include "features/sharding/state/slot_copy/slot_export.h"

#include <optional>
#include <string>
#include <vector>

#include "engine/core/system_keys.h"
#include "features/sharding/state/slot_copy/slot_keys.h"
#include "machine/shards/items.h"
#include "machine/shards/participant.h"
#include "types/core/revision_floor.h"
#include "types/hash_rows.h"
#include "types/tree/whole_trees.h"

namespace metastore::sharding {
namespace {

constexpr size_t kShiftStepBytes = 16 << 10;

class Exporter {
 public:
  Exporter(const engine::View& view, int64_t shift_ms, const EmitStep& emit)
      : view_(view), floor_(view, 0), shift_ms_(shift_ms), emit_(emit) {}

  Status ExportKeys(const SlotSet& slots) {
    for (std::optional<std::string> from = ""; from;) {
      SlotKeys batch = ReadSlotKeys(view_, slots, *from);
      for (const SlotKey& key : batch.keys) RETURN_IF_ERROR(ExportKey(key.name(), key.record));
      from = std::move(batch.next);
    }
    return Status::Ok();
  }

  Status ExportRecords(const SlotSet& slots) {
    const uint64_t revision = engine::ReadRevision(view_, engine::kRevisionKey);
    for (const shards::Participant* participant : shards::ParticipantsOf(replica::Features())) {
      RETURN_IF_ERROR(participant->ExportSlots(view_, slots, [&](std::string_view record) {
        StartBody(participant->tag()).append(record);
        return Emit(Step::Kind::kRecord, revision);
      }));
    }
    return Status::Ok();
  }

 private:
  template <class... Fields>
  std::string& StartBody(const Fields&... fields) {
    body_.clear();
    PutFields(&body_, fields...);
    return body_;
  }

  Status Emit(Step::Kind kind, uint64_t revision = 0) { return emit_({kind, 0, revision, body_}); }

  Status ExportKey(std::string_view key, const types::Record& record) {
    const types::Header& header = record.header();
    const Result<std::vector<uint64_t>> detached = ExportRows(record);
    RETURN_IF_ERROR(detached.status());
    // Writing the record on the target takes the next revision.
    const uint64_t revision = floor_.RevisionOf(key, header) - 1;
    StartBody(key, detached->size());
    for (const uint64_t number : *detached) PutFields(&body_, number);
    body_ += types::Record::Encode(header, record.payload());
    RETURN_IF_ERROR(Emit(Step::Kind::kKey, revision));
    if (shift_ms_ == 0 || !header.field_deadline_ms) return Status::Ok();
    return ExportFieldDeadlines(key, record, revision);
  }

  // Returns the detached pages.
  Result<std::vector<uint64_t>> ExportRows(const types::Record& record) {
    const uint64_t id = record.collection_id();
    if (id == 0) return std::vector<uint64_t>();
    if (types::Record::IsUnpaged(record.header(), record.payload())) {
      return shards::Refusal("a collection still has the layout of an older version");
    }
    if (record.header().type == types::Type::kString) {
      RETURN_IF_ERROR(ExportStringRows(id));
      return std::vector<uint64_t>();
    }
    const auto on_page = [this](uint64_t number, const engine::Page& page) {
      page.AppendTo(&StartBody(number));
      return Emit(Step::Kind::kPage);
    };
    const auto on_value = [this](uint64_t number, std::string_view value) {
      std::string suffix;
      PutBig64(&suffix, number);
      return ExportRow(suffix, value);
    };
    return types::WalkTrees(view_, id, types::TreesOf(record.header().type), {on_page, on_value});
  }

  Status ExportStringRows(uint64_t id) {
    const std::string prefix = types::ElementPrefix(engine::Family::kData, id);
    const auto it = view_.NewIterator(engine::Family::kData, prefix, engine::PrefixEnd(prefix));
    for (it->Seek(prefix); it->Valid(); it->Next()) {
      RETURN_IF_ERROR(ExportRow(it->key().substr(prefix.size()), it->value()));
    }
    return Status::Ok();
  }

  Status ExportRow(std::string_view suffix, std::string_view value) {
    StartBody(suffix).append(value);
    return Emit(Step::Kind::kRow);
  }

  // These deadlines lie inside the pages, where only the hash's own code can change them.
  Status ExportFieldDeadlines(std::string_view key, const types::Record& record,
                              uint64_t revision) {
    std::string_view rest = record.payload();
    const types::CollectionHeader header = types::CollectionHeader::Take(&rest);
    const size_t empty_bytes = StartBody(key).size();
    Status status;
    types::Elements(view_, header, rest)
        .ForEach([&](std::string_view field, std::string_view value) {
          const std::optional<int64_t> deadline_ms = types::hash_rows::TakeDeadline(header, &value);
          if (deadline_ms) PutFields(&body_, field, *deadline_ms);
          if (body_.size() < empty_bytes + kShiftStepBytes) return true;
          status = Emit(Step::Kind::kShiftFields, revision);
          body_.resize(empty_bytes);
          return status.ok();
        });
    RETURN_IF_ERROR(status);
    return body_.size() == empty_bytes ? Status::Ok() : Emit(Step::Kind::kShiftFields, revision);
  }

  const engine::View& view_;
  const types::RevisionFloor floor_;
  const int64_t shift_ms_;
  const EmitStep& emit_;
  std::string body_;
};

}  // namespace

Status ExportSlots(const engine::View& view, const SlotSet& slots, int64_t shift_ms,
                   const EmitStep& emit) {
  Exporter exporter(view, shift_ms, emit);
  RETURN_IF_ERROR(exporter.ExportKeys(slots));
  return exporter.ExportRecords(slots);
}

}  // namespace metastore::sharding
