// Query: a parsed query string, with the text and vectors that its condition refers to.
#pragma once

#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "features/search/condition.h"
#include "features/search/text/pattern.h"

namespace metastore::search {

// A vector that documents are compared with.
struct Probe {
  size_t field = 0;
  Vector vector = {};
  double radius = INFINITY;
  std::string name = {};  // of the distance in results, if it has one
};

struct Knn {
  uint64_t k = 0;
  uint64_t ef = 0;
};

struct Query {
  bool has_content() const { return !patterns.empty() || !probes.empty(); }
  std::optional<size_t> FindDistance(std::string_view name) const {
    for (size_t i = 0; i < probes.size(); ++i) {
      if (!name.empty() && probes[i].name == name) return i;
    }
    return std::nullopt;
  }
  FieldSet UsedFields() const {
    FieldSet used;
    condition.ForEachLeaf([&used](const Condition& leaf) {
      if (leaf.has_terms()) used.set(leaf.field);
    });
    for (const Pattern& pattern : patterns) used |= pattern.fields;
    for (const Probe& probe : probes) used.set(probe.field);
    return used;
  }

  Condition condition = {};
  std::vector<Pattern> patterns = {};  // those after '~' are in no condition
  std::vector<Probe> probes = {};
  std::optional<Knn> knn = {};  // of the last probe
  bool is_tf_idf = false;       // otherwise scores are BM25
};

}  // namespace metastore::search
