// KeyObserver: how upper layers learn of changed keys. Unlike events, the calls are the same on all
// replicas, so they may affect the state. An observer undoes them through Txn::OnRollback or
// RollBackTo. Apply role.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "base/unwind.h"

namespace metastore::types {
struct Header;
}

namespace metastore::engine {

enum class Removal : uint8_t { kDeleted, kExpired, kEvicted };

class KeyObserver {
 public:
  virtual ~KeyObserver() = default;

  // Something about the key, or about any key of the database, may have changed.
  virtual void OnTouch(int /*db*/, std::string_view /*key*/) {}
  virtual void OnTouchDatabase(int /*db*/) {}

  // These follow the change and say what it was. They may throw unwind::MemoryExceeded.
  virtual void OnPut(int /*db*/, std::string_view /*key*/, const types::Header& /*header*/,
                     std::string_view /*payload*/) {}
  virtual void OnRemove(int /*db*/, std::string_view /*key*/, Removal /*cause*/) {}
  virtual void OnFlush(int /*db*/) {}
  virtual void OnSwap(int /*db*/, int /*other_db*/) {}
  virtual void OnAllRevised() {}

  virtual void BeginCommand() {}
  // The changes with a later revision were taken back.
  virtual void RollBackTo(uint64_t /*revision*/) {}
};

// An observer that owns a key of database 0. Flushes, swaps and imports leave that key in place.
class KeyOwner : public KeyObserver {
 public:
  virtual std::string_view key() const = 0;
  // The error with which the last command must be rolled back for what it did to the key, if any.
  virtual std::string_view Objection() = 0;
  // Whether the value at this place is what the owner's key held in this or another cluster.
  virtual bool Recognizes(int db, std::string_view key) const = 0;
};

// The observers of the current log entry. While there are none, a notification costs a branch.
class KeyObservers {
 public:
  void Add(KeyObserver* observer) {
    if (std::ranges::count(observers_, observer) == 0) observers_.push_back(observer);
  }
  void Remove(KeyObserver* observer) { std::erase(observers_, observer); }
  void Clear() {
    observers_.clear();
    owner_ = nullptr;
  }
  // May be null.
  KeyOwner* owner() const { return owner_; }
  void set_owner(KeyOwner* owner) { owner_ = owner; }
  bool IsOwned(int db, std::string_view key) const {
    return owner_ != nullptr && db == 0 && key == owner_->key();
  }

  template <class Method, class... Arguments>
  void Notify(Method method, const Arguments&... arguments) const {
    for (KeyObserver* observer : observers_) (observer->*method)(arguments...);
  }

  // In its scope keys are written as part of a larger change, without OnPut and OnRemove.
  class Bulk {
   public:
    explicit Bulk(KeyObservers& of) : of_(of), outer_(std::exchange(of.in_bulk_, true)) {}
    ~Bulk() { of_.in_bulk_ = outer_; }
    Bulk(const Bulk&) = delete;
    Bulk& operator=(const Bulk&) = delete;

   private:
    KeyObservers& of_;
    const bool outer_;
  };
  template <class Method, class... Arguments>
  void NotifyUnlessBulk(Method method, const Arguments&... arguments) const {
    if (!in_bulk_) Notify(method, arguments...);
  }

 private:
  std::vector<KeyObserver*> observers_;
  KeyOwner* owner_ = nullptr;
  bool in_bulk_ = false;
};

}  // namespace metastore::engine
