// The expected answers of content_model_test.cc: random queries, each with a function that decides
// it for one document. It follows docs/using/search.md and shares no code with the indexes.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/features/search/node.h"

namespace metastore::search::oracle {

// The TEXT fields. "title" has the weight 2, and "raw" is NOSTEM.
inline constexpr std::array<const char*, 3> kTextFields = {"title", "body", "raw"};

using Point = std::array<int, 2>;  // longitude and latitude
using Vector = std::array<int, 3>;

// The fields of a key that the index has. A string is in lower case.
struct Document {
  // Splits the value into words.
  void AddText(size_t field, const std::string& value);

  // By field and value, the numbers of the words that are no stop words.
  std::array<std::vector<std::vector<size_t>>, 3> words;
  std::array<std::optional<std::string>, 3> first_texts;
  std::optional<std::string> t;
  Lines ts;
  std::optional<int> n;
  std::vector<Point> g;
  std::optional<Vector> v;
};
using Documents = std::map<std::string, Document>;

// The options of the VECTOR field.
struct Space {
  std::string Encode(const Vector& vector) const;
  Vector Decode(const std::string& bytes) const;
  double Distance(const Vector& a, const Vector& b) const;

  std::string type;
  std::string metric;
};

// A word, phrase or pattern that adds to the score.
struct Term {
  std::function<int(const Document&, size_t field)> count;
  double weight = 1;
};

struct Query {
  std::string text;
  std::function<bool(const Document&)> holds;
  std::vector<Term> terms = {};
};

// The BM25 score of each document.
std::map<std::string, double> Scores(const std::vector<Term>& terms, const Documents& documents);

std::string RandomText(Random& random);
std::string RandomTag(Random& random);
Point RandomPoint(Random& random);
Vector RandomVector(Random& random);

// Makes one query.
class QueryMaker {
 public:
  // FT.ALTER adds "raw" and "g".
  QueryMaker(Random* random, const Space& space, bool is_altered);

  Query Make();
  // Returns its name in the query.
  std::string AddParameter(std::string value);
  // What the query needs besides its text.
  Command Options() const;

 private:
  Query Combine(int depth, const std::function<Query()>& leaf);
  Query OnText(unsigned fields);
  Query InFields();
  Query OnTerms();
  Query OnVector();

  Random& random_;
  const Space& space_;
  const bool is_altered_;
  const bool is_verbatim_;
  const bool prefers_dialect_1_;
  Command parameters_;
};

}  // namespace metastore::search::oracle
