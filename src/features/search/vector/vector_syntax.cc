// The part of the query language that is about vectors.
#include <utility>

#include "base/memory_budget.h"
#include "features/search/query_scanner.h"

namespace metastore::search {
namespace {

Status TakeWhole(QueryScanner& in, uint64_t* number) {
  const size_t offset = in.offset();
  std::string value;
  RETURN_IF_ERROR(in.TakeValue(&value));
  if (!ParseUint64(value, number)) return in.ErrorAt(offset, "expected a whole number from 0 on");
  *number = std::min<uint64_t>(*number, UINT32_MAX);
  return Status::Ok();
}

Status TakeProbe(QueryScanner& in, size_t field, Query* query) {
  if (in.options().dialect == 1) return in.Error(kNeedsDialect);
  if (query->probes.size() == kMaxProbes) {
    return in.LimitError(fmt::format("a query is limited to {} vectors", kMaxProbes));
  }
  std::string_view value;
  RETURN_IF_ERROR(in.Expect("$"));
  RETURN_IF_ERROR(in.TakeParameter(&value, /*is_vector=*/true));
  return AddProbe(in.definition(), field, value, query);
}

Status NameDistance(const Definition& definition, std::string name, Query* query) {
  query->probes.back().name.clear();
  if (definition.FindField(name) || query->FindDistance(name)) {
    return Refusal("Property `{}` already exists in schema", PrintableAscii(name, 64));
  }
  query->probes.back().name = std::move(name);
  return Status::Ok();
}

}  // namespace

Status AddProbe(const Definition& definition, size_t field, std::string_view value, Query* query) {
  const VectorSpec& spec = definition.fields[field].vector;
  constexpr std::string_view kProblem = "Error parsing vector similarity query";
  if (value.size() != spec.bytes()) {
    return Refusal("{}: query vector blob size ({}) does not match index's expected size ({}).",
                   kProblem, value.size(), spec.bytes());
  }
  if (const Status valid = spec.Check(value); !valid.ok()) {
    return Refusal("{}: {}", kProblem, valid.message());
  }
  MemoryBudget::Hold(spec.padded_dimensions() * sizeof(double));
  query->probes.push_back({field, spec.Decode(value)});
  return Status::Ok();
}

Result<Condition> TakeVectorRange(QueryScanner& in, size_t field, Query* query) {
  const size_t offset = in.offset();
  double radius = 0;
  RETURN_IF_ERROR(in.TakeNumber(&radius));
  if (radius < 0) return in.ErrorAt(offset, "the radius must not be negative");
  RETURN_IF_ERROR(TakeProbe(in, field, query));
  query->probes.back().radius = radius;
  RETURN_IF_ERROR(in.Expect("]"));
  return Condition{.kind = Condition::Kind::kNear, .field = query->probes.size() - 1};
}

Status TakeKnn(QueryScanner& in, Query* query) {
  RETURN_IF_ERROR(TakeWhole(in, &query->knn.emplace().k));
  RETURN_IF_ERROR(in.Expect("@"));
  const size_t offset = in.offset();
  const std::string name = in.TakeName();
  const std::optional<size_t> field = in.definition().FindField(name);
  if (!field || !in.definition().FieldsOf(FieldType::kVector)[*field]) {
    return in.ErrorAt(offset, "expected a VECTOR field");
  }
  query->knn->ef = in.definition().fields[*field].vector.ef_runtime;
  RETURN_IF_ERROR(TakeProbe(in, *field, query));
  query->probes.back().name = "__" + name + "_score";
  while (!in.Skip("]")) {
    const size_t start = in.offset();
    const std::string option = in.TakeName();
    const Result<bool> known = TakeProbeOption(in, option, query);
    if (!known.ok()) return known.status();
    if (!*known) return in.ErrorAt(start, "expected an option of KNN, or ']'");
  }
  return Status::Ok();
}

Result<bool> TakeProbeOption(QueryScanner& in, std::string_view name, Query* query) {
  const auto is = [name](std::string_view word) { return EqualsIgnoreCase(name, word); };
  std::string value;
  if (is("AS") || is("YIELD_DISTANCE_AS")) {
    RETURN_IF_ERROR(in.TakeValue(&value));
    RETURN_IF_ERROR(NameDistance(in.definition(), std::move(value), query));
  } else if (is("EF_RUNTIME") && query->knn) {
    RETURN_IF_ERROR(TakeWhole(in, &query->knn->ef));
  } else if (is("EPSILON") || is("HYBRID_POLICY") || is("BATCH_SIZE")) {
    // Ranges are exact, and the query chooses its own way to filter.
    RETURN_IF_ERROR(in.TakeValue(&value));
  } else {
    return false;
  }
  return true;
}

}  // namespace metastore::search
