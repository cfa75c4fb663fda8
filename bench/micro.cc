// What the steps of a command cost: taking it from a client's bytes, its way into the log and to
// the other nodes, apply, reads and replies. All of it is the server's own code, on real files, in
// one thread. docs/operating/performance.md says how to run it.
//
//   micro [--benchmark_…] [keys]      keys to begin with, a million by default
#include <benchmark/benchmark.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/clock.h"
#include "base/random.h"
#include "commands/core/command_table.h"
#include "disk/file.h"
#include "engine/engine.h"
#include "machine/proposal.h"
#include "machine/state_machine.h"
#include "replica/peers/wire.h"
#include "resp/parser.h"
#include "resp/writer.h"
#include "types/core/keyspace.h"
#include "wal/log_store.h"

namespace metastore {
namespace {

using benchmark::State;
using replica::ItemKind;

const std::string kDirectory = "build/micro";
const std::string kValue(64, 'v');
// Commands for the state machine are made in rounds of so many while the clock stands.
constexpr uint32_t kRound = 1024;

raft::Entry MakeEntry(raft::Index index, std::string data) {
  return {1, index, raft::EntryType::kNormal, std::make_shared<const std::string>(std::move(data))};
}

// --- bytes in and out ----------------------------------------------------------------------------
void Parse(State& state, int commands, size_t value_bytes) {
  std::string bytes;
  resp::Writer client(&bytes, 2);
  for (int i = 0; i < commands; ++i) {
    client.Array(3);
    client.Bulk("SET");
    client.Bulk("string:123456");
    client.Bulk(std::string(value_bytes, 'v'));
  }
  resp::Parser parser;
  std::vector<std::string_view> args;
  for (auto _ : state) {
    size_t consumed = 0;
    for (std::string_view rest = bytes; !rest.empty(); rest.remove_prefix(consumed)) {
      CHECK(parser.Next(rest, &consumed, &args) == resp::Parser::Result::kCommand);
    }
  }
  state.SetItemsProcessed(state.iterations() * commands);
}

void Reply(State& state, void (*write)(resp::Writer&)) {
  std::string out;
  for (auto _ : state) {
    out.clear();
    resp::Writer writer(&out, 2);
    write(writer);
    benchmark::DoNotOptimize(out.data());
  }
}

void Propose(State& state, uint32_t commands) {
  const std::string_view args[] = {"SET", "string:123456", kValue};
  for (auto _ : state) {
    replica::BatchBuilder batch;
    for (uint32_t i = 0; i < commands; ++i) batch.Add(ItemKind::kWrite, 2, 0, args);
    std::string entry;
    replica::BeginEntry(1, 1, &entry);
    entry += replica::EncodeBatch({1, 1, 1, 0, 1, commands}, batch.Take());
    benchmark::DoNotOptimize(entry.data());
  }
  state.SetItemsProcessed(state.iterations() * commands);
}

raft::Message AppendOf(size_t entry_bytes) {
  raft::Message message;
  message.type = raft::MessageType::kAppend;
  message.from = message.term = message.log_term = 1;
  message.to = 2;
  message.log_index = message.commit_index = 1'000'000;
  message.entries = {MakeEntry(1'000'001, std::string(entry_bytes, 'e'))};
  return message;
}
void EncodeAppend(State& state, size_t entry_bytes) {
  const raft::Message message = AppendOf(entry_bytes);
  for (auto _ : state) {
    benchmark::DoNotOptimize(replica::wire::EncodeRaft(message));
  }
}
void DecodeAppend(State& state, size_t entry_bytes) {
  const std::string frame = replica::wire::EncodeRaft(AppendOf(entry_bytes));
  for (auto _ : state) {
    std::string_view in = frame;
    size_t wanted;
    const Result<replica::wire::Frame> taken = replica::wire::TakeFrame(&in, &wanted);
    CHECK_OK(taken.status());
    const Result<raft::Message> message = replica::wire::DecodeRaft(taken->body);
    CHECK_OK(message.status());
  }
}

// --- the log -------------------------------------------------------------------------------------
void AppendToLog(State& state, size_t entry_bytes) {
  Result<std::unique_ptr<engine::LogStore>> log =
      engine::LogStore::Open({.directory = kDirectory + "/log"});
  CHECK_OK(log.status());
  for (auto _ : state) {
    engine::LogWrite write;
    write.entries = {MakeEntry((*log)->last_index() + 1, std::string(entry_bytes, 'e'))};
    CHECK_OK((*log)->Append(write));
  }
}

// --- the state machine ---------------------------------------------------------------------------
// A command is a line of words, in which
//   %k  is the number of a key,
//   %c  that of a collection, of which there are a sixteenth as many,
//   %m  that of one of its 16 members, and
//   %v  a value of 64 bytes.
// `next` gives the number for each of them.
template <class Next>
std::string WriteLine(std::string_view line, Next next) {
  std::string out;
  for (size_t i = 0; i < line.size(); ++i) {
    if (line[i] != '%') {
      out += line[i];
    } else if (line[++i] == 'v') {
      out += kValue;
    } else {
      const uint64_t number = next();
      out += std::to_string(line[i] == 'k' ? number : line[i] == 'c' ? number / 16 : number % 16);
    }
  }
  return out;
}
std::vector<std::string_view> Split(std::string_view line) {
  std::vector<std::string_view> words;
  for (size_t end = 0; end != line.npos; line.remove_prefix(end == line.npos ? 0 : end + 1)) {
    end = line.find(' ');
    words.push_back(line.substr(0, end));
  }
  return words;
}

const commands::CommandSpec* FindCommand(std::string_view name) {
  const server::Command* command = server::CommandTable::All().Find(name);
  return command == nullptr ? nullptr : command->spec;
}

// A node's state machine on an engine of its own. One thread.
class Store {
 public:
  Store(const std::string& name, uint64_t keys, size_t record_cache_bytes)
      : keys_(keys), engine_(Open(kDirectory + "/" + name, record_cache_bytes)) {}

  // Runs the command with every number there is, once in the life of the store.
  void Fill(std::string_view line) {
    if (!filled_.insert(std::string(line)).second) return;
    for (uint64_t at = 0; at < keys_; at += kRound) {
      const auto commands = static_cast<uint32_t>(std::min<uint64_t>(kRound, keys_ - at));
      Apply(NextEntry(line, commands, [at](uint32_t i) { return at + i; }));
    }
  }
  // Entries of commands with numbers that follow from *random.
  std::vector<raft::Entry> Entries(std::string_view line, size_t entries, uint32_t commands,
                                   Random* random) {
    std::vector<raft::Entry> made;
    while (made.size() < entries) {
      made.push_back(NextEntry(line, commands, [&](uint32_t) { return random->Uniform(keys_); }));
    }
    return made;
  }

  void Apply(const raft::Entry& entry) {
    machine_.Apply(entry, &replies_);
    machine_.Commit();
    CHECK_NE(replies_.at(0).reply.bytes.at(0), '-');
    replies_.clear();
  }
  std::unique_ptr<engine::View> NewView() const { return engine_->NewView(now_ms_); }
  engine::Engine& engine() { return *engine_; }
  uint64_t keys() const { return keys_; }

 private:
  static std::unique_ptr<engine::Engine> Open(const std::string& directory,
                                              size_t record_cache_bytes) {
    engine::EngineOptions options;
    options.directory = directory;
    options.record_cache_bytes = record_cache_bytes;
    Result<std::unique_ptr<engine::Engine>> opened = engine::Engine::Open(options);
    CHECK_OK(opened.status());
    return std::move(*opened);
  }

  // `number` gives those of the i-th command.
  template <class Number>
  raft::Entry NextEntry(std::string_view line, uint32_t commands, Number number) {
    const bool writes = FindCommand(Split(line)[0])->handler.write != nullptr;
    replica::BatchBuilder batch;
    for (uint32_t i = 0; i < commands; ++i) {
      const std::string command = WriteLine(line, [&] { return number(i); });
      batch.Add(writes ? ItemKind::kWrite : ItemKind::kRead, 2, 0, Split(command));
    }
    ++index_;
    std::string data;
    replica::BeginEntry(now_ms_, index_, &data);
    data += replica::EncodeBatch({1, 1, index_, 0, index_, commands}, batch.Take());
    return MakeEntry(index_, std::move(data));
  }

  const uint64_t keys_;
  const int64_t now_ms_ = SystemClock()->WallMs();
  std::unique_ptr<engine::Engine> engine_;
  replica::StateMachine machine_{engine_.get(), 1, 1, FindCommand};
  std::vector<replica::LaneReply> replies_;
  raft::Index index_ = 0;
  std::set<std::string> filled_;
};

struct Load {
  const char* name;
  const char* fill;  // what is there before
  const char* command;
  // Runs behind each round with the same numbers, so that the data stay what they are.
  const char* undo = nullptr;
};

constexpr char kString[] = "SET string:%k %v";
constexpr char kNumber[] = "SET number:%k 7";
constexpr char kHash[] = "HSET hash:%c field:%m sixteen-byte-val";
constexpr char kList[] = "LPUSH list:%c sixteen-byte-val";
constexpr char kSet[] = "SADD set:%c member:%m";
constexpr char kSortedSet[] = "ZADD sorted:%c %m member:%m";
constexpr char kStream[] = "XADD stream:%c * field sixteen-byte-val";

constexpr Load kWrites[] = {
    {"SET of 64 B", kString, kString},
    {"MSET of 10 x 64 B", kString,
     "MSET string:%k %v string:%k %v string:%k %v string:%k %v string:%k %v"
     " string:%k %v string:%k %v string:%k %v string:%k %v string:%k %v"},
    {"GET", kString, "GET string:%k"},
    {"APPEND", kString, "APPEND string:%k x", kString},
    {"DEL", kString, "DEL string:%k", kString},
    {"EXPIRE", kString, "EXPIRE string:%k 1000000", "PERSIST string:%k"},
    {"INCR", kNumber, "INCR number:%k"},
    {"EVAL of one INCR", kNumber, "EVAL return(redis.call('INCR',KEYS[1])) 1 number:%k"},
    {"HSET, 16 fields", kHash, kHash},
    {"HSET, many fields", "HSET hash %k sixteen-byte-val", "HSET hash %k sixteen-byte-val"},
    {"LPUSH, 16 elements", kList, kList, "RPOP list:%c"},
    {"RPOP, 16 elements", kList, "RPOP list:%c", kList},
    {"SADD, 16 members", kSet, "SADD set:%c another:%m", "SREM set:%c another:%m"},
    {"ZADD, 16 members", kSortedSet, "ZADD sorted:%c %k member:%m"},
    {"ZADD, many members", "ZADD sorted %c member:%c", "ZADD sorted %k member:%c"},
    {"XADD, 16 entries", kStream, kStream, "XTRIM stream:%c MAXLEN 16"},
};

// Of a sixteenth of the keys: these are in the cache of records then.
constexpr Load kReads[] = {
    {"GET", kString, "GET string:%c"},
    {"HGET, 16 fields", kHash, "HGET hash:%c field:%m"},
    {"ZSCORE, 16 members", kSortedSet, "ZSCORE sorted:%c member:%m"},
    {"LRANGE of 10", kList, "LRANGE list:%c 3 12"},
};

void ApplyEntries(State& state, Store& store, const Load& load, uint32_t commands) {
  store.Fill(load.fill);
  Random random(1);
  std::vector<raft::Entry> entries;
  while (state.KeepRunningBatch(kRound / commands)) {
    state.PauseTiming();
    Random same = random;
    entries = store.Entries(load.command, kRound / commands, commands, &random);
    state.ResumeTiming();
    for (const raft::Entry& entry : entries) store.Apply(entry);
    if (load.undo == nullptr) continue;
    state.PauseTiming();
    for (const raft::Entry& entry : store.Entries(load.undo, 1, kRound, &same)) store.Apply(entry);
    state.ResumeTiming();
  }
  state.SetItemsProcessed(state.iterations() * commands);
}

void Read(State& state, Store& store, const Load& load) {
  store.Fill(load.fill);
  const commands::CommandSpec* spec = FindCommand(Split(load.command)[0]);
  const std::unique_ptr<engine::View> view = store.NewView();
  std::string out;
  const auto run = [&](commands::Args args) {
    out.clear();
    commands::ReadContext context(*view, 0, 0);
    resp::Writer reply(&out, 2);
    CHECK_OK(spec->handler.read(context, args, reply));
  };
  for (uint64_t i = 0; i < store.keys(); i += 16) {
    run(Split(WriteLine(load.command, [i] { return i; })));
  }
  const uint64_t hits_before = store.engine().Stats().record_cache_hits;
  Random random(1);
  std::vector<std::string> lines(kRound);
  std::vector<std::vector<std::string_view>> commands(kRound);
  while (state.KeepRunningBatch(kRound)) {
    state.PauseTiming();
    for (uint32_t i = 0; i < kRound; ++i) {
      lines[i] = WriteLine(load.command, [&] { return random.Uniform(store.keys()); });
      commands[i] = Split(lines[i]);
    }
    state.ResumeTiming();
    for (const std::vector<std::string_view>& args : commands) run(args);
  }
  state.counters["cached"] =
      static_cast<double>(store.engine().Stats().record_cache_hits - hits_before) /
      static_cast<double>(state.iterations());
}

void Commit(State& state, Store& store, int records) {
  Random random(1);
  for (auto _ : state) {
    for (int i = 0; i < records; ++i) {
      const std::string key = "record:" + std::to_string(random.Uniform(store.keys()));
      store.engine().txn().Put(engine::Family::kMeta, types::MetaKey(0, key), kValue);
    }
    store.engine().Commit();
  }
  state.SetItemsProcessed(state.iterations() * records);
}

void Register(Store& store, Store& uncached) {
  using benchmark::RegisterBenchmark;
  RegisterBenchmark("parse: SET of 64 B", Parse, 1, 64);
  RegisterBenchmark("parse: 16 x SET of 64 B", Parse, 16, 64);
  RegisterBenchmark("parse: SET of 100 KB", Parse, 1, 100'000);
  for (uint32_t commands : {1, 64}) {
    const std::string name = "make an entry: " + std::to_string(commands) + " x SET of 64 B";
    RegisterBenchmark(name.c_str(), Propose, commands);
  }
  for (size_t bytes : {100, 8192}) {
    const std::string size = std::to_string(bytes) + " B";
    RegisterBenchmark(("encode an append: " + size).c_str(), EncodeAppend, bytes);
    RegisterBenchmark(("decode an append: " + size).c_str(), DecodeAppend, bytes);
    RegisterBenchmark(("write and sync the log: " + size).c_str(), AppendToLog, bytes)
        ->UseRealTime();
  }
  for (const Load& load : kWrites) {
    for (uint32_t commands : {1, 64}) {
      const std::string name = "apply: " + std::to_string(commands) + " x " + load.name;
      RegisterBenchmark(name.c_str(), [&store, &load, commands](State& state) {
        ApplyEntries(state, store, load, commands);
      });
    }
  }
  for (int records : {1, 64}) {
    const std::string name = "commit: " + std::to_string(records) + " x record of 64 B";
    RegisterBenchmark(name.c_str(),
                      [&store, records](State& state) { Commit(state, store, records); });
  }
  for (const Load& load : kReads) {
    RegisterBenchmark((std::string("read: ") + load.name).c_str(),
                      [&store, &load](State& state) { Read(state, store, load); });
  }
  RegisterBenchmark("read: GET from a memtable", [&uncached](State& state) {
    Read(state, uncached, {"", kString, "GET string:%k"});
  });
  RegisterBenchmark("reply: bulk of 64 B", Reply, [](resp::Writer& out) { out.Bulk(kValue); });
  RegisterBenchmark("reply: integer", Reply, [](resp::Writer& out) { out.Integer(123456); });
  RegisterBenchmark("reply: array of 10 x 64 B", Reply, [](resp::Writer& out) {
    out.Array(10);
    for (int i = 0; i < 10; ++i) out.Bulk(kValue);
  });
}

}  // namespace
}  // namespace metastore

int main(int argc, char** argv) {
  using namespace metastore;
  benchmark::Initialize(&argc, argv);
  const uint64_t keys = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 1'000'000;
  CHECK_GE(keys, 16u);
  CHECK_OK(engine::RemoveTree(kDirectory));
  {
    Store store("store", keys, engine::EngineOptions().record_cache_bytes);
    // Few enough to stay in memory.
    Store uncached("uncached", std::min<uint64_t>(keys, 100'000), 0);
    Register(store, uncached);
    benchmark::RunSpecifiedBenchmarks();
  }
  CHECK_OK(engine::RemoveTree(kDirectory));
}
