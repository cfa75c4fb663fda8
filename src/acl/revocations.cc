#include "acl/revocations.h"

#include <algorithm>

#include "acl/user_store.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"

namespace metastore::commands {
namespace {

const CommandSpec* FindNoCommand(std::string_view /*name*/) { return nullptr; }

}  // namespace

Revocations::Revocations(const engine::View& view) {
  if (const auto record = FindUser(view, kRevocationsName, FindNoCommand)) {
    marks_ = record->password_hashes();
  }
}

std::string Revocations::MarkOf(std::string_view user, std::string_view password_hash) {
  return HashPassword(std::string(user).append(" ").append(password_hash));
}

// Each revocation moves its mark to the end, so a later command puts it after that of the edit.
bool Revocations::IsByEdit(std::string_view user, std::string_view password_hash) const {
  const std::string mark = MarkOf(user, password_hash);
  return std::count(std::ranges::find(marks_, mark), marks_.end(), MarkOf(kEditedLineUser, mark)) >
         0;
}

bool Revocations::Contains(std::string_view user, std::string_view password_hash) const {
  return !marks_.empty() && std::ranges::count(marks_, MarkOf(user, password_hash)) > 0;
}

void Revocations::Update(engine::Txn& txn, std::string_view user,
                         const std::vector<std::string>& earlier,
                         const std::vector<std::string>& current) {
  if (txn.machine_version() < engine::kRevocations || earlier.empty()) return;
  const std::vector<std::string> before = Revocations(txn).marks_;
  std::vector<std::string> marks = before;
  for (const std::string& hash : earlier) {
    const std::string mark = MarkOf(user, hash);
    std::erase(marks, mark);
    if (std::ranges::count(current, hash) == 0) marks.push_back(mark);
  }
  if (marks == before) return;
  User record{std::string(kRevocationsName)};
  for (size_t i = marks.size() - std::min(marks.size(), kMaxRevocations); i < marks.size(); ++i) {
    record.AddPassword(marks[i]);
  }
  txn.Put(engine::Family::kSystem, std::string(engine::kUserPrefix).append(kRevocationsName),
          record.Encode());
  txn.events().TouchUsers();
}

}  // namespace metastore::commands
