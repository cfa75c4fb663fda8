#include "tests/support/state_check.h"

#include "cli/tools/check.h"

namespace metastore::test {
namespace {

class ViewAsStoppedNode final : public engine::StoppedNode {
 public:
  explicit ViewAsStoppedNode(const engine::View& view) : view_(view) {}

  bool is_backup() const override { return false; }
  std::optional<engine::Identity> CheckIdentity() override { return std::nullopt; }
  bool OpenDatabase() override { return true; }
  bool ForEach(engine::Family family, const VisitRecord& visit) override {
    const std::unique_ptr<engine::Iterator> it = view_.NewIterator(family, "", "");
    for (it->Seek(""); it->Valid(); it->Next()) visit(it->key(), it->value());
    return true;
  }
  std::optional<std::string> Get(engine::Family family, std::string_view key) override {
    std::string value;
    if (!view_.Get(family, key, &value)) return std::nullopt;
    return value;
  }
  const engine::View& view() const override { return view_; }

 private:
  const engine::View& view_;
};

}  // namespace

std::string DamageOf(const engine::View& view, int64_t* keys) {
  constexpr uint64_t kFindingsPerKind = 3;
  std::string lines;
  engine::Findings findings(kFindingsPerKind,
                            [&](const std::string& line) { lines += line + "\n"; });
  ViewAsStoppedNode node(view);
  const int64_t found_keys = replica::CheckState(&node, &findings);
  if (keys != nullptr) *keys = found_keys;
  return lines;
}

}  // namespace metastore::test
