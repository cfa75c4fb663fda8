#include "features/json/document.h"

#include "base/memory_budget.h"
#include "features/json/writable_document.h"
#include "types/core/collection.h"

namespace metastore::json {

Document::Document(const engine::View& view, std::string_view payload, Work* work)
    : root_(Load(view, payload, work)) {}

Value Document::Load(const engine::View& view, std::string_view payload, Work* work) {
  const types::CollectionHeader header = types::CollectionHeader::Take(&payload);
  if (!header.spread()) return {payload, work};
  storage_ = {{view, header.id, types::TreeKind::kElements}, header.count};
  return {KindOfTag(payload[0]), {}, &*storage_, work};
}

uint64_t DocumentBytes(std::string_view payload) {
  return types::CollectionHeader::Take(&payload).count;
}

void WriteDocument(const engine::View& view, std::string_view payload, const TextSink& sink) {
  Work work(&view, UINT64_MAX);
  Document(view, payload, &work).root().WriteText(sink);
}

std::string DocumentText(const engine::View& view, std::string_view payload) {
  Work work(&view, UINT64_MAX);
  return Document(view, payload, &work).root().Text();
}

Status StoreDocument(engine::Txn& txn, int db, std::string_view key, const Text& text,
                     std::optional<int64_t> deadline_ms, Work* work) {
  return WithinLimits([&] {
    Work own(&txn);
    WritableDocument document(txn, db, key, work != nullptr ? work : &own);
    document.set_deadline_ms(deadline_ms);
    // Such a key is deleted at once, and nothing would reclaim its rows.
    if (txn.Expired(deadline_ms)) {
      document.Reset("null");
    } else {
      document.Reset(text.canonical);
    }
    document.Save();
    return Status::Ok();
  });
}

}  // namespace metastore::json
