// ElementObserver: hears what writes do inside collections and values of modules, where their
// arguments do not tell. Only some nodes have one, so it must leave no trace in the state. Apply
// role.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string_view>

#include "engine/core/txn.h"
#include "types/core/keyspace.h"

namespace metastore::types {

class Stream;
struct PendingEntry;
struct ProducerMessage;
struct StreamGroup;
struct StreamId;

class ElementObserver {
 public:
  // Without a value, only the deadline has changed.
  virtual void OnField(KeyPlace place, std::string_view field,
                       std::optional<std::string_view> value,
                       std::optional<int64_t> deadline_ms) = 0;
  virtual void OnFieldErased(KeyPlace place, std::string_view field) = 0;

  virtual void OnAppend(KeyPlace place, StreamId id, std::span<const std::string_view> fields) = 0;
  virtual void OnMessage(KeyPlace place, const ProducerMessage& message) = 0;
  // XTRIM or XADD removes that many entries, which need not be the oldest.
  virtual void BeforeTrim(KeyPlace place, const Stream& stream, StreamId first, uint64_t count) = 0;
  // The oldest entries were removed.
  virtual void OnTrimmed(KeyPlace place, uint64_t length) = 0;
  virtual void OnSaved(KeyPlace place, const Stream& stream) = 0;
  virtual void OnConsumer(KeyPlace place, std::string_view group, std::string_view consumer) = 0;
  virtual void OnPending(KeyPlace place, std::string_view group, std::string_view consumer,
                         StreamId id, const PendingEntry& pending) = 0;
  virtual void OnAcknowledged(KeyPlace place, std::string_view group, StreamId id) = 0;
  virtual void BeforeGroupSave(KeyPlace place, const Stream& stream, std::string_view name,
                               const StreamGroup& group) = 0;

  // A command that repeats a part of the write on any server, or else, after the write, that no
  // command does.
  virtual void OnEdit(int db, std::span<const std::string_view> command) = 0;
  virtual void OnReplaced(KeyPlace place) = 0;

  // Null unless somebody listens.
  static ElementObserver*& Of(const engine::Txn& txn) { return txn.Attached<Slot>().observer; }
  static void Edit(const engine::Txn& txn, int db,
                   std::initializer_list<std::string_view> command) {
    if (ElementObserver* observer = Of(txn)) observer->OnEdit(db, command);
  }

 protected:
  ~ElementObserver() = default;

 private:
  struct Slot {
    ElementObserver* observer = nullptr;
  };
};

}  // namespace metastore::types
