// HeldCommands: the commands of an I/O loop that apply has sent back without running them
// (machine/routing/gate.h). They still count as in the log, and keep their reply slots.
//
// The first one means that the loop is fenced. It then submits nothing new until all its batches
// are answered, begins another round, and submits again what can run. A client's commands keep
// their order: all that follow one that must still wait stay here. Owning loop only.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "server/dispatch/batches.h"
#include "server/routing/known_slots.h"

namespace metastore::server {

class HeldCommands {
 public:
  // The pointers outlive the object.
  HeldCommands(const KnownSlots* slots, Batches* batches) : slots_(slots), batches_(batches) {}

  // `since_ns` is when it entered the log, which can be long ago on a node that lags.
  void Add(Batches::Target&& target, std::string_view item, int64_t since_ns, int64_t deadline_ns);
  bool empty() const { return by_session_.empty(); }
  // Whether the session's next command has to wait. `writes`: it would enter the log in any case.
  bool Blocks(const Session& session, bool writes) const {
    return fenced_ ? writes || session.in_flight.in_log > 0 : by_session_.contains(&session);
  }

  // Returns whether Blocks may have changed.
  bool EndOfTurn(int64_t now_ns);
  int64_t deadline_ns() const { return fenced_ ? INT64_MAX : deadline_ns_; }

 private:
  struct Held {
    Batches::Target target;
    std::string item;
    int64_t since_ns = 0;
    int64_t deadline_ns = 0;
  };
  using Queue = std::map<uint64_t, Held>;  // by reply slot, which is the order of arrival

  void Release(Queue* queue, int64_t now_ns);
  bool MustWait(const Batches::Target& target, const replica::Item& item) const;

  const KnownSlots* const slots_;
  Batches* const batches_;
  std::unordered_map<const Session*, Queue> by_session_;
  bool fenced_ = false;
  uint64_t judged_version_ = 0;  // of KnownSlots
  int64_t deadline_ns_ = INT64_MAX;
};

}  // namespace metastore::server
