#include "features/migration/cli/compare/module_values.h"

#include "engine/core/table_hash.h"
#include "features/json/parser.h"
#include "features/json/value.h"

namespace metastore::compare {
namespace {

uint64_t HashOfJsonValue(const json::Value& value, uint64_t seed) {
  if (!json::IsContainer(value.kind())) return engine::TableHash(value.text(), seed);
  const bool is_object = value.kind() == json::Kind::kObject;
  uint64_t sum = 0;
  for (json::Children child(value); child.Next();) {
    const uint64_t place = is_object ? engine::TableHash(child.name()) : child.index();
    sum += HashOfJsonValue(child.value(), place);
  }
  return engine::TableHash((is_object ? "{" : "[") + std::to_string(sum), seed);
}

// Servers compute a layer's bits per item with different libraries, so the last digit can differ.
// The sizes that follow from it are compared.
std::string WithoutBitsPerItem(std::string header) {
  constexpr size_t kFirstLayerOffset = 20, kLayerBytes = 53, kOffsetInLayer = 32;
  for (size_t at = kFirstLayerOffset; at + kLayerBytes <= header.size(); at += kLayerBytes) {
    header.replace(at + kOffsetInLayer, sizeof(double), sizeof(double), '\0');
  }
  return header;
}

}  // namespace

uint64_t HashOfDocument(std::string_view text) {
  const Result<json::Text> parsed = json::ParseText(text);
  if (!parsed.ok()) return engine::TableHash(text);
  json::Work unlimited(nullptr, UINT64_MAX);
  return HashOfJsonValue(json::Value(parsed->canonical, &unlimited), 0);
}

void FilterHash::Add(std::string_view chunk) {
  constexpr size_t kBlockBytes = 4096;
  if (!has_header_) {
    has_header_ = true;
    hash_ = engine::TableHash(WithoutBitsPerItem(std::string(chunk)));
    return;
  }
  while (!chunk.empty()) {
    const std::string_view part = chunk.substr(0, kBlockBytes - block_.size());
    chunk.remove_prefix(part.size());
    if (block_.append(part).size() < kBlockBytes) continue;
    hash_ = Finish();
    block_.clear();
  }
}

uint64_t FilterHash::Finish() const { return engine::TableHash(block_, hash_); }

}  // namespace metastore::compare
