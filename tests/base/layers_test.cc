// The arrows of inclusion point down only (docs/internals/architecture.md): every #include in src/
// is checked against the list of what its folder may see.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <vector>

namespace metastore {
namespace {

// Path below src/ → its text.
using Sources = std::map<std::string, std::string>;

// The Makefile's LAYERS, the topmost first.
const std::vector<std::string>& Layers() {
  static const std::vector<std::string> layers = [] {
    std::vector<std::string> found = {"main"};
    std::ifstream makefile("Makefile");
    for (std::string line; std::getline(makefile, line);) {
      if (!line.starts_with("LAYERS ")) continue;
      std::istringstream words(line.substr(line.find('=') + 1));
      found.insert(found.end(), std::istream_iterator<std::string>(words), {});
    }
    return found;
  }();
  return layers;
}

// Layers().size() if the folder is no layer.
size_t DepthOf(const std::string& folder) {
  return std::find(Layers().begin(), Layers().end(), folder) - Layers().begin();
}

// Lower folders that a top-level folder must not know all the same.
const std::map<std::string, std::set<std::string>> kMustNotInclude = {
    {"raft", {"resp"}},
    {"disk", {"raft", "resp"}},
    {"wal", {"resp"}},
    {"engine", {"wal", "raft", "resp"}},
    {"types", {"wal", "disk", "raft", "resp"}},
    {"rdb", {"wal", "disk", "raft", "resp", "script"}},
    {"script", {"types", "engine", "wal", "disk", "raft"}},
    {"acl", {"wal", "disk", "raft"}},
    {"commands", {"wal", "disk", "raft"}},
};

std::string FolderOf(const std::string& path) { return std::filesystem::path(path).parent_path(); }
std::string TopOf(const std::string& path) { return path.substr(0, path.find('/')); }

// What a line includes, quotes or brackets and all; empty if it is no #include.
std::string IncludedBy(const std::string& line) {
  size_t at = line.find_first_not_of(" \t");
  if (at == std::string::npos || line[at] != '#') return "";
  at = line.find_first_not_of(" \t", at + 1);
  if (at == std::string::npos || line.compare(at, 7, "include") != 0) return "";
  at = line.find_first_of("\"<", at + 7);
  if (at == std::string::npos) return "";
  size_t end = line.find_first_of("\">", at + 1);
  if (end == std::string::npos) return "";
  return line.substr(at, end + 1 - at);
}

bool MayInclude(const std::string& path, const std::string& include) {
  const std::string included = include.substr(1, include.size() - 2);
  if (TopOf(included) == "event2") return TopOf(path) == "net";
  if (TopOf(included) == "rocksdb") return TopOf(path) == "engine";
  const size_t depth = DepthOf(FolderOf(included));
  if (include[0] == '<') return depth == Layers().size();  // ours are quoted
  const auto banned = kMustNotInclude.find(TopOf(path));
  if (banned != kMustNotInclude.end() && banned->second.contains(TopOf(included))) return false;
  return depth < Layers().size() && DepthOf(FolderOf(path)) <= depth;
}

std::vector<std::string> Violations(const Sources& sources) {
  std::vector<std::string> found;
  for (const auto& [path, text] : sources) {
    std::istringstream lines(text);
    std::string line;
    while (std::getline(lines, line)) {
      std::string include = IncludedBy(line);
      if (!include.empty() && !MayInclude(path, include)) found.push_back(path + ": " + include);
    }
  }
  return found;
}

// Make compiles with paths relative to the project's root, where the tests run too.
std::filesystem::path SourceRoot() {
  return std::filesystem::path(__FILE__).parent_path().parent_path().parent_path() / "src";
}

Sources ReadSources() {
  Sources sources;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(SourceRoot())) {
    std::string extension = entry.path().extension();
    if (extension != ".h" && extension != ".cc") continue;
    std::ifstream in(entry.path());
    std::ostringstream text;
    text << in.rdbuf();
    sources[entry.path().lexically_relative(SourceRoot()).string()] = text.str();
  }
  return sources;
}

TEST(LayersTest, IncludesPointDownOnly) {
  Sources sources = ReadSources();
  ASSERT_TRUE(sources.count("base/status.h")) << "run from the project's root";
  EXPECT_EQ(Violations(sources), std::vector<std::string>{});
}

TEST(LayersTest, EveryFolderOfTheSourceHasItsPlaceAndAboutFortyFilesAtMost) {
  std::map<std::string, int> files;
  for (const auto& [path, text] : ReadSources()) ++files[FolderOf(path)];
  for (const auto& [folder, count] : files) {
    EXPECT_LT(DepthOf(folder), Layers().size()) << folder;
    EXPECT_LE(count, 42) << folder;
  }
}

TEST(LayersTest, AnIncludeThatPointsUpIsFound) {
  EXPECT_EQ(Violations({{"base/a.h", "#include \"raft/node.h\"\n"},
                        {"commands/a.cc", "#include \"replica/state/replica.h\"\n"},
                        {"engine/engine.cc", "#include \"raft/types.h\"\n"},
                        {"engine/x.cc", "#include \"wal/log.h\"\n"},
                        {"raft/a.cc", "#include \"resp/writer.h\"\n"},
                        {"resp/a.cc", "int x;\n  #  include   \"engine/core/view.h\"  // why\n"},
                        {"server/node/a.h", "#include \"net/loop.h\"\n"},
                        {"types/a.h", "#include \"resp/writer.h\"\n"},
                        {"types/b.h", "#include <engine/core/view.h>\n"}}),
            (std::vector<std::string>{
                "base/a.h: \"raft/node.h\"",
                "commands/a.cc: \"replica/state/replica.h\"",
                "engine/engine.cc: \"raft/types.h\"",
                "engine/x.cc: \"wal/log.h\"",
                "raft/a.cc: \"resp/writer.h\"",
                "resp/a.cc: \"engine/core/view.h\"",
                "server/node/a.h: \"net/loop.h\"",
                "types/a.h: \"resp/writer.h\"",
                "types/b.h: <engine/core/view.h>",
            }));
}

TEST(LayersTest, AForeignLibraryOutsideItsFolderIsFound) {
  EXPECT_EQ(Violations({{"server/a.cc", "#include <event2/event.h>\n"},
                        {"replica/a.cc", "#include \"rocksdb/db.h\"\n#include <rocksdb/db.h>\n"},
                        {"net/a.cc", "#include <rocksdb/db.h>\n#include <event2/event.h>\n"},
                        {"engine/a.cc", "#include <rocksdb/db.h>\n#include <event2/event.h>\n"}}),
            (std::vector<std::string>{
                "engine/a.cc: <event2/event.h>",
                "net/a.cc: <rocksdb/db.h>",
                "replica/a.cc: \"rocksdb/db.h\"",
                "replica/a.cc: <rocksdb/db.h>",
                "server/a.cc: <event2/event.h>",
            }));
}

TEST(LayersTest, AFileOutsideTheLayersAndAPathThatIsNotFromSrcAreFound) {
  EXPECT_EQ(Violations({{"extra/a.cc", "#include \"base/status.h\"\n"},
                        {"base/a.cc", "#include \"status.h\"\n#include \"../base/status.h\"\n"}}),
            (std::vector<std::string>{
                "base/a.cc: \"status.h\"",
                "base/a.cc: \"../base/status.h\"",
                "extra/a.cc: \"base/status.h\"",
            }));
}

TEST(LayersTest, ProperIncludesAreNoViolation) {
  EXPECT_EQ(Violations({{"wal/log_store.h", "#include \"raft/types.h\"\n"},
                        {"wal/log_store.cc", "#include \"raft/node.h\"\n"},
                        {"net/peer.cc", "#include <event2/event.h>\n#include \"replica/x.pb.h\"\n"},
                        {"base/a.cc", "#include <string>\n#include <sys/stat.h>\n// \"net/x.h\"\n"},
                        {"raft/a.cc", "#include \"base/check.h\"\n"}}),
            std::vector<std::string>{});
}

}  // namespace
}  // namespace metastore
