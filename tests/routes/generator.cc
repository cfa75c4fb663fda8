#include "tests/routes/generator.h"

#include <algorithm>
#include <array>

#include "base/parse.h"
#include "tests/routes/vocabulary.h"
#include "types/core/collection.h"
#include "types/hash.h"

namespace metastore::routes {
namespace {

using server::Argument;

constexpr int kMaxDepth = 3;
constexpr size_t kMaxShortList = 3;

const std::vector<Argument>& SyntaxOf(const server::Command& command) {
  static std::map<uint32_t, std::vector<Argument>> parsed;
  const auto [place, is_new] = parsed.try_emplace(command.index);
  if (is_new) place->second = server::ParseSyntax(command.spec->syntax);
  return place->second;
}

bool HasKey(const Argument& argument) {
  return argument.type == "key" || std::ranges::any_of(argument.arguments, HasKey);
}

// Only the elements of one collection come in long lists.
size_t DrawRepeats(const server::Command& command, Choices& choices) {
  constexpr std::array<size_t, 4> kLong = {types::kMaxPackedElements, types::kMaxPackedElements + 1,
                                           300, types::kMaxOrderedFields + 1};
  const std::vector<Argument>& syntax = SyntaxOf(command);
  const bool may_be_long =
      command.spec->keys.first == 1 && command.spec->inner_at == 0 &&
      std::ranges::none_of(syntax, [](const Argument& a) { return a.multiple && HasKey(a); });
  if (may_be_long && choices.OneIn(10)) return choices.Among(kLong);
  return choices.OneIn(3) ? 1 + choices.Below(kMaxShortList) : 1;
}

bool Counts(const Argument& argument, const Argument& next) {
  return next.multiple && next.token.empty() &&
         (argument.name.starts_with("num") || argument.name == "count");
}

bool NeedsIndex(const std::string& word) { return word.starts_with("ft.") && word != "ft.create"; }

}  // namespace

Words Generator::Next(Choices& choices, int64_t now_ms) {
  choices_ = &choices;
  now_ms_ = now_ms;
  AddCommand(0);
  // A random FT.CREATE is seldom valid and seldom comes first, so few queries would find an index.
  if (std::ranges::any_of(words_, NeedsIndex) && ask_({"ft._list"}).children.empty() &&
      !choices.OneIn(8)) {
    words_.clear();
    AddWords(choices.Among(*ValuesFor("index-creation")));
  }
  return std::exchange(words_, {});
}

void Generator::AddCondition(Words* words) const {
  if (keys_.empty()) return;
  const std::string revision = std::to_string(ask_({"revision", keys_.back()}).integer);
  words->insert(words->begin(), {"ifrev", keys_.back(), revision});
}

void Generator::AddCommand(int depth) {
  const server::Command& command = choices_->CommandAt(depth);
  for (const std::string_view name : SplitAtAny(command.full_name, "|")) words_.emplace_back(name);
  Frame frame{command, depth, DrawRepeats(command, *choices_)};
  AddAll(SyntaxOf(command), frame);
}

void Generator::AddAll(const std::vector<Argument>& arguments, Frame& frame) {
  for (size_t i = 0; i < arguments.size(); ++i) {
    const Argument& argument = arguments[i];
    const bool is_counted = i > 0 && Counts(arguments[i - 1], argument);
    const bool is_call = argument.name == "call" || argument.name == "arg";
    if (argument.optional && !is_counted && (is_call ? choices_->OneIn(6) : !choices_->OneIn(3))) {
      continue;
    }
    if (!argument.token.empty()) words_.emplace_back(argument.token);
    if (is_call) {
      if (frame.depth < kMaxDepth) AddCommand(frame.depth + 1);
    } else if (i + 1 < arguments.size() && Counts(argument, arguments[i + 1])) {
      words_.push_back(std::to_string(frame.repeats));
    } else if (!argument.multiple || frame.serial != 0) {
      AddOnce(argument, frame);
    } else {
      for (size_t n = 1; n <= frame.repeats; ++n) {
        if (n > 1 && argument.multiple_token) words_.emplace_back(argument.token);
        frame.serial = n;
        AddOnce(argument, frame);
      }
      frame.serial = 0;
    }
  }
}

void Generator::AddOnce(const Argument& argument, Frame& frame) {
  if (argument.type == "block") {
    AddAll(argument.arguments, frame);
  } else if (argument.type == "oneof") {
    Argument chosen = choices_->Among(argument.arguments);
    chosen.optional = false;
    AddAll({chosen}, frame);
  } else if (argument.type == "key") {
    words_.push_back(Key(frame));
  } else if (argument.type != "pure-token" && !AddFromState(argument, frame)) {
    AddValue(argument, frame);
  }
}

void Generator::AddValue(const Argument& argument, Frame& frame) {
  const std::string& name = argument.name;
  for (const std::string& list :
       {frame.command.full_name + "." + name, std::string(frame.command.spec->group) + "." + name,
        name, std::string(argument.type)}) {
    const std::vector<std::string>* values = ValuesFor(list);
    if (values == nullptr) continue;
    AddWords(choices_->Among(*values));
    return;
  }
  if (frame.serial > kMaxShortList) {
    words_.push_back("m" + std::to_string(frame.serial));
  } else if (name != "value" && !choices_->OneIn(3)) {
    words_.emplace_back(choices_->OneIn(3) ? "b" : "a");  // names must meet more often than values
  } else {
    words_.push_back(AnyString(*choices_));
  }
}

void Generator::AddWords(std::string_view value) {
  if (value.empty()) words_.emplace_back();
  for (const std::string_view word : SplitAtAny(value, "\t")) {
    if (!word.empty()) words_.emplace_back(word);
  }
}

bool Generator::AddFromState(const Argument& argument, const Frame& frame) {
  const std::string& name = frame.command.full_name;
  const auto number = [](const resp::Value& value) { return std::to_string(value.integer); };
  if (argument.type == "unix-time") {
    const int64_t time_ms = now_ms_ + choices_->Among(std::array{5, 2000, 900000, 0, -5000});
    words_.push_back(
        std::to_string(argument.name.ends_with("-seconds") ? time_ms / 1000 : time_ms));
  } else if (argument.name == "serialized-value") {
    const Words dump = name == "function|restore" ? Words{"function", "dump"}
                                                  : Words{"dump", choices_->Among(keys_)};
    words_.push_back(ask_(dump).text);
  } else if (name == "bf.loadchunk" && argument.name == "cursor") {
    const resp::Value chunk =
        ask_({"bf.scandump", choices_->Among(keys_), choices_->OneIn(2) ? "1" : "0"});
    words_.push_back(chunk.children.empty() ? "1" : number(chunk.children[0]));
    words_.push_back(chunk.children.empty() ? "" : chunk.children[1].text);
  } else if (name == "ifrev" && argument.name == "revision") {
    words_.push_back(choices_->OneIn(3) ? "0" : number(ask_({"revision", words_.back()})));
  } else if (name == "iflock" && argument.name == "token") {
    const resp::Value lock = ask_({"lock", "info", words_.back()});
    words_.push_back(lock.children.empty() ? "0" : number(lock.children[3]));
  } else {
    return name == "bf.loadchunk";
  }
  return true;
}

// A command mostly gets one of two keys of its own type, and a generic one gets a recent key.
std::string Generator::Key(const Frame& frame) {
  const std::string_view group = frame.command.spec->group;
  const bool is_lock = frame.command.spec->Has(commands::Trait::kNamesLock);
  const bool is_generic =
      !is_lock && (group == "generic" || group == "coordination" || group == "server");
  const size_t choice = choices_->Below(64);
  std::string key = std::string(group) + (choice % 4 == 3 ? ":1" : ":0");
  if (choice == 63) {
    key = kChangeStream;
  } else if (!keys_.empty() && (is_generic ? choice % 8 != 7 : choice >= 58)) {
    key = keys_[keys_.size() - 1 - (choice % 2 == 0 ? 0 : choice / 2 % keys_.size())];
  }
  if (group != "scripting" || keys_.empty()) keys_.push_back(key);
  return key;
}

}  // namespace metastore::routes
