#include "tests/features/search/oracle.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <cstring>
#include <numbers>
#include <numeric>

#include "base/check.h"
#include "base/parse.h"

namespace metastore::search::oracle {
namespace {

// In the vocabulary, '~' stands for a letter of two bytes, so that each letter is one char.
struct Word {
  std::string text;
  std::string stem = text;
};

// The first ones are used most often.
const std::vector<Word>& Vocabulary() {
  static const std::vector<Word> words = [] {
    std::vector<Word> list = {{"wide"},
                              {"world"},
                              {"run"},
                              {"running", "run"},
                              {"runs", "run"},
                              {"cat"},
                              {"runner"},
                              {"catalog"},
                              {"widely", "wide"},
                              {"cats", "cat"},
                              {"word"},
                              {"sword"},
                              {"~t~"},
                              {"worlds", "world"},
                              {"words", "word"},
                              {"a_b"},
                              {"42"},
                              {"et~"},
                              {"x"}};
    for (int i = 0; i < 30; ++i) list.push_back({fmt::format("k{}", i)});
    return list;
  }();
  return words;
}

size_t RandomWord(Random& random) {
  return random.Uniform(random.OneIn(3) ? 3 : random.OneIn(3) ? Vocabulary().size() : 19);
}

std::string Spelled(std::string_view word, bool in_capitals = false) {
  std::string text;
  for (const char c : word) {
    if (c == '~') {
      text += in_capitals ? "\xc3\x89" : "\xc3\xa9";
    } else {
      text += in_capitals && c >= 'a' ? static_cast<char>(c - 'a' + 'A') : c;
    }
  }
  return text;
}

size_t Edits(std::string_view a, std::string_view b) {
  std::vector<size_t> above(b.size() + 1), row(b.size() + 1);
  std::iota(above.begin(), above.end(), 0);
  for (const char letter : a) {
    row[0] = above[0] + 1;
    for (size_t j = 0; j < b.size(); ++j) {
      row[j + 1] = std::min({above[j + 1] + 1, row[j] + 1, above[j] + (letter == b[j] ? 0 : 1)});
    }
    row.swap(above);
  }
  return above.back();
}

// A prefix, suffix or infix of a word or tag.
struct Part {
  Part(Random& random, const std::string& whole) : form(random.Uniform(3)) {
    const size_t size = 1 + random.Uniform(whole.size()), spare = whole.size() - size;
    text = whole.substr(form == 0 ? 0 : form == 1 ? spare : random.Uniform(spare + 1), size);
  }
  std::string Written() const {
    return (form > 0 ? "*" : "") + Spelled(text) + (form != 1 ? "*" : "");
  }
  bool IsIn(const std::string& whole) const {
    return form == 0   ? whole.starts_with(text)
           : form == 1 ? whole.ends_with(text)
                       : whole.find(text) != std::string::npos;
  }

  uint64_t form;
  std::string text;
};

Term WordsThat(const std::function<bool(const Word&, bool has_stems)>& accepts) {
  std::vector<std::array<bool, 2>> accepted;
  for (const Word& word : Vocabulary()) {
    accepted.push_back({accepts(word, false), accepts(word, true)});
  }
  return {[accepted](const Document& document, size_t field) {
    int count = 0;
    for (const std::vector<size_t>& value : document.words[field]) {
      for (const size_t word : value) count += accepted[word][field == 2 ? 0 : 1] ? 1 : 0;
    }
    return count;
  }};
}

Term Phrase(const std::vector<size_t>& phrase) {
  const auto count_in = [phrase](const Document& document, size_t field) {
    int count = 0;
    for (const std::vector<size_t>& value : document.words[field]) {
      for (size_t at = 0; at + phrase.size() <= value.size(); ++at) {
        count += std::equal(phrase.begin(), phrase.end(), &value[at]) ? 1 : 0;
      }
    }
    return count;
  };
  return {count_in, static_cast<double>(phrase.size())};
}

double Kilometres(const Point& a, const Point& b) {
  const auto radians = [](int degrees) { return degrees * std::numbers::pi / 180; };
  const double u = std::sin(radians(a[1] - b[1]) / 2), v = std::sin(radians(a[0] - b[0]) / 2);
  const double square = u * u + std::cos(radians(a[1])) * std::cos(radians(b[1])) * v * v;
  return 2 * 6372.797560856 * std::asin(std::sqrt(square));
}

template <class Element>
std::string BytesOf(int number) {
  const auto element = static_cast<Element>(number);
  return {reinterpret_cast<const char*>(&element), sizeof(element)};
}

std::string ElementOf(const std::string& type, int number) {
  if (type == "INT8") return BytesOf<int8_t>(number);
  if (type == "FLOAT64") return BytesOf<double>(number);
  return BytesOf<float>(number).substr(type == "BFLOAT16" ? 2 : 0);
}

constexpr int kLargestElement = 4;

}  // namespace

void Document::AddText(size_t field, const std::string& value) {
  std::string text;
  for (const char c : value) {
    if (c != '\xc3') text += static_cast<uint8_t>(c) >= 0x80 ? '~' : ToLowerAscii(c);
  }
  if (!first_texts[field]) first_texts[field] = text;
  std::vector<size_t>& numbers = words[field].emplace_back();
  for (const std::string& word : SplitAtAny(text, " ,.-")) {
    if (word == "the") continue;
    numbers.push_back(std::ranges::find(Vocabulary(), word, &Word::text) - Vocabulary().begin());
    CHECK_LT(numbers.back(), Vocabulary().size());
  }
}

std::string Space::Encode(const Vector& vector) const {
  std::string bytes;
  for (const int number : vector) bytes += ElementOf(type, number);
  return bytes;
}

Vector Space::Decode(const std::string& bytes) const {
  Vector vector = {};
  const size_t size = bytes.size() / vector.size();
  for (size_t i = 0; i < vector.size(); ++i) {
    for (vector[i] = -kLargestElement;
         ElementOf(type, vector[i]) != bytes.substr(i * size, size);) {
      CHECK(++vector[i] <= kLargestElement);
    }
  }
  return vector;
}

double Space::Distance(const Vector& a, const Vector& b) const {
  const auto dot = [](const Vector& x, const Vector& y) -> double {
    return x[0] * y[0] + x[1] * y[1] + x[2] * y[2];
  };
  if (metric == "L2") return dot(a, a) + dot(b, b) - 2 * dot(a, b);
  if (metric == "IP") return 1 - dot(a, b);
  const double lengths = std::sqrt(dot(a, a) * dot(b, b));
  const double distance = lengths == 0 ? 1 : 1 - dot(a, b) / lengths;
  return type == "FLOAT64" ? distance : static_cast<float>(distance);
}

std::map<std::string, double> Scores(const std::vector<Term>& terms, const Documents& documents) {
  const auto weighted = [](const Term& term, const Document& document) -> double {
    return 2 * term.count(document, 0) + term.count(document, 1) + term.count(document, 2);
  };
  const Term any_word = WordsThat([](const Word&, bool) { return true; });
  const auto all = static_cast<double>(documents.size());
  double average = 0;
  for (const auto& [key, document] : documents) average += weighted(any_word, document) / all;
  std::map<std::string, double> scores;
  for (const Term& term : terms) {
    double with = 0;
    for (const auto& [key, document] : documents) with += weighted(term, document) > 0 ? 1 : 0;
    const double rarity = std::log(1 + (all - with + 0.5) / (with + 0.5));
    for (const auto& [key, document] : documents) {
      const double f = weighted(term, document);
      if (f == 0) continue;
      const double length = weighted(any_word, document);
      scores[key] += term.weight * rarity * 2.2 * f / (f + 1.2 * (0.25 + 0.75 * length / average));
    }
  }
  return scores;
}

std::string RandomText(Random& random) {
  constexpr const char* kGaps[] = {" ", " ", ", ", "-", ". The "};
  std::string text;
  for (uint64_t left = 1 + random.Uniform(5); left > 0; --left) {
    const size_t word = RandomWord(random);
    text += Spelled(Vocabulary()[word].text, random.OneIn(5));
    if (left > 1) text += kGaps[random.Uniform(std::size(kGaps))];
  }
  return text;
}

std::string RandomTag(Random& random) {
  constexpr const char* kTags[] = {"red", "reed", "bored", "blue", "re"};
  return kTags[random.Uniform(std::size(kTags))];
}

// Some are on each side of the meridian and the equator, where geohashes differ most.
Point RandomPoint(Random& random) {
  return {static_cast<int>(random.Uniform(7)) - 3, static_cast<int>(random.Uniform(7)) - 2};
}

// There are few, so many distances are equal.
Vector RandomVector(Random& random) {
  Vector vector = {};
  for (int& number : vector) {
    number = static_cast<int>(random.Uniform(2 * kLargestElement + 1)) - kLargestElement;
  }
  return random.OneIn(40) ? Vector() : vector;
}

QueryMaker::QueryMaker(Random* random, const Space& space, bool is_altered)
    : random_(*random),
      space_(space),
      is_altered_(is_altered),
      is_verbatim_(random->OneIn(6)),
      prefers_dialect_1_(random->OneIn(3)) {}

std::string QueryMaker::AddParameter(std::string value) {
  const std::string name = fmt::format("p{}", parameters_.size());
  parameters_.insert(parameters_.end(), {name, std::move(value)});
  return "$" + name;
}

Command QueryMaker::Options() const {
  Command options = {"DIALECT", prefers_dialect_1_ && parameters_.empty() ? "1" : "2", "PARAMS",
                     std::to_string(parameters_.size())};
  options.insert(options.end(), parameters_.begin(), parameters_.end());
  if (is_verbatim_) options.emplace_back("VERBATIM");
  return options;
}

Query QueryMaker::Make() {
  const bool has_only_terms = random_.OneIn(3);
  return Combine(static_cast<int>(random_.Uniform(4)), [&]() -> Query {
    const uint64_t kind = random_.Uniform(12);
    if (kind == 0) return {"(*)", [](const Document&) { return true; }};
    if (has_only_terms || kind < 4) return OnTerms();
    return kind < 6 ? OnVector() : kind < 8 ? InFields() : OnText(7);
  });
}

// Every part is in parentheses, so the dialects agree.
Query QueryMaker::Combine(int depth, const std::function<Query()>& leaf) {
  if (depth == 0 || random_.OneIn(5)) return leaf();
  Query a = Combine(depth - 1, leaf);
  const uint64_t kind = random_.Uniform(12);
  if (kind < 2) {
    return {"(-" + a.text + ")", [holds = a.holds](const Document& d) { return !holds(d); }};
  }
  if (kind == 2) return {"(~" + a.text + ")", [](const Document&) { return true; }, a.terms};
  if (kind == 3) return {"(" + a.text + " AND the)", a.holds, a.terms};
  if (kind == 4) {
    for (Term& term : a.terms) term.weight *= 2.5;
    return {"(" + a.text + "=>{$weight: 2.5})", a.holds, a.terms};
  }
  const Query b = Combine(depth - 1, leaf);
  a.terms.insert(a.terms.end(), b.terms.begin(), b.terms.end());
  const bool needs_both = kind < 9;
  return {"(" + a.text + (needs_both ? " " : "|") + b.text + ")",
          [needs_both, x = a.holds, y = b.holds](const Document& d) {
            return needs_both ? x(d) && y(d) : x(d) || y(d);
          },
          a.terms};
}

Query QueryMaker::OnText(unsigned fields) {
  const Word& own = Vocabulary()[RandomWord(random_)];
  const uint64_t kind = random_.Uniform(5);
  std::string text;
  Term term;
  if (kind == 0) {
    std::vector<size_t> phrase(1 + random_.Uniform(3));
    for (size_t& word : phrase) {
      word = random_.OneIn(4) ? RandomWord(random_) : random_.Uniform(3);
      text += Spelled(Vocabulary()[word].text) + (random_.OneIn(4) ? " the " : " ");
    }
    text = '"' + text + '"';
    term = Phrase(phrase);
  } else if (kind == 1) {
    const Part part(random_, own.text);
    text = part.Written();
    if (part.text.size() < 2) return {"(" + text + ")", [](const Document&) { return false; }};
    term = WordsThat([&](const Word& word, bool) { return part.IsIn(word.text); });
  } else if (kind == 2) {
    const std::string marks(1 + random_.Uniform(3), '%');
    std::string typed = own.text;
    typed[random_.Uniform(typed.size())] = 'w';
    text = marks + Spelled(typed) + marks;
    term =
        WordsThat([&](const Word& word, bool) { return Edits(typed, word.text) <= marks.size(); });
  } else {
    text = Spelled(own.text, random_.OneIn(4));
    if (random_.OneIn(8)) text = AddParameter(text);
    term = WordsThat([&](const Word& word, bool has_stems) {
      return word.text == own.text || (has_stems && !is_verbatim_ && word.stem == own.stem);
    });
  }
  const auto holds = [fields, count = term.count](const Document& document) {
    for (size_t field = 0; field < kTextFields.size(); ++field) {
      if ((fields >> field & 1) != 0 && count(document, field) > 0) return true;
    }
    return false;
  };
  return {"(" + text + ")", holds, {term}};
}

Query QueryMaker::InFields() {
  const auto fields = static_cast<unsigned>(1 + random_.Uniform(is_altered_ ? 7 : 3));
  Lines names;
  for (size_t field = 0; field < kTextFields.size(); ++field) {
    if ((fields >> field & 1) != 0) names.emplace_back(kTextFields[field]);
  }
  Query query = Combine(1, [&] { return OnText(fields); });
  query.text = fmt::format("(@{}:{})", fmt::join(names, "|"), query.text);
  return query;
}

Query QueryMaker::OnTerms() {
  const uint64_t kind = random_.Uniform(is_altered_ ? 7 : 6);
  if (kind == 6) {
    const Point centre = RandomPoint(random_);
    const auto radius = static_cast<double>(50 + 70 * random_.Uniform(8));
    return {fmt::format("(@g:[{} {} {} km])", centre[0], centre[1], radius),
            [=](const Document& document) {
              return std::ranges::any_of(document.g, [&](const Point& point) {
                return Kilometres(point, centre) <= radius;
              });
            }};
  }
  if (kind >= 4) {
    const int low = static_cast<int>(random_.Uniform(8));
    const int high = low + static_cast<int>(random_.Uniform(20));
    return {fmt::format("(@n:[{} {}])", low, high),
            [=](const Document& d) { return d.n && *d.n >= low && *d.n <= high; }};
  }
  const std::string a = RandomTag(random_), b = RandomTag(random_);
  const Part part(random_, b);
  const bool has_part = random_.OneIn(2), is_multiple = kind < 2;
  const auto accepts = [=](const std::string& tag) {
    if (!has_part) return tag == a || tag == b;
    return tag == a || ((part.form == 0 || part.text.size() >= 2) && part.IsIn(tag));
  };
  return {
      fmt::format("(@{}:{{{}|{}}})", is_multiple ? "ts" : "t", a, has_part ? part.Written() : b),
      [=](const Document& d) {
        return is_multiple ? std::ranges::any_of(d.ts, accepts) : d.t && accepts(*d.t);
      }};
}

// Other vectors are often at exactly the radius.
Query QueryMaker::OnVector() {
  const Vector centre = RandomVector(random_);
  const double radius = std::max(space_.Distance(centre, RandomVector(random_)), 0.0);
  return {fmt::format("(@v:[VECTOR_RANGE {} {}])", radius, AddParameter(space_.Encode(centre))),
          [=, space = space_](const Document& d) {
            return d.v && space.Distance(centre, *d.v) <= radius;
          }};
}

}  // namespace metastore::search::oracle
