#include "tests/routes/input.h"

#include <xxhash.h>

#include <array>

namespace metastore::routes {
namespace {

constexpr size_t kCommandAt = 1;
constexpr size_t kInnerCommandAt = 3;
constexpr size_t kChoicesAt = 5;
constexpr uint64_t kTicketsOfWrite = 3;

uint16_t CodeAt(std::string_view step, size_t at) {
  return static_cast<uint16_t>(static_cast<uint8_t>(step[at]) << 8 |
                               static_cast<uint8_t>(step[at + 1]));
}

// Rendezvous hashing: the command with the highest ticket for the code wins.
const server::Command& CommandOf(uint16_t code) {
  static std::array<const server::Command*, 1 << 16> known{};
  if (known[code] != nullptr) return *known[code];
  uint64_t highest = 0;
  for (const server::Command* command : AllCommands()) {
    const uint64_t tickets = command->spec->handler.write != nullptr ? kTicketsOfWrite : 1;
    for (uint64_t i = 0; i < tickets; ++i) {
      const std::string& name = command->full_name;
      const uint64_t ticket = XXH3_64bits_withSeed(name.data(), name.size(), i << 16 | code);
      if (ticket < highest) continue;
      highest = ticket;
      known[code] = command;
    }
  }
  return *known[code];
}

void SetCommand(Random& random, std::string_view group, size_t at, std::string* step) {
  do {
    (*step)[at] = static_cast<char>(random.Next());
    (*step)[at + 1] = static_cast<char>(random.Next());
  } while (!group.empty() && CommandOf(CodeAt(*step, at)).spec->group != group);
}

std::string NewStep(Random& random, std::string_view neighbour) {
  std::string step(kStepBytes, '\0');
  for (char& byte : step) byte = static_cast<char>(random.Next());
  if (neighbour.empty()) return step;
  const std::string_view group = CommandOf(CodeAt(neighbour, kCommandAt)).spec->group;
  const std::array<std::string_view, 6> others = {"generic",   "generic", "coordination",
                                                  "scripting", "",        ""};
  SetCommand(random, random.OneIn(3) ? others[random.Uniform(others.size())] : group, kCommandAt,
             &step);
  SetCommand(random, random.OneIn(4) ? "" : group, kInnerCommandAt, &step);
  return step;
}

}  // namespace

Choices::Choices(std::string_view step)
    : step_(step), next_(kChoicesAt), random_(XXH3_64bits(step.data(), step.size())) {}

const server::Command& Choices::CommandAt(int depth) {
  if (depth > 1) return CommandOf(static_cast<uint16_t>(random_.Next()));
  return CommandOf(CodeAt(step_, depth == 0 ? kCommandAt : kInnerCommandAt));
}

size_t Choices::Below(size_t bound) {
  if (next_ == step_.size() || bound > UINT8_MAX) return random_.Uniform(bound);
  return static_cast<uint8_t>(step_[next_++]) % bound;
}

const std::vector<const server::Command*>& AllCommands() {
  static const std::vector<const server::Command*> all = [] {
    std::vector<const server::Command*> commands;
    const server::CommandTable& table = server::CommandTable::All();
    for (uint32_t i = 0; i < table.size(); ++i) {
      const server::Command& command = table.at(i);
      const commands::Handler& handler = command.spec->handler;
      // These two ignore the state, and the first takes seconds.
      if (command.full_name == "pfselftest" || command.spec->name == "help") continue;
      if (handler.write != nullptr || handler.read != nullptr) commands.push_back(&command);
    }
    return commands;
  }();
  return all;
}

std::string NewInput(Random& random) {
  const std::array<std::string, 2> themes = {NewStep(random, {}), NewStep(random, {})};
  std::string input = {static_cast<char>(random.Next()), static_cast<char>(random.Next())};
  for (uint64_t steps = kMaxSteps - random.Uniform(kMaxSteps / 2); steps > 0; --steps) {
    input += NewStep(random, themes[random.OneIn(5) ? 1 : 0]);
  }
  return input;
}

void Mutate(Random& random, std::string* input) {
  while (input->size() < kSetupBytes) input->push_back(static_cast<char>(random.Next()));
  const size_t steps = std::min(kMaxSteps, (input->size() - kSetupBytes) / kStepBytes);
  input->resize(kSetupBytes + steps * kStepBytes);
  const auto place = [&](size_t among) { return kSetupBytes + random.Uniform(among) * kStepBytes; };
  if (steps == 0) {
    *input += NewStep(random, {});
    return;
  }
  const size_t at = place(steps);
  const std::string step = input->substr(at, kStepBytes);
  const uint64_t kind = random.Uniform(16);
  if (kind == 0) {
    (*input)[random.Uniform(kSetupBytes)] = static_cast<char>(random.Next());
  } else if (kind < 5) {
    (*input)[at + random.Uniform(kStepBytes)] = static_cast<char>(random.Next());
  } else if (kind < 7 || steps == kMaxSteps) {
    input->erase(at, kStepBytes);
  } else if (kind == 7) {
    input->insert(place(steps + 1), step);
  } else {
    input->insert(random.OneIn(2) ? input->size() : place(steps + 1), NewStep(random, step));
  }
}

}  // namespace metastore::routes
