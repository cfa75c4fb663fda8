#include "commands/core/command_table.h"

#include "base/check.h"
#include "base/coding.h"

namespace metastore::server {
namespace {

inline char Lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; }

bool EqualsLower(std::string_view lower, std::string_view any) {
  if (lower.size() != any.size()) return false;
  for (size_t i = 0; i < any.size(); ++i) {
    if (Lower(any[i]) != lower[i]) return false;
  }
  return true;
}

// The first and last bytes of a name that is not empty, in lower case. Together with its size this
// identifies a name of up to eight bytes.
uint64_t WordOf(std::string_view name) {
  constexpr uint64_t kOnes = 0x0101010101010101;
  uint64_t word;
  if (name.size() >= 4) {
    word = uint64_t{ReadBig32(name.data())} << 32 | ReadBig32(name.data() + name.size() - 4);
  } else {
    const auto byte = [name](size_t i) { return uint64_t{static_cast<uint8_t>(name[i])}; };
    word = byte(0) << 16 | byte(name.size() / 2) << 8 | byte(name.size() - 1);
  }
  // The top bit of each byte from 'A' to 'Z' is shifted to the bit that makes it lower case.
  const uint64_t low = word & kOnes * 0x7f;
  const uint64_t upper = (low + kOnes * (0x80 - 'A')) & ~(low + kOnes * (0x7f - 'Z')) & ~word;
  return word | (upper & kOnes * 0x80) >> 2;
}

size_t Hash(uint64_t word) { return word * 0x9e3779b97f4a7c15 >> 48; }

}  // namespace

const Command* Command::FindSubcommand(std::string_view name) const {
  for (const auto& subcommand : subcommands) {
    if (EqualsLower(subcommand->spec->name, name)) return subcommand.get();
  }
  return nullptr;
}

CommandTable::CommandTable(const std::vector<std::span<const commands::CommandSpec>>& groups) {
  for (std::span<const commands::CommandSpec> group : groups) {
    for (const commands::CommandSpec& spec : group) {
      auto command = std::make_unique<Command>();
      command->spec = &spec;
      command->index = static_cast<uint32_t>(all_.size());
      command->full_name = spec.name;
      all_.push_back(command.get());
      for (const commands::CommandSpec& sub : spec.subcommands) {
        auto subcommand = std::make_unique<Command>();
        subcommand->spec = &sub;
        subcommand->parent = command.get();
        subcommand->index = static_cast<uint32_t>(all_.size());
        subcommand->full_name = std::string(spec.name) + "|" + std::string(sub.name);
        CHECK_MSG(command->FindSubcommand(sub.name) == nullptr,
                  "command listed twice: " + subcommand->full_name);
        all_.push_back(subcommand.get());
        command->subcommands.push_back(std::move(subcommand));
      }
      commands_.push_back(std::move(command));
    }
  }
  size_t size = 16;
  while (size < commands_.size() * 2) size *= 2;
  buckets_.resize(size);
  for (const auto& command : commands_) {
    const std::string& name = command->full_name;
    CHECK_MSG(EqualsLower(name, name), "command name not in lower case: " + name);
    CHECK_MSG(Find(name) == nullptr, "command listed twice: " + name);
    size_t at = Hash(WordOf(name)) & (size - 1);
    while (buckets_[at].command != nullptr) at = (at + 1) & (size - 1);
    buckets_[at] = {WordOf(name), command.get()};
  }
}

const Command* CommandTable::Find(std::string_view name) const {
  if (name.empty()) return nullptr;
  const uint64_t word = WordOf(name);
  for (size_t at = Hash(word);; ++at) {
    const auto& [its_word, command] = buckets_[at & (buckets_.size() - 1)];
    if (command == nullptr) return nullptr;
    if (its_word != word || command->full_name.size() != name.size()) continue;
    if (name.size() <= sizeof word || EqualsLower(command->full_name, name)) return command;
  }
}

const Command* CommandTable::FindByFullName(std::string_view name) const {
  const size_t bar = name.find('|');
  const Command* command = Find(name.substr(0, bar));
  if (command == nullptr || bar == name.npos) return command;
  return command->FindSubcommand(name.substr(bar + 1));
}

}  // namespace metastore::server
