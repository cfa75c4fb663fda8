// Txn::StoreEdit for the in-memory Txns, which store every page whole.
#pragma once

#include <string>

#include "base/check.h"
#include "engine/core/page.h"

namespace metastore::test {

// An empty *encoded stands for no page, before and after. Returns Page::bytes.
inline size_t EditEncodedPage(const engine::PageEdit& edit, std::string* encoded) {
  engine::Page page;
  CHECK(edit.kind == engine::PageEdit::kCreate || page.Decode(*encoded));
  encoded->clear();
  if (edit.kind == engine::PageEdit::kDelete) return 0;
  CHECK(page.Apply(edit));
  page.AppendTo(encoded);
  return page.bytes();
}

}  // namespace metastore::test
