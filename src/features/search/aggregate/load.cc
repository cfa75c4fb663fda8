#include "features/search/aggregate/load.h"

#include <utility>

#include "base/memory_budget.h"
#include "features/json/document.h"
#include "features/search/replies.h"
#include "types/hash.h"

namespace metastore::search {
namespace {

constexpr uint64_t kStepsPerKey = 128;
constexpr uint64_t kLoadedBytesPerStep = 64;

class LoadStage final : public Stage {
 public:
  LoadStage(const engine::View& view, const Definition& definition, uint64_t dialect,
            std::vector<Loaded> loaded, bool loads_all)
      : view_(view),
        definition_(definition),
        dialect_(dialect),
        loaded_(std::move(loaded)),
        loads_all_(loads_all) {}

  Status Push(Row row) override {
    {
      const MemoryBudget::Temporaries temporaries;
      RETURN_IF_ERROR(definition_.source == Source::kHash ? FromHash(&row) : FromJson(&row));
    }
    (*pace_)(kStepsPerKey + 8 * loaded_.size() + row.bytes() / kLoadedBytesPerStep);
    return Pass(std::move(row));
  }

 private:
  template <class Read>
  void Fill(Row* row, Read read) const {
    for (const Loaded& each : loaded_) {
      std::optional<std::string> text =
          each.source.identifier == "__key" ? row->key : read(each.source);
      if (each.column == row->cells.size()) row->cells.emplace_back();
      Cell& cell = row->cells[each.column];
      cell = text ? Cell(std::move(*text)) : Cell();
      MemoryBudget::Hold(BytesOf(cell));
      if (const auto number = each.is_numeric ? AsNumber(cell) : std::nullopt) cell = *number;
    }
  }

  Status FromHash(Row* row) const {
    const Result<types::Hash> hash = types::Hash::Find(view_, 0, row->key);
    if (!hash.ok()) return hash.status();
    Fill(row, [&hash](const Returned& source) {
      std::string value;
      return hash->Get(source.identifier, &value) ? std::optional(std::move(value)) : std::nullopt;
    });
    if (!loads_all_) return Status::Ok();
    row->others.clear();
    hash->ForEach([&](std::string_view name, std::string_view value) {
      MemoryBudget::HoldElement(name.size() + value.size());
      (*pace_)(8);
      row->others.emplace_back(name, value);
      return true;
    });
    return Status::Ok();
  }

  Status FromJson(Row* row) const {
    const std::optional<types::Record> record = types::Find(view_, 0, row->key);
    if (!record) return Status::NotFound();
    json::Work work(nullptr);
    work.set_rules(json::RulesOf(definition_.rule_set));
    const Status status = json::WithinLimits([&] {
      const json::Document document(view_, record->payload(), &work);
      Fill(row, [&](const Returned& source) {
        return source.path ? TextAt(*source.path, document.root(), dialect_) : std::nullopt;
      });
      if (loads_all_) {
        MemoryBudget::Hold(document.root().TextBytes());
        row->others = {{"$", document.root().Text()}};
      }
      return Status::Ok();
    });
    (*pace_)(work.steps());
    return status;
  }

  const engine::View& view_;
  const Definition& definition_;
  const uint64_t dialect_;
  const std::vector<Loaded> loaded_;
  const bool loads_all_;
};

}  // namespace

std::unique_ptr<Stage> MakeLoad(const engine::View& view, const Definition& definition,
                                uint64_t dialect, std::vector<Loaded> loaded, bool loads_all) {
  return std::make_unique<LoadStage>(view, definition, dialect, std::move(loaded), loads_all);
}

}  // namespace metastore::search
