// The arrows of inclusion point down only (docs/internals/architecture.md): every #include in src/
// is checked against the list of what its folder may see.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <regex>
#include <set>
#include <sstream>
#include <string>
#include <vector>

namespace metastore {
namespace {

// Path below src/ → its text.
using Sources = std::map<std::string, std::string>;

// The top-level folders of src/, lowest tier first. A subfolder belongs to its parent.
const std::vector<std::set<std::string>> kTiers = {
    {"base", "resp"},
    {"raft", "disk", "wal", "engine", "script", "client"},
    {"types", "rdb", "acl", "commands"},
    {"machine"},
    {"replica"},
    {"config", "server", "net"},
    {"cli", "features"},
};

// What a folder may include of its own tier.
const std::map<std::string, std::set<std::string>> kMayIncludeInTier = {
    {"resp", {"base"}},     {"wal", {"raft", "disk"}},     {"engine", {"disk"}},
    {"rdb", {"types"}},     {"acl", {"commands"}},         {"commands", {"types", "rdb", "acl"}},
    {"server", {"config"}}, {"net", {"server", "config"}},
};

// kTiers.size() if the folder is in no tier.
size_t TierOf(const std::string& top) {
  return std::ranges::find_if(kTiers, [&](const auto& tier) { return tier.contains(top); }) -
         kTiers.begin();
}

// Lower folders that a top-level folder must not know all the same.
const std::map<std::string, std::set<std::string>> kMustNotInclude = {
    {"raft", {"resp"}},
    {"disk", {"resp"}},
    {"wal", {"resp"}},
    {"engine", {"resp"}},
    {"types", {"wal", "disk", "raft", "resp", "script"}},
    {"rdb", {"wal", "disk", "raft", "resp", "script"}},
    {"acl", {"wal", "disk", "raft"}},
    {"commands", {"wal", "disk", "raft"}},
    {"machine", {"wal"}},
};

std::string FolderOf(const std::string& path) { return std::filesystem::path(path).parent_path(); }
std::string TopOf(const std::string& path) { return path.substr(0, path.find('/')); }

// The lines of features/all.cc.
struct FeatureList {
  std::map<std::string, std::set<std::string>> needs;
};

FeatureList ParseFeatures(const std::string& text) {
  FeatureList list;
  const std::regex line(R"(\n  FEATURE\((\w+)([^)]*)\))"), word(R"(\w+)");
  for (std::sregex_iterator it(text.begin(), text.end(), line), end; it != end; ++it) {
    const std::string needs = (*it)[2];
    list.needs[(*it)[1]] = {std::sregex_token_iterator(needs.begin(), needs.end(), word), {}};
  }
  return list;
}

// Empty for a file of the centre.
std::string FeatureOf(const std::string& path) {
  return TopOf(path) == "features" ? TopOf(path.substr(path.find('/') + 1)) : "";
}

// The folder of the centre whose rules apply to the file. A feature's subfolder decides that.
std::string StandsFor(const std::string& path) {
  const std::string feature = FeatureOf(path);
  if (feature.empty()) return TopOf(path);
  const std::string folder = "features/" + feature;
  if (path == folder || path == folder + "/feature.cc" || path.starts_with(folder + "/cli/")) {
    return "cli";
  }
  return path.starts_with(folder + "/node/") ? "net" : "machine";
}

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

bool MayInclude(const FeatureList& features, const std::string& path, const std::string& include) {
  const std::string included = include.substr(1, include.size() - 2);
  if (TopOf(included) == "event2") return TopOf(path) == "net";
  if (TopOf(included) == "rocksdb") return TopOf(path) == "engine";
  const std::string from = StandsFor(path), to = StandsFor(included);
  const bool is_ours = TierOf(to) < kTiers.size() && included != to;
  if (include[0] == '<') return !is_ours;  // ours are quoted
  if (!is_ours || TierOf(from) == kTiers.size()) return false;
  if (const std::string user = FeatureOf(path), used = FeatureOf(included); !used.empty()) {
    const bool is_needed = features.needs.contains(user) && features.needs.at(user).contains(used);
    if (user != used && !is_needed) return false;
    if (TierOf(to) == TierOf(from)) return true;
  }
  const auto lists = [&](const auto& table) {
    return table.contains(from) && table.at(from).contains(to);
  };
  if (TierOf(to) == TierOf(from)) return to == from || lists(kMayIncludeInTier);
  return TierOf(to) < TierOf(from) && !lists(kMustNotInclude);
}

std::vector<std::string> Violations(const Sources& sources) {
  const auto list = sources.find("features/all.cc");
  const FeatureList features = ParseFeatures(list != sources.end() ? list->second : "");
  std::vector<std::string> found;
  for (const auto& [path, text] : sources) {
    std::istringstream lines(text);
    std::string line;
    while (std::getline(lines, line)) {
      std::string include = IncludedBy(line);
      if (!include.empty() && !MayInclude(features, path, include))
        found.push_back(path + ": " + include);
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

TEST(LayersTest, ANewStateMachineVersionRebuildsOnlyTheFilesThatAskForIt) {
  for (const auto& [path, text] : ReadSources()) {
    if (!path.ends_with(".h")) continue;
    EXPECT_EQ(text.find("#include \"engine/core/machine_version.h\""), std::string::npos) << path;
  }
}

TEST(LayersTest, OnlyAFeatureThatDeclaresItMayIncludeAnother) {
  const std::string of_a = "#include \"features/a/a.h\"";
  const Sources sources = {{"features/all.cc", "\n  FEATURE(a)\n  FEATURE(b, a)\n  FEATURE(c)"},
                           {"features/b/node/b.cc", of_a},
                           {"features/b/state/b.cc", "#include \"features/b/node/b.h\""},
                           {"features/c/c.cc", of_a},
                           {"server/centre.cc", of_a}};
  EXPECT_EQ(Violations(sources),
            (std::vector<std::string>{"features/b/state/b.cc: \"features/b/node/b.h\"",
                                      "features/c/c.cc: \"features/a/a.h\"",
                                      "server/centre.cc: \"features/a/a.h\""}));
}

TEST(LayersTest, EveryFolderOfTheSourceHasItsPlace) {
  for (const auto& [path, text] : ReadSources()) {
    EXPECT_LT(TierOf(TopOf(FolderOf(path))), kTiers.size()) << path;
  }
}

// The namespaces that files of a feature define something in, other than the feature's own. A block
// of forward declarations does not count.
std::vector<std::string> ForeignNamespaces(const Sources& sources) {
  const std::regex opening(R"(namespace ([\w:]+) \{.*)");
  const std::regex declaration(R"((class|struct|enum class) [\w :]+;|[^={]+\);)");
  std::vector<std::string> found;
  for (const auto& [path, text] : sources) {
    if (FeatureOf(path).empty() || path == "features/all.cc") continue;
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) {
      std::smatch match;
      if (!line.starts_with("namespace ") || !std::regex_match(line, match, opening)) continue;
      const std::string name = match[1];
      if (name == "metastore::" + FeatureOf(path)) continue;
      while (std::getline(lines, line) && std::regex_match(line, declaration)) continue;
      if (!line.starts_with('}')) found.emplace_back(path).append(": ").append(name);
    }
  }
  return found;
}

TEST(LayersTest, AFeaturesNamespaceIsTheNameOfItsFolder) {
  Sources sources = ReadSources();
  std::ifstream exempt(SourceRoot().parent_path() / "tools/lint_exempt.txt");
  for (std::string path; std::getline(exempt, path);) {
    if (path.starts_with("src/")) sources.erase(path.substr(path.find('/') + 1));
  }
  EXPECT_EQ(ForeignNamespaces(sources), std::vector<std::string>{});
}

TEST(LayersTest, AForeignOrNestedNamespaceInAFeatureIsFound) {
  EXPECT_EQ(
      ForeignNamespaces(
          {{"features/a/ahead.h", "namespace metastore::net {\nclass IoLoop;\n}"},
           {"features/a/foreign.h", "namespace metastore::net {\nclass A {};\n}"},
           {"features/a/nested.h", "namespace metastore::a {\nnamespace b {\nint c;\n}\n}"},
           {"features/a/own.cc", "namespace metastore::a {\nnamespace {\nint c;\n}\n}"}}),
      (std::vector<std::string>{"features/a/foreign.h: metastore::net", "features/a/nested.h: b"}));
}

// The lines that compare a command's name or documentation, or keep its name in a variable.
std::vector<std::string> NameComparisons(const Sources& sources) {
  const std::regex pattern(
      R"re((full_name|complexity|(spec|command|container)\)?(\.|->)(name|group|summary)))re"
      R"re(( [=!]= |\.(starts|ends)_with\())re"
      R"re(|[=!]= [\w.>-]*(full_name|spec(\.|->)name)\b)re"
      R"re(|\bname = [\w.>-]*(full_name|spec(\.|->)name);)re");
  std::vector<std::string> found;
  for (const auto& [path, text] : sources) {
    if (path == "commands/core/command_table.cc") continue;  // looks commands up by name
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) {
      const auto has = [&](const char* word) { return line.find(word) != std::string::npos; };
      // The expression is too slow for every line.
      const bool may_match = has("full_name") || has("complexity") || has(".name") ||
                             has(">name") || has("group ") || has("summary ");
      if (may_match && std::regex_search(line, pattern)) {
        found.emplace_back(path).append(": ").append(line);
      }
    }
  }
  return found;
}

TEST(LayersTest, BehaviourFollowsTraitsAndNotCommandNames) {
  EXPECT_EQ(NameComparisons(ReadSources()), std::vector<std::string>{})
      << "declare a trait in commands/core/command_traits.h";
}

std::vector<std::string> FilesWith(std::string_view text) {
  std::vector<std::string> paths;
  for (const auto& [path, source] : ReadSources()) {
    if (source.find(text) != std::string::npos) paths.push_back(path);
  }
  return paths;
}

TEST(LayersTest, OnlyTheTableOfQuirksRecognizesALibraryByItsName) {
  EXPECT_EQ(FilesWith("lib_name."), std::vector<std::string>{"server/session/quirks.h"});
}

// The lines that spell the code of a refusal, or search a text for the words of one.
std::vector<std::string> RefusalTexts(const Sources& sources) {
  const std::string codes = "-?(CLUSTERDOWN|UNKNOWNOUTCOME|TRYAGAIN|LOADING|OOM|MISCONF|READONLY";
  const std::regex spelled('"' + codes + "|NOINDEX|NOPERM|NOSCRIPT|CROSSSLOT|ONCE[A-Z]+) ");
  const std::regex searched(R"re((_with\(|find\(|[=!]= )"()re" + codes +
                            R"re(|NOPERM|NOSCRIPT|ONCE\w+)|[^"]*(retry|quorum|applied|again)))re");
  std::vector<std::string> found;
  for (const auto& [path, text] : sources) {
    std::istringstream lines(text);
    for (std::string line; path != "resp/refusal.cc" && std::getline(lines, line);) {
      if (line.find('"') == std::string::npos || line.starts_with('#')) continue;
      if (std::regex_search(line, spelled) || std::regex_search(line, searched)) {
        found.emplace_back(path).append(": ").append(line);
      }
    }
  }
  return found;
}

TEST(LayersTest, OnlyTheTableOfRefusalsSpellsOrMatchesTheirCodes) {
  EXPECT_EQ(RefusalTexts(ReadSources()), std::vector<std::string>{}) << "use resp/refusal.h";
  for (const char* line : {R"(Custom("TRYAGAIN later"))", R"(line.starts_with("-OOM"))",
                           R"(code == "CLUSTERDOWN")", R"(line.find("a retry may succeed"))"}) {
    EXPECT_EQ(RefusalTexts({{"a.cc", line}}).size(), 1u) << line;
  }
}

TEST(LayersTest, ApplyMatchesTheTextOfErrorsOnlyInStoredVerdicts) {
  const std::regex matcher("Refusal::(Parse|OfReply|OfRemote|IsMentioned)");
  for (const auto& [path, text] : ReadSources()) {
    const bool is_replicated = TopOf(path) == "machine" || path.starts_with("commands/run/") ||
                               path.find("/state/") != std::string::npos;
    if (!is_replicated || path == "machine/verdicts/script_gate.cc") continue;
    EXPECT_FALSE(text.find("Refusal::") != std::string::npos && std::regex_search(text, matcher))
        << path;
  }
}

// The files that do more with a command's handler than set it or compare it with null.
std::set<std::string> HandlerUsers(const Sources& sources) {
  const std::regex use(R"((\bhandler\.(read|write|local)\b(?!\s*[=!]?= ))|[.>]in_script\([^)])");
  std::set<std::string> paths;
  for (const auto& [path, text] : sources) {
    for (const char* word : {"handler.", "in_script("}) {
      for (size_t at = 0; (at = text.find(word, at + 1)) != std::string::npos;) {
        const auto flags = std::regex_constants::match_continuous;
        const std::string near = text.substr(at - 1, 40);
        if (std::regex_search(near, use, flags) ||
            std::regex_search(near.begin() + 1, near.end(), use, flags)) {
          paths.insert(path);
        }
      }
    }
  }
  return paths;
}

TEST(LayersTest, OnlyRunCommandCallsHandlers) {
  EXPECT_EQ(HandlerUsers(ReadSources()), std::set<std::string>{"commands/run/run_command.cc"});
  for (const char* line :
       {" spec.handler.write(context, args, reply);", " f(spec->handler.read);",
        " auto local = handler.local;", " spec->in_script(locals, args, out);"}) {
    EXPECT_EQ(HandlerUsers({{"a.cc", line}}).size(), 1u) << line;
  }
}

TEST(LayersTest, AFeatureOnlyAsksForTheNextCommandToWait) {
  for (const std::string& path : FilesWith("pipeline.WaitFor(")) {
    EXPECT_TRUE(path.starts_with("server/dispatch/")) << path << ": use AnswerBeforeNext";
  }
}

TEST(LayersTest, NoTwoFoldersOfTheServerIncludeEachOther) {
  std::set<std::pair<std::string, std::string>> arrows;
  for (const auto& [path, text] : ReadSources()) {
    std::istringstream lines(text);
    for (std::string line; TopOf(path) == "server" && std::getline(lines, line);) {
      const std::string include = IncludedBy(line);
      if (!include.empty()) arrows.emplace(FolderOf(path), FolderOf(include.substr(1)));
    }
  }
  ASSERT_TRUE(arrows.contains({"server/dispatch", "server/session"}));
  for (const auto& [from, to] : arrows) {
    EXPECT_FALSE(from < to && arrows.contains({to, from})) << from << " and " << to;
  }
}

// The lines outside base/os that use what only some systems have, or start a thread with the
// system's default stack.
std::vector<std::string> SystemNames(const Sources& sources) {
  const std::regex call(
      R"re(\b(prctl|accept4|pipe2|eventfd\w*|f(data)?sync|preadv2|posix_fadvise|readahead|madvise)re"
      R"re(|mallctl|sigtimedwait|getrandom|fallocate|sync_file_range|tgkill|close_range|gettid)re"
      R"re(|pthread_getcpuclockid|sched_getaffinity|strptime|_Find_\w+)\()re");
  const std::regex name(
      R"re(\b(SOCK_(CLOEXEC|NONBLOCK)|POLLRDHUP|O_(DIRECT|PATH|TMPFILE)|MAP_STACK|EUCLEAN|environ)re"
      R"re(|TCP_(USER_TIMEOUT|KEEPIDLE)|CLOCK_BOOTTIME|st_[acm]tim|ru_maxrss|__wrap_\w+|__linux__)re"
      R"re(|__APPLE__|METASTORE_LINUX)\b|"/(proc|sys)/|<(linux|mach|jemalloc)/|std::j?thread[ (;>&])re");
  std::vector<std::string> found;
  for (const auto& [path, text] : sources) {
    std::istringstream lines(text);
    for (std::string line; !path.starts_with("base/os/") && std::getline(lines, line);) {
      line.resize(std::min(line.size(), line.find("// ")));
      if (std::regex_search(line, call) || std::regex_search(line, name)) {
        found.emplace_back(path).append(": ").append(line);
      }
    }
  }
  return found;
}

TEST(LayersTest, OnlyTheSystemLayerUsesNamesOfOneSystem) {
  EXPECT_EQ(SystemNames(ReadSources()), std::vector<std::string>{}) << "use base/os";
  for (const char* line : {"::fsync(fd)", "std::thread thread_;", "open(\"/proc/self/exe\")"}) {
    EXPECT_EQ(SystemNames({{"a.cc", line}}).size(), 1u) << line;
  }
}

TEST(LayersTest, LittleCodeIsForMacOsAlone) {
  int count = 0;
  for (const auto& [path, text] : ReadSources()) {
    std::istringstream lines(text);
    bool is_inside = false;
    for (std::string line; std::getline(lines, line); count += is_inside) {
      if (line == "#ifdef __APPLE__") is_inside = true;
      if (line == "#else" || line == "#endif") is_inside = false;
    }
  }
  EXPECT_GT(count, 0);
  EXPECT_LT(count, 150) << "it has never been run";
}

TEST(LayersTest, AComparisonOfACommandNameIsFound) {
  for (const char* line :
       {"command->full_name == kMulti", "(*spec)->name != kDelete",
        "command.spec->name.starts_with(kSort)", "spec->complexity == kConstant",
        "blocking.name == spec.name", "const std::string& name = command.full_name;"}) {
    EXPECT_EQ(NameComparisons({{"a.cc", line}}).size(), 1u) << line;
  }
  EXPECT_TRUE(NameComparisons({{"a.cc", "reply.Bulk(command.full_name);"}}).empty());
}

TEST(LayersTest, AnIncludeThatPointsUpIsFound) {
  EXPECT_EQ(Violations({{"base/a.h", "#include \"raft/node.h\"\n"},
                        {"commands/a.cc", "#include \"replica/replica.h\"\n"},
                        {"engine/engine.cc", "#include \"raft/types.h\"\n"},
                        {"engine/x.cc", "#include \"wal/log.h\"\n"},
                        {"raft/a.cc", "#include \"resp/writer.h\"\n"},
                        {"resp/a.cc", "int x;\n  #  include   \"engine/core/view.h\"  // why\n"},
                        {"server/node/a.h", "#include \"net/loop.h\"\n"},
                        {"types/a.h", "#include \"resp/writer.h\"\n"},
                        {"types/b.h", "#include <engine/core/view.h>\n"}}),
            (std::vector<std::string>{
                "base/a.h: \"raft/node.h\"",
                "commands/a.cc: \"replica/replica.h\"",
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
