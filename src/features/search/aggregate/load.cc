#include "features/search/aggregate/load.h"

#include <span>
#include <utility>

#include "base/charged_bytes.h"
#include "base/memory_budget.h"
#include "features/json/document.h"
#include "features/search/extractor.h"
#include "features/search/replies.h"
#include "types/hash.h"

namespace metastore::search {
namespace {

constexpr uint64_t kStepsPerKey = 128;
constexpr uint64_t kLoadedBytesPerStep = 64;

Cell WithText(Cell value, std::string text, std::string group_text = {}) {
  if (group_text.empty() && !IsMissing(value) && AsText(value) == text) return value;
  return std::make_shared<const Styled>(
      Styled{std::move(value), std::move(text), std::move(group_text)});
}

// The matches that are not null, each as its group shows it. As in an index, an array stands for
// its elements. Without QueryOptions::keeps_values, only the first counts.
std::vector<Styled> ValuesAt(const Loaded& loaded, const json::Value& root,
                             const QueryOptions& options) {
  std::vector<Styled> values;
  const auto take = [&](const json::Value& match) {
    if (match.kind() == json::Kind::kNull) return true;
    MemoryBudget::Hold(2 * match.TextBytes());
    if (options.keeps_values) MemoryBudget::Hold(2 * charged_bytes::kStyledCell);
    const std::string text = match.Text();
    Styled& next = values.emplace_back();
    const bool is_string = match.kind() == json::Kind::kString && !loaded.source.path->IsRoot();
    next.value = json::IsNumber(match.kind()) ? Cell(match.Number())
                                              : Cell(is_string ? match.String() : text);
    if (options.keeps_values && match.kind() == json::Kind::kBoolean)
      next.value = match.Boolean() ? 1.0 : 0.0;
    if (options.keeps_values && std::holds_alternative<double>(next.value)) next.spelling = text;
    next.group_text = options.dialect >= kArrayDialect ? "[" + text + "]" : next.spelling;
    return options.keeps_values;
  };
  json::ForEachMatch(*loaded.source.path, root, [&](const json::Value& match) {
    if (loaded.type.value_or(FieldType::kVector) == FieldType::kVector ||
        match.kind() != json::Kind::kArray)
      return take(match);
    for (json::Children element(match); element.Next();) {
      if (!take(element.value())) return false;
    }
    return true;
  });
  return values;
}

// The cell of a path for which a reply shows `text`.
Cell JsonCell(std::vector<Styled> values, std::string text, bool shows_null) {
  Styled whole = values[0];
  whole.text = std::move(text);
  whole.shows_null = shows_null;
  for (Styled& each : std::span(values).first(values.size() > 1 ? values.size() : 0)) {
    each.text = each.group_text;
    whole.several.push_back(each.text.empty() ? std::move(each.value)
                                              : std::make_shared<const Styled>(std::move(each)));
  }
  const bool is_plain =
      values.size() == 1 && !shows_null && AsText(whole.value, Digits::kAll) == whole.text;
  return is_plain ? std::move(whole.value) : std::make_shared<const Styled>(std::move(whole));
}

class LoadStage final : public Stage {
 public:
  LoadStage(const engine::View& view, const Definition& definition, const QueryOptions& options,
            std::vector<Loaded> loaded, bool loads_all)
      : view_(view),
        definition_(definition),
        options_(options),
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
  // read(loaded) returns the text, and restyle(loaded, cell) may change a cell that is a string.
  template <class Read, class Restyle>
  void Fill(Row* row, Read read, Restyle restyle) const {
    constexpr size_t kExactDigits = 15;
    for (const Loaded& each : loaded_) {
      const bool is_key = each.source.identifier == "__key";
      std::optional<std::string> text = is_key ? row->key : read(each.source);
      if (each.column == row->cells.size()) row->cells.emplace_back();
      Cell& cell = row->cells[each.column];
      cell = text ? Cell(std::move(*text)) : Cell();
      MemoryBudget::Hold(BytesOf(cell));
      if (!text || (is_key && is_exact_)) continue;
      std::string& loaded = std::get<std::string>(cell);
      const auto number = each.type == FieldType::kNumeric ? AsNumber(cell) : std::nullopt;
      if (number && options_.keeps_values && definition_.source == Source::kHash) {
        cell = Spelled(*number, std::move(loaded));
      } else if (number && !options_.keeps_values) {
        const bool is_long = is_exact_ && loaded.size() > kExactDigits &&
                             loaded.find_first_not_of("-0123456789") == std::string::npos;
        cell = is_long ? WithText(*number, std::move(loaded)) : *number;
      } else if (is_exact_) {
        restyle(each, &cell);
      }
    }
  }

  Status FromHash(Row* row) const {
    const Result<types::Hash> hash = types::Hash::Find(view_, 0, row->key);
    if (!hash.ok()) return hash.status();
    Fill(
        row,
        [&hash](const Returned& source) {
          std::string value;
          return hash->Get(source.identifier, &value) ? std::optional(std::move(value))
                                                      : std::nullopt;
        },
        [](const Loaded& loaded, Cell* cell) {
          if (!loaded.folds_case) return;
          MemoryBudget::Hold(BytesOf(*cell));
          std::string folded = std::get<std::string>(*cell);
          FoldCase(&folded);
          *cell = WithText(std::move(folded), std::get<std::string>(std::move(*cell)));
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
      bool is_null = false;
      const auto read = [&](const Returned& source) {
        return source.path ? TextAt(*source.path, document.root(), options_.dialect, &is_null)
                           : std::nullopt;
      };
      Fill(row, read, [&](const Loaded& loaded, Cell* cell) {
        std::vector<Styled> values = ValuesAt(loaded, document.root(), options_);
        std::string text = std::get<std::string>(std::move(*cell));
        if (values.empty()) values.emplace_back();
        *cell = options_.keeps_values ? JsonCell(std::move(values), std::move(text), is_null)
                                      : WithText(std::move(values[0].value), std::move(text),
                                                 std::move(values[0].group_text));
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
  const QueryOptions options_;
  const bool is_exact_ = options_.is_exact;
  const std::vector<Loaded> loaded_;
  const bool loads_all_;
};

}  // namespace

std::unique_ptr<Stage> MakeLoad(const engine::View& view, const Definition& definition,
                                const QueryOptions& options, std::vector<Loaded> loaded,
                                bool loads_all) {
  return std::make_unique<LoadStage>(view, definition, options, std::move(loaded), loads_all);
}

std::unique_ptr<Stage> MakeSortTerms(const engine::View& view, const Definition& definition,
                                     std::vector<size_t> fields, bool is_whole) {
  FieldSet wanted;
  for (const size_t field : fields) wanted.set(field);
  return MakeMap([&view, &definition, wanted, is_whole, fields = std::move(fields),
                  extractor = std::make_shared<const Extractor>(definition)](
                     Row* row, const Pace& pace) -> Result<bool> {
    const MemoryBudget::Temporaries temporaries;
    const std::optional<types::Record> record = types::Peek(view, 0, row->key);
    if (!record) return Status::NotFound();
    Content content{.fields = wanted, .keeps_long_terms = is_whole};
    const Result<Document> document =
        extractor->Extract(view, 0, row->key, record->header(), &content);
    for (const size_t field : fields) {
      std::string_view terms = document.ok() ? document->terms(field) : "";
      Cell& cell = row->cells.emplace_back();
      if (terms.empty()) continue;
      const Field& sorted = definition.fields[field];
      cell = sorted.type == FieldType::kText ? TextTerm(sorted, content.values[field][0], is_whole)
                                             : std::string(TakePart(&terms));
      for (const std::string& value : content.values[field])
        pace(value.size() / kLoadedBytesPerStep);
    }
    pace(kStepsPerKey + (document.ok() ? document->bytes().size() / 8 : 0));
    return true;
  });
}

}  // namespace metastore::search
