// Indexer: keeps the indexes in step with the keys of database 0, in the Txn that changes them.
// It observes keys only while an index exists. Apply role.
//
// It updates every key that is written, whether or not the build has reached it, so the build and
// the writes need no coordination. Its copy of the definitions is only a cache of the catalog.
#pragma once

#include <string_view>
#include <vector>

#include "engine/core/key_observer.h"
#include "engine/core/txn.h"
#include "features/search/catalog.h"
#include "features/search/extractor.h"

namespace metastore::search {

// For the index updates of one command. It is several times what one key can need. A constant of
// the state machine from version 11.
inline constexpr uint64_t kMaxUpkeepSteps = 100'000'000;

class Indexer final : public engine::KeyObserver {
 public:
  static Indexer& Of(engine::Txn& txn);

  // Call it when the stored state has been replaced.
  void Forget() { stale_ = true; }
  void BeginEntry();

  // The name must be free. The index is empty until it is built (background.h).
  void Create(Index index);
  // With `keeps_documents`, the caller takes over the tree of documents.
  void Drop(const Index& index, bool keeps_documents = false);
  // Replaces the index by an empty one. If it was complete, it stays as the outgoing index.
  void Rebuild(Index index, Definition definition);
  // For a change of the definition after which all rows stay right.
  void Redefine(const Index& index);
  void DropOutgoing(std::string_view name);
  // For a key of database 0 that may have changed without OnPut or OnRemove.
  void Refresh(std::string_view key);

  void OnPut(int db, std::string_view key, const types::Header& header,
             std::string_view payload) override;
  void OnRemove(int db, std::string_view key, engine::Removal cause) override;
  void OnFlush(int db) override;
  void OnSwap(int db, int other_db) override;

 private:
  struct Cached {
    Index index;
    Extractor extractor;
  };

  // Stays valid until the next call. The notifications read only this, so without an index they
  // count no work: after a rollback of FT.CREATE, only some replicas may have added the observer.
  const std::vector<Cached>& indexes();
  void BeforeCatalogChange();
  // Calls update(cached) for each index of the key, within the command's kMaxUpkeepSteps.
  template <class Update>
  void UpdateIndexesOf(std::string_view key, Update update);

  engine::Txn* txn_ = nullptr;
  bool stale_ = true;
  std::vector<Cached> indexes_;
};

// Makes one index agree with a key that it covers. `header` is the key's. With `may_refuse`, a key
// that outgrows a strict index stops the command. Otherwise queries fail until that is corrected.
void IndexKey(engine::Txn& txn, const Index& index, const Extractor& extractor,
              std::string_view key, const types::Header& header, bool may_refuse = false);

}  // namespace metastore::search
