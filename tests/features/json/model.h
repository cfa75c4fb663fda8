// A plain in-memory JSON document with random values and paths. It shares no code with src/json.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"

namespace metastore::test {

struct ModelNode;
using ModelRef = std::shared_ptr<ModelNode>;

struct ModelNode {
  char kind = 'i';   // 'i' integer, 'b' boolean, 's' string, 'a' array or 'o' object
  std::string name;  // if the parent is an object
  int64_t number = 0;
  std::string content;
  std::vector<ModelRef> children;

  static std::string Quoted(const std::string& bytes) {
    std::string text = "\"";
    size_t at = 0;
    for (size_t quote = 0; (quote = bytes.find('"', at)) != bytes.npos; at = quote + 1) {
      text.append(bytes, at, quote - at).append("\\\"");
    }
    return text.append(bytes, at) + '"';
  }

  std::string Text() const {
    if (kind == 'i') return std::to_string(number);
    if (kind == 'b') return number != 0 ? "true" : "false";
    if (kind == 's') return Quoted(content);
    std::string text = kind == 'a' ? "[" : "{";
    for (const ModelRef& child : children) {
      if (text.size() > 1) text += ',';
      if (kind == 'o') text += Quoted(child->name) + ':';
      text += child->Text();
    }
    return text + (kind == 'a' ? ']' : '}');
  }

  ModelRef Copy() const {
    auto copy = std::make_shared<ModelNode>(*this);
    for (ModelRef& child : copy->children) child = child->Copy();
    return copy;
  }

  // Takes another node's value, and keeps its own name.
  void Become(const ModelNode& other) {
    std::string own = std::move(name);
    *this = *other.Copy();
    name = std::move(own);
  }

  ModelRef Member(const std::string& wanted) const {
    for (const ModelRef& child : children) {
      if (kind == 'o' && child->name == wanted) return child;
    }
    return nullptr;
  }

  void Add(const std::string& member, const ModelNode& value) {
    children.push_back(value.Copy());
    children.back()->name = member;
  }

  int64_t size() const { return std::ssize(children); }
};

inline std::string RandomName(Random& random) {
  if (random.OneIn(200)) return std::string(700 + random.Uniform(3) * 900, 'n');
  return random.OneIn(20) ? std::string(random.Uniform(2), '"')
                          : 'm' + std::to_string(random.Uniform(random.OneIn(2) ? 4 : 300));
}

// Its text has very roughly `bytes`.
inline ModelRef RandomValue(Random& random, uint64_t bytes, int levels = 5) {
  auto node = std::make_shared<ModelNode>();
  node->kind = bytes < 8 || levels == 0 ? "iibs"[random.Uniform(4)] : "saaoo"[random.Uniform(5)];
  node->number = static_cast<int64_t>(random.Uniform(node->kind == 'b' ? 2 : 10));
  if (node->kind == 's') {
    node->content.assign(bytes, static_cast<char>('a' + random.Uniform(26)));
    if (bytes > 0) node->content[random.Uniform(bytes)] = '"';
  }
  if (node->kind != 'a' && node->kind != 'o') return node;
  const uint64_t count =
      random.Uniform(random.OneIn(3) ? std::min<uint64_t>(bytes / 8, 150) + 1 : 5);
  for (uint64_t i = 0; i < count; ++i) {
    const std::string name = node->kind == 'o' ? RandomName(random) : "";
    if (node->Member(name) != nullptr) continue;
    node->children.push_back(
        RandomValue(random, random.Uniform(2 * bytes / count + 1), levels - 1));
    node->children.back()->name = name;
  }
  return node;
}

struct ModelMatch {
  ModelRef node;
  std::vector<ModelRef> ancestors;
};

// A random path, which is evaluated while it is made.
class ModelPath {
 public:
  ModelPath(Random& random, const ModelRef& root) : matches{{root, {}}} {
    for (uint64_t steps = random.OneIn(10) ? 0 : 1 + random.Uniform(3); steps > 0; --steps) {
      if (matches.empty() || (matches[0].node->children.empty() && !random.OneIn(8))) break;
      const ModelNode& guide = *matches[0].node;
      const bool descends = random.OneIn(12);
      text += descends ? "..[" : "[";
      singular &= !descends;
      const Selects selects = AddSelector(random, guide);
      text += ']';
      std::vector<ModelMatch> next;
      for (const ModelMatch& match : matches) Apply(selects, descends, match, &next);
      matches = std::move(next);
    }
  }

  std::string text = "$";
  std::vector<ModelMatch> matches;
  bool singular = true;

 private:
  using Selects = std::function<std::vector<ModelRef>(const ModelNode&)>;

  static void Apply(const Selects& selects, bool descends, const ModelMatch& match,
                    std::vector<ModelMatch>* out) {
    std::vector<ModelRef> ancestors = match.ancestors;
    ancestors.push_back(match.node);
    for (const ModelRef& child : selects(*match.node)) out->push_back({child, ancestors});
    if (!descends) return;
    for (const ModelRef& child : match.node->children)
      Apply(selects, true, {child, ancestors}, out);
  }

  static Selects Where(const std::function<bool(const ModelNode&, int64_t)>& test) {
    return [test](const ModelNode& parent) {
      std::vector<ModelRef> selected;
      for (int64_t i = 0; i < parent.size(); ++i) {
        if (test(parent, i)) selected.push_back(parent.children[static_cast<size_t>(i)]);
      }
      return selected;
    };
  }

  Selects AddSingle(Random& random, const ModelNode& guide) {
    const uint64_t size = guide.children.size();
    if (guide.kind == 'a') {
      const int64_t index = static_cast<int64_t>(random.Uniform(2 * size + 1)) - guide.size();
      text += std::to_string(index);
      return Where([index](const ModelNode& parent, int64_t i) {
        return parent.kind == 'a' &&
               i == (index < 0 ? std::max<int64_t>(index + parent.size(), 0) : index);
      });
    }
    const std::string name = size == 0 ? "m0" : guide.children[random.Uniform(size)]->name;
    text += ModelNode::Quoted(name);
    return Where([name](const ModelNode& parent, int64_t i) {
      return parent.kind == 'o' && parent.children[static_cast<size_t>(i)]->name == name;
    });
  }

  Selects AddSelector(Random& random, const ModelNode& guide) {
    const uint64_t choice = random.Uniform(12);
    if (choice > 3) return AddSingle(random, guide);
    singular = false;
    const auto number = static_cast<int64_t>(random.Uniform(10));
    if (choice == 0) {
      text += '*';
      return Where([](const ModelNode&, int64_t) { return true; });
    }
    if (choice == 1) {
      text += std::to_string(number) + ":-1:3";
      return Where([number](const ModelNode& parent, int64_t i) {
        return parent.kind == 'a' && i >= number && i < parent.size() - 1 && (i - number) % 3 == 0;
      });
    }
    if (choice == 2) {
      text += "?(@.m1 || @ < " + std::to_string(number) + ')';
      return Where([number](const ModelNode& parent, int64_t i) {
        const ModelNode& child = *parent.children[static_cast<size_t>(i)];
        return child.Member("m1") != nullptr || (child.kind == 'i' && child.number < number);
      });
    }
    const Selects first = AddSingle(random, guide);
    text += ',';
    return [first, second = AddSingle(random, guide)](const ModelNode& parent) {
      std::vector<ModelRef> selected = first(parent);
      for (const ModelRef& more : second(parent)) selected.push_back(more);
      return selected;
    };
  }
};

}  // namespace metastore::test
