// The reply of FT.INFO. Some clients read it by position, so it has Redis's entries in Redis's
// order, and those that do not apply here are 0.
#include <initializer_list>
#include <string>
#include <vector>

#include "features/search/background.h"
#include "features/search/derived/follower.h"
#include "features/search/index_trees.h"
#include "features/search/replies.h"

namespace metastore::search {
namespace {

// Writes the entries of a map, and counts them for its header.
class InfoMap {
 public:
  explicit InfoMap(resp::Writer& reply) : reply_(reply), start_(reply.Position()) {}

  // The caller writes the value.
  resp::Writer& Entry(std::string_view name) {
    ++pairs_;
    reply_.SimpleString(name);
    return reply_;
  }
  void Count(std::string_view name, uint64_t count) {
    Entry(name).Integer(static_cast<int64_t>(count));
  }
  void Zeros(std::initializer_list<std::string_view> names) {
    for (const std::string_view name : names) Count(name, 0);
  }
  void Strings(std::string_view name, const std::vector<std::string>& strings) {
    Entry(name).Array(strings.size());
    for (const std::string& string : strings) reply_.Bulk(string);
  }
  void Words(std::string_view name, std::string_view value) {
    ++pairs_;
    reply_.Bulk(name);
    reply_.Bulk(value);
  }
  // `singles` are words after the pairs, in RESP2.
  void End(size_t singles = 0) {
    if (reply_.protocol() == 3) {
      reply_.MapAt(start_, pairs_);
    } else {
      reply_.ArrayAt(start_, 2 * pairs_ + singles);
    }
  }

 private:
  resp::Writer& reply_;
  const size_t start_;
  size_t pairs_ = 0;
};

void WriteDefinition(const Definition& definition, resp::Writer& reply) {
  InfoMap map(reply);
  map.Entry("key_type").SimpleString(definition.source == Source::kHash ? "HASH" : "JSON");
  map.Strings("prefixes", definition.prefixes);
  if (definition.language != Definition().language)
    map.Entry("default_language").Bulk(definition.language);
  map.Entry("default_score").DoubleDigits(definition.score);
  map.End();
}

void WriteVectorSpec(const VectorSpec& spec, InfoMap* map) {
  map->Entry("algorithm").SimpleString(spec.is_hnsw ? "HNSW" : "FLAT");
  map->Entry("data_type").SimpleString(NameOf(spec.element));
  map->Count("dim", spec.dimensions);
  map->Entry("distance_metric").SimpleString(NameOf(spec.metric));
  if (!spec.is_hnsw) return;
  map->Count("M", spec.m);
  map->Count("ef_construction", spec.ef_construction);
}

// In RESP2 the options follow the pairs as single words.
void WriteAttribute(const Field& field, resp::Writer& reply) {
  InfoMap map(reply);
  map.Words("identifier", field.identifier);
  map.Words("attribute", field.name);
  map.Words("type", NameOf(field.type));
  if (field.type == FieldType::kTag) map.Words("SEPARATOR", field.separator);
  if (field.type == FieldType::kText) map.Entry("WEIGHT").Double(field.weight);
  if (field.type == FieldType::kVector) WriteVectorSpec(field.vector, &map);
  std::vector<std::string_view> flags;
  for (const auto& [option, word] : kFieldOptions) {
    if (field.Has(option)) flags.push_back(word);
  }
  if (reply.protocol() == 3) map.Entry("flags").Array(flags.size());
  for (const std::string_view flag : flags) reply.SimpleString(flag);
  map.End(flags.size());
}

void WriteZeros(std::initializer_list<std::string_view> names, resp::Writer& reply) {
  InfoMap map(reply);
  map.Zeros(names);
  map.End();
}

void WriteErrors(const IndexTrees& trees, resp::Writer& reply) {
  const Failure failure = trees.FirstFailure().value_or(Failure{"N/A", "N/A"});
  InfoMap map(reply);
  map.Count("indexing failures", trees.CountFailures());
  map.Entry("last indexing error").Bulk(failure.reason);
  map.Entry("last indexing error key").Bulk(failure.key);
  map.End();
}

double Megabytes(const engine::View& view, uint64_t first_id, uint64_t end_id) {
  uint64_t bytes = 0;
  for (uint64_t id = first_id; id < end_id; ++id) {
    const engine::PageRef root = view.GetPage(types::RootOf(id, types::TreeKind::kElements));
    if (root != nullptr) bytes += root->weight();
  }
  return static_cast<double>(bytes) / (1 << 20);
}

void WriteSizes(const engine::View& view, const Index& index, InfoMap* map) {
  const IndexTrees trees(view, index);
  const uint64_t documents = trees.documents().size();
  uint64_t postings = 0;
  for (size_t i = 0; i < index.definition.fields.size(); ++i) postings += trees.postings(i).size();
  map->Count("num_docs", documents);
  map->Count("max_doc_id", documents);
  map->Zeros({"num_terms"});
  map->Count("num_records", postings);
  map->Entry("inverted_sz_mb").Double(Megabytes(view, index.postings_id(0), index.end_id()));
  map->Zeros({"vector_index_sz_mb", "total_inverted_index_blocks", "offset_vectors_sz_mb"});
  map->Entry("doc_table_size_mb").Double(Megabytes(view, index.first_id, index.postings_id(0)));
  map->Zeros({"sortable_values_size_mb", "key_table_size_mb", "records_per_doc_avg",
              "bytes_per_record_avg", "offsets_per_term_avg", "offset_bits_per_record_avg"});
}

}  // namespace

void WriteInfo(const engine::View& view, const Index& index, resp::Writer& reply) {
  const Definition& definition = index.definition;
  const IndexTrees trees(view, index);
  const std::optional<uint64_t> cursor = BuildCursor(view, index.name);
  InfoMap map(reply);
  map.Entry("index_name").Bulk(index.name);
  map.Entry("index_options").Array(definition.counts_once ? 1 : 0);
  if (definition.counts_once) reply.SimpleString("NOFREQS");
  WriteDefinition(definition, map.Entry("index_definition"));
  map.Entry("attributes").Array(definition.fields.size());
  for (const Field& field : definition.fields) WriteAttribute(field, reply);
  WriteSizes(view, index, &map);
  map.Count("hash_indexing_failures", trees.CountFailures());
  map.Count("indexing", cursor ? 1 : 0);
  map.Entry("percent_indexed")
      .Double(cursor ? static_cast<double>(ScanProgress(*cursor)) / kWholeScan : 1);
  WriteZeros({"bytes_collected", "total_ms_run", "total_cycles", "average_cycle_time_ms",
              "last_run_time_ms", "gc_numeric_trees_missed", "gc_blocks_denied"},
             map.Entry("gc_stats"));
  WriteZeros({"global_idle", "global_total", "index_capacity", "index_total"},
             map.Entry("cursor_stats"));
  if (definition.has_stop_words || !RulesOf(commands::RuleSetOf(view)).hides_default_stop_words) {
    map.Strings("stopwords_list", definition.StopWords());
  }
  WriteErrors(trees, map.Entry("Index Errors"));
  // Redis has no such entry. A live import copies the aliases from it.
  const bool has_aliases = view.machine_version() >= engine::kWayBack;
  std::vector<std::string> aliases;
  for (const Alias& alias : has_aliases ? AllAliases(view) : std::vector<Alias>()) {
    if (alias.index == index.name) aliases.push_back(alias.name);
  }
  if (!aliases.empty()) map.Strings("aliases", aliases);
  if (definition.idle_s > 0) map.Count("temporary", definition.idle_s);
  // These differ between nodes, so apply must not see them.
  if (definition.has_content() && !view.in_apply()) {
    const std::shared_ptr<const Snapshot> snapshot = FindSnapshot(index);
    const types::Tree sequence = trees.sequence();
    map.Count("memory_bytes", snapshot->bytes());
    map.Count("memory_lag", sequence.size() - sequence.Rank(SequenceKey(snapshot->watermark())) +
                                snapshot->CountUnread());
    map.Count("graph_lag", snapshot->CountUnlinked());
  }
  map.End();
}

}  // namespace metastore::search
