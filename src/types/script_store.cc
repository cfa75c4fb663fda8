#include "types/script_store.h"

#include <openssl/evp.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <deque>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/dry_run.h"
#include "base/memory_budget.h"
#include "base/parse.h"
#include "base/text/encodings.h"
#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"
#include "types/core/copied_library.h"

namespace metastore::types {
namespace {

using engine::Family;

std::string KeyOf(std::string_view prefix, const ScriptId& id) {
  return std::string(prefix).append(id.data(), id.size());
}

std::string OrderKey(uint64_t order) {
  std::string key(engine::kScriptOrderPrefix);
  PutBig64(&key, order);
  return key;
}

std::string FunctionKey(std::string_view name) {
  std::string key(engine::kFunctionPrefix);
  for (char c : name) key.push_back(ToLowerAscii(c));
  return key;
}
std::string LibraryKey(std::string_view name) {
  return std::string(engine::kLibraryPrefix).append(name);
}

// From `first` on, which begins with the prefix.
std::vector<std::string> KeysFrom(const engine::View& view, std::string_view prefix,
                                  std::string_view first) {
  std::vector<std::string> keys;
  auto it = view.NewIterator(Family::kSystem, prefix, engine::PrefixEnd(prefix));
  for (it->Seek(first); it->Valid(); it->Next()) {
    MemoryBudget::HoldElement(it->key().size());
    keys.emplace_back(it->key());
  }
  return keys;
}
std::vector<std::string> KeysWithPrefix(const engine::View& view, std::string_view prefix) {
  return KeysFrom(view, prefix, prefix);
}

void PutFlags(std::string* out, const std::vector<std::string>& flags) {
  PutVarint(out, flags.size());
  for (const std::string& flag : flags) PutBytes(out, flag);
}
bool TakeFlags(std::string_view* in, std::vector<std::string>* flags) {
  uint64_t count;
  if (!TakeVarint(in, &count) || count > in->size()) return false;
  flags->resize(count);
  for (std::string& flag : *flags) {
    std::string_view bytes;
    if (!TakeBytes(in, &bytes)) return false;
    flag = bytes;
  }
  return true;
}
bool TakeString(std::string_view* in, std::string* out) {
  std::string_view bytes;
  if (!TakeBytes(in, &bytes)) return false;
  *out = bytes;
  return true;
}

std::string Encode(const Library& library) {
  std::string value;
  PutBig64(&value, library.version);
  PutVarint(&value, library.functions.size());
  for (const FunctionInfo& function : library.functions) {
    PutBytes(&value, function.name);
    value.push_back(function.description ? '\1' : '\0');
    if (function.description) PutBytes(&value, *function.description);
    PutFlags(&value, function.flags);
  }
  return value.append(library.code);
}

std::optional<Library> DecodeLibrary(std::string_view name, std::string_view value) {
  Library library;
  library.name = name;
  uint64_t count;
  if (!TakeBig64(&value, &library.version) || !TakeVarint(&value, &count) || count > value.size()) {
    return std::nullopt;
  }
  library.functions.resize(count);
  for (FunctionInfo& function : library.functions) {
    uint8_t described;
    if (!TakeString(&value, &function.name) || !TakeByte(&value, &described) || described > 1) {
      return std::nullopt;
    }
    if (described == 1 && !TakeString(&value, &function.description.emplace())) return std::nullopt;
    if (!TakeFlags(&value, &function.flags)) return std::nullopt;
  }
  library.code = value;
  return library;
}

std::optional<FunctionPlace> DecodeFunction(std::string_view value) {
  FunctionPlace place;
  if (!TakeString(&value, &place.library) || !TakeBig64(&value, &place.version) ||
      !TakeString(&value, &place.name) || !TakeFlags(&value, &place.flags) || !value.empty()) {
    return std::nullopt;
  }
  return place;
}

void DeleteEvaluatedScript(engine::Txn& txn, const ScriptId& id, std::string_view order_key) {
  txn.Delete(Family::kSystem, KeyOf(engine::kScriptPrefix, id));
  txn.Delete(Family::kSystem, KeyOf(engine::kScriptSourcePrefix, id));
  txn.Delete(Family::kSystem, order_key);
}

ScriptId DecodeScriptId(std::string_view bytes) {
  ScriptId id;
  CHECK_EQ(bytes.size(), id.size());
  std::memcpy(id.data(), bytes.data(), id.size());
  return id;
}

// A copy of the rows under kScriptOrderPrefix, from state machine 10 on. Nodes read it at different
// times, so that read is charged neither steps nor memory.
struct ScriptOrder {
  struct Place {
    uint64_t order;
    ScriptId id;
  };
  std::optional<std::deque<Place>> places;  // oldest first; none: not read yet
};

// The caller changes the copy together with the rows. A rollback discards it.
std::atomic<uint64_t> script_flushes = 0;

ScriptOrder& ScriptOrderToChange(engine::Txn& txn) {
  auto& cached = txn.Attached<ScriptOrder>();
  txn.OnRollback([&cached] { cached.places.reset(); });
  return cached;
}

std::deque<ScriptOrder::Place> ReadScriptOrder(const engine::Txn& txn, uint64_t oldest) {
  const engine::NodeLocalWork uncharged;
  const std::string_view prefix = engine::kScriptOrderPrefix;
  std::deque<ScriptOrder::Place> places;
  auto it = txn.NewIterator(Family::kSystem, prefix, engine::PrefixEnd(prefix));
  for (it->Seek(OrderKey(oldest)); it->Valid(); it->Next()) {
    places.push_back({ReadBig64(it->key().data() + prefix.size()), DecodeScriptId(it->value())});
  }
  return places;
}

// Deletes the oldest scripts to make space for `next`, whose rows the caller writes.
void AppendToScriptOrder(engine::Txn& txn, const ScriptOrder::Place& next, uint64_t* oldest) {
  auto& places = ScriptOrderToChange(txn).places;
  if (!places) places = ReadScriptOrder(txn, *oldest);
  places->push_back(next);
  txn.OnRollback([oldest, before = *oldest] { *oldest = before; });
  *oldest = places->front().order;
  for (; places->size() > kMaxEvaluatedScripts; places->pop_front()) {
    DeleteEvaluatedScript(txn, places->front().id, OrderKey(places->front().order));
  }
}

// The same before state machine 10, which reads all rows each time and charges the command for
// them.
void DropOldestScripts(engine::Txn& txn, uint64_t next, uint64_t* oldest) {
  const std::vector<std::string> order =
      KeysFrom(txn, engine::kScriptOrderPrefix, OrderKey(*oldest));
  *oldest =
      order.empty() ? next : ReadBig64(order.front().data() + engine::kScriptOrderPrefix.size());
  for (size_t i = 0; i + kMaxEvaluatedScripts <= order.size(); ++i) {
    std::string bytes;
    CHECK(txn.Get(Family::kSystem, order[i], &bytes));
    DeleteEvaluatedScript(txn, DecodeScriptId(bytes), order[i]);
  }
}

}  // namespace

ScriptId ScriptIdOf(std::string_view source) {
  // Found and made once: either takes longer than the digest of a short script.
  static const EVP_MD* const sha1 = EVP_MD_fetch(nullptr, "SHA1", nullptr);
  thread_local const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(
      EVP_MD_CTX_new(), &EVP_MD_CTX_free);
  // Clients of EVAL send the same text again and again, and comparing it is faster than hashing.
  constexpr size_t kMaxRememberedBytes = 16 << 10;
  thread_local std::optional<std::pair<std::string, ScriptId>> last;
  if (last && last->first == source) return last->second;
  ScriptId id;
  CHECK(EVP_DigestInit_ex(context.get(), sha1, nullptr) == 1 &&
        EVP_DigestUpdate(context.get(), source.data(), source.size()) == 1 &&
        EVP_DigestFinal_ex(context.get(), reinterpret_cast<unsigned char*>(id.data()), nullptr) ==
            1);
  if (source.size() <= kMaxRememberedBytes) last.emplace(source, id);
  return id;
}

std::string ToHex(const ScriptId& id) {
  return EncodeHex({reinterpret_cast<const unsigned char*>(id.data()), id.size()});
}

std::optional<ScriptId> ParseScriptId(std::string_view hex) {
  ScriptId id;
  if (hex.size() != 2 * id.size()) return std::nullopt;
  for (size_t i = 0; i < id.size(); ++i) {
    const int high = HexDigit(hex[2 * i]), low = HexDigit(hex[2 * i + 1]);
    if (high < 0 || low < 0) return std::nullopt;
    id[i] = static_cast<char>(high << 4 | low);
  }
  return id;
}

bool ScriptExists(const engine::View& view, const ScriptId& id) {
  std::string order;
  return view.Get(Family::kSystem, KeyOf(engine::kScriptPrefix, id), &order);
}

std::optional<std::string> ScriptSource(const engine::View& view, const ScriptId& id) {
  std::string source;
  if (!view.Get(Family::kSystem, KeyOf(engine::kScriptSourcePrefix, id), &source)) {
    return std::nullopt;
  }
  return source;
}

void StoreLoadedScript(engine::Txn& txn, const ScriptId& id, std::string_view source) {
  const std::string key = KeyOf(engine::kScriptPrefix, id);
  std::string value;
  if (txn.Get(Family::kSystem, key, &value)) {
    const uint64_t order = ReadBig64(value.data());
    if (order == 0) return;
    if (auto& places = ScriptOrderToChange(txn).places) {
      std::erase_if(*places, [order](const auto& place) { return place.order == order; });
    }
    txn.Delete(Family::kSystem, OrderKey(order));
  } else {
    txn.Put(Family::kSystem, KeyOf(engine::kScriptSourcePrefix, id), std::string(source));
  }
  value.clear();
  PutBig64(&value, 0);
  txn.Put(Family::kSystem, key, std::move(value));
}

void StoreEvaluatedScript(engine::Txn& txn, const ScriptId& id, std::string_view source,
                          uint64_t* oldest) {
  const uint64_t order = txn.NewVersion();
  if (txn.machine_version() >= engine::kBoundedWork) {
    AppendToScriptOrder(txn, {order, id}, oldest);
  } else {
    DropOldestScripts(txn, order, oldest);
  }
  txn.Put(Family::kSystem, KeyOf(engine::kScriptSourcePrefix, id), std::string(source));
  std::string value;
  PutBig64(&value, order);
  txn.Put(Family::kSystem, KeyOf(engine::kScriptPrefix, id), std::move(value));
  txn.Put(Family::kSystem, OrderKey(order), std::string(id.data(), id.size()));
}

void ForgetScriptOrder(engine::Txn& txn) {
  txn.Attached<ScriptOrder>().places.reset();
  if (!DryRun::active()) ++script_flushes;
}

uint64_t ScriptFlushes() { return script_flushes; }

void FlushScripts(engine::Txn& txn) {
  ForgetScriptOrder(txn);
  for (std::string_view prefix :
       {engine::kScriptPrefix, engine::kScriptSourcePrefix, engine::kScriptOrderPrefix}) {
    for (const std::string& key : KeysWithPrefix(txn, prefix)) txn.Delete(Family::kSystem, key);
  }
}

std::optional<FunctionPlace> FindFunction(const engine::View& view, std::string_view name) {
  std::string value;
  if (!view.Get(Family::kSystem, FunctionKey(name), &value)) return std::nullopt;
  std::optional<FunctionPlace> place = DecodeFunction(value);
  CHECK_MSG(place.has_value(), "the record of a function is damaged");
  return place;
}

std::optional<Library> FindLibrary(const engine::View& view, std::string_view name) {
  std::string value;
  if (!view.Get(Family::kSystem, LibraryKey(name), &value)) return std::nullopt;
  std::optional<Library> library = DecodeLibrary(name, value);
  CHECK_MSG(library.has_value(), "the record of a function library is damaged");
  return library;
}

std::vector<Library> AllLibraries(const engine::View& view) {
  std::vector<Library> libraries;
  for (const std::string& key : KeysWithPrefix(view, engine::kLibraryPrefix)) {
    libraries.push_back(*FindLibrary(view, std::string_view(key).substr(1)));
    MemoryBudget::HoldElement(libraries.back().code.size());
  }
  return libraries;
}

void StoreLibrary(engine::Txn& txn, Library library) {
  library.version = txn.NewVersion() | (library.version & kCopiedLibrary);
  for (const FunctionInfo& function : library.functions) {
    std::string value;
    PutBytes(&value, library.name);
    PutBig64(&value, library.version);
    PutBytes(&value, function.name);
    PutFlags(&value, function.flags);
    txn.Put(Family::kSystem, FunctionKey(function.name), std::move(value));
  }
  txn.Put(Family::kSystem, LibraryKey(library.name), Encode(library));
}

void DeleteLibrary(engine::Txn& txn, const Library& library) {
  for (const FunctionInfo& function : library.functions) {
    txn.Delete(Family::kSystem, FunctionKey(function.name));
  }
  txn.Delete(Family::kSystem, LibraryKey(library.name));
}

bool IsLibraryRecord(std::string_view value) { return DecodeLibrary("", value).has_value(); }
bool IsFunctionRecord(std::string_view value) { return DecodeFunction(value).has_value(); }

}  // namespace metastore::types
