#include "acl/revocations.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <span>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"

namespace metastore::commands {
namespace {

constexpr std::string_view kKeyRule = "%RW~";
constexpr size_t kUserChars = 8;
constexpr size_t kMarkChars = 16;

std::string MarkOf(std::string_view user, std::string_view password_hash) {
  return HashPassword(std::string(user).append(" ").append(password_hash));
}

// The start of the user's edits, or of the one for this mark.
std::string EditPrefix(std::string_view user, std::string_view mark = "") {
  return fmt::format("{}{}{}", kKeyRule, HashPassword(user).substr(0, kUserChars),
                     mark.substr(0, kMarkChars));
}

auto StartsWith(std::string prefix) {
  return [prefix = std::move(prefix)](std::string_view edit) { return edit.starts_with(prefix); };
}

std::string RecordKey() { return std::string(engine::kUserPrefix).append(kRevocationsName); }

// The record as User::Encode writes it. Building a User would compare each rule with all others.
struct RevokedRules {
  explicit RevokedRules(std::string_view record) {
    uint64_t id = 0;
    uint64_t count = 0;
    if (record.empty()) return;
    CHECK(TakeBig64(&record, &id) && TakeVarint(&record, &count));
    for (std::string_view rule; !record.empty();) {
      CHECK_MSG(TakeBytes(&record, &rule), "the stored revocations are malformed");
      if (rule.starts_with('#')) marks.push_back(rule);
      if (rule.starts_with(kKeyRule)) edits.push_back(rule);
    }
  }

  std::string EncodeNewest() const {
    std::vector<std::string_view> rules = User("").Flags();
    for (const std::span<const std::string_view> list : {std::span(marks), std::span(edits)}) {
      const auto newest = list.last(std::min(list.size(), kMaxRevocations));
      rules.insert(rules.end(), newest.begin(), newest.end());
    }
    std::string record;
    PutBig64(&record, /*id*/ 0);
    PutVarint(&record, rules.size());
    for (const std::string_view rule : rules) PutBytes(&record, rule);
    return record;
  }
  friend bool operator==(const RevokedRules&, const RevokedRules&) = default;

  std::vector<std::string_view> marks;  // each after a '#'
  std::vector<std::string_view> edits;
};

}  // namespace

Revocations::Revocations(const engine::View& view) {
  std::string record;
  if (!view.Get(engine::Family::kSystem, RecordKey(), &record)) return;
  const RevokedRules rules(record);
  for (const std::string_view mark : rules.marks) marks_.emplace_back(mark.substr(1));
  edits_.assign(rules.edits.begin(), rules.edits.end());
}

bool Revocations::MayUndo(std::string_view user, std::string_view password_hash,
                          const Revocations& known) const {
  const auto edit =
      std::ranges::find_if(edits_, StartsWith(EditPrefix(user, MarkOf(user, password_hash))));
  return edit != edits_.end() && std::ranges::count(known.edits_, *edit) > 0;
}

bool Revocations::Contains(std::string_view user, std::string_view password_hash) const {
  return !marks_.empty() && std::ranges::count(marks_, MarkOf(user, password_hash)) > 0;
}

bool Revocations::Update(engine::Txn& txn, std::string_view user,
                         const std::vector<std::string>& earlier,
                         const std::vector<std::string>& current, Cause cause) {
  if (txn.machine_version() < engine::kRevocations) return false;
  if (earlier.empty() && txn.machine_version() < engine::kEditedLines) return false;
  std::string record;
  if (!txn.Get(engine::Family::kSystem, RecordKey(), &record)) record.clear();
  const RevokedRules before(record);
  RevokedRules after = before;
  std::deque<std::string> added;  // owns the new rules
  for (const std::string& hash : earlier) {
    const std::string mark = MarkOf(user, hash);
    const bool was_revoked = std::erase(after.marks, added.emplace_back("#" + mark)) > 0;
    std::erase_if(after.edits, StartsWith(EditPrefix(user, mark)));
    if (std::ranges::count(current, hash) > 0) continue;
    after.marks.emplace_back(added.back());
    if (cause == Cause::kEdit && !was_revoked) {
      after.edits.emplace_back(added.emplace_back(EditPrefix(user, mark)));
    }
  }
  const auto is_of_user = StartsWith(EditPrefix(user));
  if (cause == Cause::kLoginCommand) std::erase_if(after.edits, is_of_user);
  if (cause == Cause::kEdit) {
    const uint64_t stamp = txn.NewVersion();
    for (std::string_view& edit : after.edits) {
      if (!is_of_user(edit)) continue;
      const std::string_view start = edit.substr(0, kKeyRule.size() + kUserChars + kMarkChars);
      edit = added.emplace_back(fmt::format("{}{:x}", start, stamp));
    }
  }
  if (after == before) return false;
  txn.Put(engine::Family::kSystem, RecordKey(), after.EncodeNewest());
  txn.events().TouchUser(kRevocationsName);
  return true;
}

}  // namespace metastore::commands
