#include "features/migration/cli/compare/module_values.h"

#include "features/migration/cli/compare/fingerprint.h"

namespace metastore::migration {
namespace {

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

void FilterHash::Add(std::string_view chunk) {
  constexpr size_t kBlockBytes = 4096;
  if (!has_header_) {
    has_header_ = true;
    hash_ = HashOf(WithoutBitsPerItem(std::string(chunk)));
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

uint64_t FilterHash::Finish() const { return HashOf(block_, hash_); }

}  // namespace metastore::migration
