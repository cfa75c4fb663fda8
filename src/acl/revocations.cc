#include "acl/revocations.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <span>

#include "acl/user_store.h"
#include "base/check.h"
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
  return [prefix = std::move(prefix)](const std::string& edit) { return edit.starts_with(prefix); };
}

std::span<const std::string> Newest(std::span<const std::string> list) {
  return list.last(std::min(list.size(), kMaxRevocations));
}

const CommandSpec* FindNoCommand(std::string_view /*name*/) { return nullptr; }

}  // namespace

Revocations::Revocations(const engine::View& view) {
  if (const auto record = FindUser(view, kRevocationsName, FindNoCommand)) {
    marks_ = record->password_hashes();
    edits_ = record->selectors()[0].Rules();
    std::erase_if(edits_, std::not_fn(StartsWith(std::string(kKeyRule))));
  }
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
  const Revocations before(txn);
  std::vector<std::string> marks = before.marks_;
  std::vector<std::string> edits = before.edits_;
  for (const std::string& hash : earlier) {
    const std::string mark = MarkOf(user, hash);
    const bool was_revoked = std::erase(marks, mark) > 0;
    std::erase_if(edits, StartsWith(EditPrefix(user, mark)));
    if (std::ranges::count(current, hash) > 0) continue;
    marks.push_back(mark);
    if (cause == Cause::kEdit && !was_revoked) edits.push_back(EditPrefix(user, mark));
  }
  const auto is_of_user = StartsWith(EditPrefix(user));
  if (cause == Cause::kLoginCommand) std::erase_if(edits, is_of_user);
  if (cause == Cause::kEdit) {
    const std::string stamp = fmt::format("{:x}", txn.NewVersion());
    for (std::string& edit : edits) {
      if (is_of_user(edit))
        edit.replace(kKeyRule.size() + kUserChars + kMarkChars, edit.npos, stamp);
    }
  }
  if (marks == before.marks_ && edits == before.edits_) return false;
  User record{std::string(kRevocationsName)};
  for (const std::string& mark : Newest(marks)) record.AddPassword(mark);
  for (const std::string& edit : Newest(edits)) CHECK_OK(record.SetRule(edit, FindNoCommand));
  txn.Put(engine::Family::kSystem, std::string(engine::kUserPrefix).append(kRevocationsName),
          record.Encode());
  txn.events().TouchUsers();
  return true;
}

}  // namespace metastore::commands
