#include "features/search/extractor.h"

#include <algorithm>
#include <string>

#include "base/memory_budget.h"
#include "features/json/document.h"
#include "features/search/arguments.h"
#include "types/hash.h"

namespace metastore::search {
namespace {

// Constants of the state machine.
constexpr size_t kTextBytesPerStep = 32;
constexpr size_t kContentBytesPerStep = 128;

Status InField(const Field& field, const Status& problem) {
  const std::string text = fmt::format("field {}: {}", Quoted(field.name), problem.message());
  return problem.code() == Code::kLimit ? OverLimit("{}", text) : Refusal("{}", text);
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
  return builder->AddString(std::move(value));
}

Status AddJsonScalar(const json::Value& value, const Field& field, DocumentBuilder* builder) {
  const json::Kind kind = value.kind();
  if (kind == json::Kind::kNull) return Status::Ok();
  if (field.type == FieldType::kNumeric) {
    if (!json::IsNumber(kind)) return Refusal("the value is not a number");
    return builder->AddNumber(value.Number());
  }
  const bool is_tag = field.type == FieldType::kTag;
  if (is_tag && kind == json::Kind::kBoolean) return builder->AddString(std::string(value.text()));
  if (kind != json::Kind::kString) {
    return Refusal("the value is not a string{}", is_tag ? " or a boolean" : "");
  }
  return builder->AdmitsText(value.Size()) ? builder->AddString(value.String()) : TooLong(builder);
}

Status AddJsonVector(const json::Value& array, const VectorSpec& spec, DocumentBuilder* builder) {
  const auto wrong = [&spec] {
    return Refusal("the value is not an array of {} numbers that fit {}", spec.dimensions,
                   NameOf(spec.element));
  };
  if (array.kind() != json::Kind::kArray) return wrong();
  std::string source, elements;
  uint32_t count = 0;
  for (json::Children child(array); child.Next();) {
    const json::Value element = child.value();
    if (++count > spec.dimensions || !json::IsNumber(element.kind())) return wrong();
    const std::string_view text = element.text();
    source.append(text).push_back(',');
    // Apply need not parse what is plainly between -1 and 1, as most elements are.
    const bool fits = spec.has_fractions() && (text.starts_with("0.") || text.starts_with("-0.")) &&
                      text.find_first_of("eE") == std::string_view::npos;
    if (fits && !builder->keeps_content()) continue;
    if (!spec.Append(element.Number(), &elements)) return wrong();
  }
  return count == spec.dimensions ? builder->AddVector(source, std::move(elements)) : wrong();
}

Status AddJsonMatch(const json::Value& match, const Field& field, DocumentBuilder* builder) {
  if (field.type == FieldType::kVector && match.kind() != json::Kind::kNull) {
    return AddJsonVector(match, field.vector, builder);
  }
  if (match.kind() != json::Kind::kArray) return AddJsonScalar(match, field, builder);
  for (json::Children element(match); element.Next();) {
    RETURN_IF_ERROR(AddJsonScalar(element.value(), field, builder));
  }
  return Status::Ok();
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

bool Extractor::Reads(types::Type type) const {
  return type == (definition_.source == Source::kJson ? json::kJsonType : types::Type::kHash);
}

Result<Document> Extractor::Extract(const engine::View& view, int db, std::string_view key,
                                    const types::Header& header, Content* content) const {
  if (!Reads(header.type)) return Status::NotFound();
  const bool of_json = definition_.source == Source::kJson;
  if (key.size() > kMaxKeyBytes) return OverLimit("the key is longer than {} bytes", kMaxKeyBytes);
  DocumentBuilder builder(definition_, key, header, content);
  const Status status =
      of_json ? FromJson(view, db, key, &builder) : FromHash(view, db, key, &builder);
  const size_t text_bytes = definition_.rules().indexes_in_part ? builder.text_bytes() : 0;
  view.CountSteps(text_bytes / kTextBytesPerStep + builder.content_bytes() / kContentBytesPerStep);
  if (!status.ok()) return status;
  return builder.Finish();
}

std::string Extractor::WholeSortTerm(const engine::View& view, std::string_view key,
                                     size_t field) const {
  const MemoryBudget::Temporaries temporaries;
  const std::optional<types::Record> record = types::Peek(view, 0, key);
  Content content{.fields = FieldSet().set(field), .keeps_long_terms = true};
  const Result<Document> document =
      record ? Extract(view, 0, key, record->header(), &content) : Status::NotFound();
  std::string_view terms = document.ok() ? document->terms(field) : "";
  return std::string(terms.empty() ? terms : TakePart(&terms));
}

Status Extractor::FromHash(const engine::View& view, int db, std::string_view key,
                           DocumentBuilder* builder) const {
  const Result<types::Hash> hash = types::Hash::Find(view, db, key);
  if (!hash.ok() || (hash->HasExpiredFields() && !HasLiveField(*hash))) return Status::NotFound();
  for (const Field& field : definition_.fields) {
    const Status added =
        builder->skips_field() ? Status::Ok() : AddHashValue(*hash, field, builder);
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
      if (builder->skips_field()) {
        builder->EndField();
        continue;
      }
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
