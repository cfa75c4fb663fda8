// Random paths and updates against a plain document. JSON_MODEL_STEPS=n makes a longer run.
#include "tests/features/json/model.h"

#include <numeric>
#include <set>

#include "base/memory_budget.h"
#include "engine/core/save_point.h"
#include "tests/features/json/json_fixture.h"
#include "tests/support/seed.h"
#include "types/core/reclaim_backlog.h"

namespace metastore::test {
namespace {

struct Step {
  std::vector<std::string> command;
  std::string reply;
};

class JsonModelTest : public JsonTest {
 protected:
  // Sizes on both sides of the limits for inline values and packed documents.
  ModelRef Value() {
    constexpr uint64_t kSizes[] = {4, 4, 40, 40, 400, 1500, 3000, 6000, 20'000};
    return RandomValue(random_, kSizes[random_.Uniform(std::size(kSizes))]);
  }

  static std::vector<ModelMatch> Outermost(const ModelPath& path) {
    std::set<ModelRef> all, seen;
    for (const ModelMatch& match : path.matches) all.insert(match.node);
    std::vector<ModelMatch> outermost;
    for (const ModelMatch& match : path.matches) {
      const auto matched = [&all](const ModelRef& node) { return all.contains(node); };
      if (std::ranges::none_of(match.ancestors, matched) && seen.insert(match.node).second) {
        outermost.push_back(match);
      }
    }
    return outermost;
  }

  // The results for the matches of one kind, which are changed from the inside out.
  static std::string Each(const ModelPath& path, char kind,
                          const std::function<std::string(ModelNode&)>& change,
                          bool as_json = false) {
    std::vector<size_t> order(path.matches.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::stable_sort(order, std::greater(),
                             [&path](size_t i) { return path.matches[i].ancestors.size(); });
    std::vector<std::string> results(order.size(), as_json ? "null" : "nil");
    for (const size_t i : order) {
      ModelNode& node = *path.matches[i].node;
      if (kind == '*' || node.kind == kind) results[i] = change(node);
    }
    std::string text;
    for (const std::string& result : results) text += (as_json ? ',' : ' ') + result;
    return (as_json ? '[' : '(') + text.erase(0, 1) + (as_json ? ']' : ')');
  }

  static std::string Integer(size_t value) { return ':' + std::to_string(value); }

  static void Merge(ModelNode* target, const ModelNode& patch) {
    if (patch.kind != 'o' || target->kind != 'o') return target->Become(patch);
    for (const ModelRef& member : patch.children) {
      const ModelRef old = target->Member(member->name);
      if (old != nullptr) {
        Merge(old.get(), *member);
      } else {
        target->Add(member->name, *member);
      }
    }
  }

  Step SetOrMerge(const ModelPath& path, const ModelNode& value) {
    const bool merges = random_.OneIn(3);
    const std::string name = merges ? "JSON.MERGE" : "JSON.SET";
    if (path.matches.empty()) return {{"JSON.SET", "k", path.text, value.Text(), "XX"}, "nil"};
    ModelNode& first = *path.matches[0].node;
    const std::string member = RandomName(random_);
    if (path.singular && first.kind == 'o' && first.Member(member) == nullptr) {
      first.Add(member, value);
      return {{name, "k", path.text + '[' + ModelNode::Quoted(member) + ']', value.Text()}, "+OK"};
    }
    for (const ModelMatch& match : Outermost(path)) {
      if (merges) {
        Merge(match.node.get(), value);
      } else {
        match.node->Become(value);
      }
    }
    return {{name, "k", path.text, value.Text()}, "+OK"};
  }

  Step Delete(const ModelPath& path) {
    const std::vector<ModelMatch> matches = Outermost(path);
    for (const ModelMatch& match : matches) {
      if (!match.ancestors.empty()) std::erase(match.ancestors.back()->children, match.node);
    }
    if (path.text == "$" || (!matches.empty() && root_->children.empty())) root_ = nullptr;
    return {{"JSON.DEL", "k", path.text}, Integer(matches.size())};
  }

  Step Clear(const ModelPath& path) {
    size_t cleared = 0;
    for (const ModelMatch& match : Outermost(path)) {
      ModelNode& node = *match.node;
      if (!node.children.empty() || (node.kind == 'i' && std::exchange(node.number, 0) != 0)) {
        ++cleared;
      }
      node.children.clear();
    }
    return {{"JSON.CLEAR", "k", path.text}, Integer(cleared)};
  }

  Step Insert(const ModelPath& path, const ModelNode& value) {
    const int64_t index = static_cast<int64_t>(random_.Uniform(5)) - 2;
    const bool fits = std::ranges::all_of(path.matches, [index](const ModelMatch& match) {
      return match.node->kind != 'a' || std::abs(index) <= match.node->size();
    });
    Step step{{"JSON.ARRINSERT", "k", path.text, std::to_string(index), value.Text(), "0"},
              "-ERR index out of bounds"};
    if (!fits) return step;
    step.reply = Each(path, 'a', [&](ModelNode& array) {
      array.children.insert((index < 0 ? array.children.end() : array.children.begin()) + index,
                            {value.Copy(), std::make_shared<ModelNode>()});
      return Integer(array.children.size());
    });
    return step;
  }

  Step Shorten(const ModelPath& path) {
    const auto first = static_cast<int64_t>(random_.Uniform(random_.OneIn(2) ? 3 : 60));
    if (random_.OneIn(2)) {
      return {{"JSON.ARRPOP", "k", path.text, std::to_string(first)},
              Each(path, 'a', [first](ModelNode& array) -> std::string {
                if (array.children.empty()) return "nil";
                const auto at = array.children.begin() + std::min(first, array.size() - 1);
                const ModelRef popped = *at;
                array.children.erase(at);
                return popped->Text();
              })};
    }
    const int64_t last = first + static_cast<int64_t>(random_.Uniform(random_.OneIn(2) ? 3 : 90));
    return {{"JSON.ARRTRIM", "k", path.text, std::to_string(first), std::to_string(last)},
            Each(path, 'a', [first, last](ModelNode& array) {
              std::vector<ModelRef>& all = array.children;
              all.erase(all.begin() + std::min(last + 1, array.size()), all.end());
              all.erase(all.begin(), all.begin() + std::min(first, array.size()));
              return Integer(all.size());
            })};
  }

  Step ChangeScalars(const ModelPath& path) {
    if (random_.OneIn(4)) {
      return {{"JSON.TOGGLE", "k", path.text}, Each(path, 'b', [](ModelNode& node) {
                return (node.number ^= 1) != 0 ? ":1" : ":0";
              })};
    }
    if (random_.OneIn(3)) {
      const auto add = [](ModelNode& node) { return std::to_string(node.number += 7); };
      return {{"JSON.NUMINCRBY", "k", path.text, "7"}, Each(path, 'i', add, /*as_json=*/true)};
    }
    const bool is_long = path.matches.size() < 10 && random_.OneIn(3);
    const std::string more = std::string(random_.Uniform(is_long ? 3000 : 5), 'z') + '"';
    return {
        {"JSON.STRAPPEND", "k", path.text, ModelNode::Quoted(more)},
        Each(path, 's', [&](ModelNode& node) { return Integer((node.content += more).size()); })};
  }

  Step Write() {
    if (root_ == nullptr) {
      root_ = Value();
      return {{"JSON.SET", "k", "$", root_->Text()}, "+OK"};
    }
    const ModelPath path(random_, root_);
    const ModelRef value = path.matches.size() > 8 ? RandomValue(random_, 10) : Value();
    const uint64_t choice = text_.size() > 60'000 ? 0 : random_.Uniform(16);
    if (choice < 2) return random_.OneIn(4) ? Clear(path) : Delete(path);
    if (choice < 7) return SetOrMerge(path, *value);
    if (choice < 9) return Insert(path, *value);
    if (choice < 12) return Shorten(path);
    if (choice < 15) return ChangeScalars(path);
    return {{"JSON.ARRAPPEND", "k", path.text, value->Text()},
            Each(path, 'a', [&value](ModelNode& array) {
              array.Add("", *value);
              return Integer(array.children.size());
            })};
  }

  void CompareReads() {
    const ModelPath path(random_, root_);
    const auto size = [](ModelNode& node) {
      return Integer(node.children.size() + node.content.size());
    };
    const auto text = [](ModelNode& node) { return node.Text(); };
    SCOPED_TRACE(path.text);
    ASSERT_EQ(Get(path.text), Each(path, '*', text, /*as_json=*/true));
    ASSERT_EQ(Ask({"JSON.ARRLEN", "k", path.text}), Each(path, 'a', size));
    ASSERT_EQ(Ask({"JSON.OBJLEN", "k", path.text}), Each(path, 'o', size));
    ASSERT_EQ(Ask({"JSON.STRLEN", "k", path.text}), Each(path, 's', size));
  }

  // Runs the command so that it is rolled back, by a save point or by running out of memory.
  void RunWithoutEffect(const Step& step) {
    const std::string before = txn_.Dump();
    {
      txn_.NextEntry(now_ms_);
      const engine::SavePoint save_point(&txn_);
      const MemoryBudget budget(random_.OneIn(2) ? UINT64_MAX : random_.Uniform(60'000));
      const Words words(step.command);
      std::string out;
      resp::Writer reply(&out, protocol_);
      commands::WriteContext context(txn_, db_);
      try {
        std::ignore = FindSpec(words)->handler.write(context, words, reply);
      } catch (const unwind::MemoryExceeded&) {
        ++over_budget_;
      }
    }
    ASSERT_TRUE(txn_.Dump() == before);
  }

  void ReclaimAll() {
    types::QueueLength dead;
    while (types::CountUnreclaimed(txn_, &dead) + types::CountDetached(txn_) > 0) {
      txn_.NextEntry(now_ms_);
      types::Reclaim(txn_);
    }
  }

  Random random_{Seed()};
  ModelRef root_;
  std::string text_;
  int over_budget_ = 0;
};

TEST_F(JsonModelTest, RandomPathsAndUpdatesAgreeWithAPlainDocument) {
  const char* const given = std::getenv("JSON_MODEL_STEPS");
  const int steps = given != nullptr ? std::atoi(given) : 2500;
  int spread = 0, repacked = 0;
  for (int i = 0; i < steps; ++i) {
    const bool was_spread = TreeId() != 0;
    const Step step = Write();
    SCOPED_TRACE(std::to_string(i) + ' ' + step.command[0] + ' ' + step.command[2]);
    if (random_.OneIn(5)) {
      ASSERT_NO_FATAL_FAILURE(RunWithoutEffect(step));
    }
    ASSERT_EQ(Ask(step.command), step.reply);
    text_ = root_ == nullptr ? "nil" : root_->Text();
    ASSERT_EQ(Get(), text_);
    ASSERT_EQ(Damage(), "");
    if (root_ != nullptr) {
      ASSERT_NO_FATAL_FAILURE(CompareReads());
    }
    spread += !was_spread && TreeId() != 0;
    repacked += was_spread && TreeId() == 0 && step.command[2] != "$";
    ReclaimAll();
  }
  EXPECT_GT(spread, 10);
  EXPECT_GT(repacked, 3);
  EXPECT_GT(over_budget_, 3);
  Run({"DEL", "k"});
  ReclaimAll();
  // Only the empty queue of detached pages may remain.
  EXPECT_LE(txn_.table(engine::Family::kData).size(), 1u);
}

}  // namespace
}  // namespace metastore::test
