// The elements of a piece are consecutive parts of the document's text. The parts of a document
// with several pieces are collected in a string, which the last piece replaces.
#include "features/json/rdb/codec.h"

#include <string>

#include "base/memory_budget.h"
#include "commands/core/rule_set.h"
#include "features/json/document.h"
#include "features/json/rdb/cbor.h"
#include "types/string_value.h"

namespace metastore::json {
namespace {

constexpr uint16_t kTextVersion = 3;
constexpr uint16_t kCborVersion = 4;

bool AddDocument(std::string_view text, rdb::ModuleReader& in) {
  // The cluster's rules are not known here. These lose no digit, and Store applies the right ones.
  const bool is_old = in.machine_version() < engine::kRuleSets;
  const Result<Text> parsed = ParseText(
      text, RulesOf(is_old ? commands::RuleSet::kVersion10 : commands::RuleSet::kRedis88));
  if (!parsed.ok()) {
    const std::string& error = parsed.status().message();
    return in.Unsupported("with a document that is refused: " + error.substr(error.find(' ') + 1));
  }
  rdb::Input canonical(parsed->canonical);
  return in.AddParts(canonical);
}

bool ReadText(rdb::Input& body, rdb::ModuleReader& in) {
  // Servers write compact text, whose canonical form cannot be much shorter.
  if (body.left() > 2 * kMaxDocumentBytes) return in.Unsupported("with more than 64 MB of text");
  std::string_view text;
  return body.Take(body.left(), &text) && AddDocument(text, in);
}

bool ReadCbor(rdb::Input& body, rdb::ModuleReader& in) {
  const Result<std::string> text = TextOfCbor(body);
  if (text.code() == Code::kCorruption) return in.Fail(text.status().message());
  if (!text.ok()) return in.Unsupported("with " + text.status().message());
  return in.Spend(text->size()) && AddDocument(*text, in);
}

// Appends *text to what the earlier pieces have left in the key. With the last piece, *text becomes
// the whole text instead.
bool Collect(engine::Txn& txn, int db, std::string_view key, bool last, std::string* text) {
  Result<types::WritableString> collected = types::WritableString::Open(txn, db, key);
  if (!collected.ok() || collected->size() + text->size() > kMaxDocumentBytes) return false;
  if (last) {
    MemoryBudget::Hold(collected->size());
    text->insert(0, collected->Read(0, collected->size()));
  } else {
    collected->Write(collected->size(), *text);
    collected->Save();
  }
  return true;
}

class Codec final : public rdb::ModuleCodec {
 public:
  bool Read(uint16_t version, rdb::ModuleReader& in) const override {
    if (version != kTextVersion && version != kCborVersion) {
      return in.Unsupported("of version " + std::to_string(version));
    }
    const auto read = version == kTextVersion ? ReadText : ReadCbor;
    return in.String([&](rdb::Input& body) { return read(body, in); });
  }

  bool Store(engine::Txn& txn, int db, std::string_view key,
             const rdb::Piece& piece) const override {
    std::string text;
    for (const std::string_view part : piece.elements) text += part;
    if (text.empty()) return false;
    MemoryBudget::Hold(text.size());
    const bool is_whole = piece.number == 0 && piece.last;
    if (!is_whole && !Collect(txn, db, key, piece.last, &text)) return false;
    if (!piece.last) return true;
    const Result<Text> parsed = ParseText(text, RulesOf(commands::RuleSetOf(txn)));
    return parsed.ok() && StoreDocument(txn, db, key, *parsed).ok();
  }

  uint16_t written_version() const override { return kTextVersion; }

  void Write(const engine::View& view, const types::Record& record,
             rdb::ModuleWriter& out) const override {
    out.BeginString(DocumentBytes(record.payload()));
    bool wanted = true;
    WriteDocument(view, record.payload(),
                  [&](std::string_view part) { wanted = wanted && out.Append(part); });
  }
};

}  // namespace

const rdb::ModuleCodec& JsonCodec() {
  static const auto* const codec = new Codec;
  return *codec;
}

}  // namespace metastore::json
