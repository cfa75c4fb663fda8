#include "features/search/extractor.h"

#include <algorithm>
#include <string>

#include "base/memory_budget.h"
#include "features/json/document.h"
#include "features/search/arguments.h"
#include "types/hash.h"

namespace metastore::search {
namespace {

// A constant of the state machine.
constexpr size_t kTextBytesPerStep = 32;

Status InField(const Field& field, const Status& problem) {
  return Refusal("field {}: {}", Quoted(field.name), problem.message());
}

Status TooLong(DocumentBuilder* builder) {
  return builder->Omit(Refusal("the indexed text exceeds {} bytes", builder->max_text_bytes()));
}

bool HasLiveField(const types::Hash& hash) {
  bool found = false;
  const auto stop = [&found](std::string_view, std::string_view) {
    found = true;
    return false;
  };
  hash.ForEach(stop, types::NoValues);
  return found;
}

Status AddHashValue(const types::Hash& hash, const Field& field, DocumentBuilder* builder) {
  const size_t max_bytes = builder->max_text_bytes();
  if (hash.header().peak_bytes > max_bytes && hash.ValueSize(field.identifier) > max_bytes) {
    return TooLong(builder);
  }
  std::string value;
  if (!hash.Get(field.identifier, &value)) return Status::Ok();
  if (!builder->AdmitsText(value.size())) return TooLong(builder);
  if (field.type == FieldType::kTag) return builder->AddTags(value);
  double number = 0;
  if (!ParseDouble(value, &number)) return Refusal("the value is not a number");
  return builder->AddNumber(number);
}

Status AddJsonScalar(const json::Value& value, const Field& field, DocumentBuilder* builder) {
  const json::Kind kind = value.kind();
  if (kind == json::Kind::kNull) return Status::Ok();
  if (field.type == FieldType::kNumeric) {
    if (!json::IsNumber(kind)) return Refusal("the value is not a number");
    return builder->AddNumber(value.Number());
  }
  if (kind == json::Kind::kBoolean) return builder->AddTags(value.text());
  if (kind != json::Kind::kString) return Refusal("the value is not a string or a boolean");
  return builder->AdmitsText(value.Size()) ? builder->AddTags(value.String()) : TooLong(builder);
}

Status AddJsonMatch(const json::Value& match, const Field& field, DocumentBuilder* builder) {
  if (match.kind() != json::Kind::kArray) return AddJsonScalar(match, field, builder);
  for (json::Children element(match); element.Next();) {
    RETURN_IF_ERROR(AddJsonScalar(element.value(), field, builder));
  }
  return Status::Ok();
}

std::optional<int64_t> EarliestDeadline(const types::Header& header) {
  if (!header.deadline_ms) return header.field_deadline_ms;
  return std::min(*header.deadline_ms, header.field_deadline_ms.value_or(INT64_MAX));
}

// The steps are not those of kMaxPathSteps, because all versions must index the same documents.
json::Path CompilePath(const engine::View& view, const Definition& definition, const Field& field) {
  const bool charges = view.machine_version() >= engine::kFullBudget;
  json::Work work(charges ? &view : nullptr, UINT64_MAX);
  json::Path path = std::move(*ParsePath(definition, field.identifier, &work));
  if (charges) {
    work.Charge(path.bytes() / 64);
    MemoryBudget::Require(path.bytes());
  }
  return path;
}

}  // namespace

Result<json::Path> ParsePath(const Definition& definition, std::string_view identifier,
                             json::Work* work) {
  json::Work unlimited(nullptr, UINT64_MAX);
  if (work == nullptr) work = &unlimited;
  work->set_rules(json::RulesOf(definition.rule_set));
  return json::Path::Parse(definition.PathOf(identifier), work);
}

Status CheckPaths(const Definition& definition, json::Work* work) {
  if (definition.source != Source::kJson) return Status::Ok();
  for (const Field& field : definition.fields) {
    RETURN_IF_ERROR(ParsePath(definition, field.identifier, work).status());
  }
  return Status::Ok();
}

Extractor::Extractor(const Definition& definition) : definition_(definition) {
  definition_.stop_words.clear();
  if (definition.source != Source::kJson) return;
  uint64_t bytes = 0;
  for (const Field& field : definition_.fields) {
    json::Path path = std::move(*ParsePath(definition, field.identifier));
    bytes += path.bytes();
    if (bytes > kMaxKeptPathBytes) break;
    paths_.push_back(std::move(path));
  }
}

Result<Document> Extractor::Extract(const engine::View& view, int db, std::string_view key,
                                    const types::Header& header) const {
  const bool of_json = definition_.source == Source::kJson;
  if (header.type != (of_json ? json::kJsonType : types::Type::kHash)) return Status::NotFound();
  if (key.size() > kMaxKeyBytes) return Refusal("the key is longer than {} bytes", kMaxKeyBytes);
  DocumentBuilder builder(definition_, key, EarliestDeadline(header));
  const Status status =
      of_json ? FromJson(view, db, key, &builder) : FromHash(view, db, key, &builder);
  if (definition_.rules().indexes_in_part)
    view.CountSteps(builder.text_bytes() / kTextBytesPerStep);
  if (!status.ok()) return status;
  return builder.Finish();
}

Status Extractor::FromHash(const engine::View& view, int db, std::string_view key,
                           DocumentBuilder* builder) const {
  const Result<types::Hash> hash = types::Hash::Find(view, db, key);
  if (!hash.ok() || (hash->HasExpiredFields() && !HasLiveField(*hash))) return Status::NotFound();
  for (const Field& field : definition_.fields) {
    const Status added = AddHashValue(*hash, field, builder);
    if (!added.ok()) return InField(field, added);
    builder->EndField();
  }
  return Status::Ok();
}

Status Extractor::FromJson(const engine::View& view, int db, std::string_view key,
                           DocumentBuilder* builder) const {
  const std::optional<types::Record> record = types::Peek(view, db, key);
  if (!record) return Status::NotFound();
  json::Work work(&view, kMaxPathSteps);
  work.set_rules(json::RulesOf(definition_.rule_set));
  try {
    const json::Document document(view, record->payload(), &work);
    for (size_t i = 0; i < definition_.fields.size(); ++i) {
      Status added;
      const bool is_kept = i < paths_.size();
      const json::Path compiled =
          is_kept ? json::Path() : CompilePath(view, definition_, definition_.fields[i]);
      const json::Path& path = is_kept ? paths_[i] : compiled;
      json::ForEachMatch(path, document.root(), [&](const json::Value& match) {
        added = AddJsonMatch(match, definition_.fields[i], builder);
        return added.ok();
      });
      if (!added.ok()) return InField(definition_.fields[i], added);
      builder->EndField();
    }
  } catch (const json::LimitReached&) {
    return builder->Omit(Refusal("the paths take more than {} steps", kMaxPathSteps));
  }
  return Status::Ok();
}

}  // namespace metastore::search
