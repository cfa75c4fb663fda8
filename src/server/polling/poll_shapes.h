// PollShapes: what one loop knows about the shapes (machine/presence/variations.h) of its recent
// blocking commands. The log gets a shape that keeps finding nothing once, and after that only its
// ID and a variation. All of this is a cache: if the state machine lacks a shape, the command is
// sent again in full. Owning loop only.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>

#include "commands/core/context.h"
#include "machine/presence/items.h"
#include "server/session/waiter.h"

namespace metastore::server {

// When the shapes of a loop take more memory, it forgets all of them.
inline constexpr size_t kMaxPollShapeBytes = 4 << 20;
// A smaller shape is not worth a record.
inline constexpr size_t kMinStoredShapeBytes = 48;

class PollShapes {
 public:
  // `stored` counts the shapes that the node's loops have sent, and outlives the object.
  explicit PollShapes(std::atomic<uint64_t>* stored) : stored_(stored) {}

  // Sets the waiter's shape and variation.
  void Add(Waiter* waiter, commands::Args args);
  // For a waiter that is Joining. The result points into the waiter and `args`.
  replica::WaitRequest RequestFor(const Waiter& waiter, commands::Args args);
  void OnTryEnded(const Waiter& waiter, bool found_nothing);
  void OnTimeout(const Waiter& waiter);
  // The state machine may not have the waiter's shape.
  void OnLost(const Waiter& waiter);

  // Whether another command has had the waiter's shape, and whether one has timed out.
  bool IsRepeated(const Waiter& waiter);
  bool HasTimedOut(const Waiter& waiter);

 private:
  struct Shape {
    bool repeated = false;
    bool timed_out = false;
    bool idle = true;  // the last try found nothing
    uint64_t id = 0;   // 0: it is not stored
    uint64_t stored_as_number = 0;
    std::string stored_variation;
  };
  Shape* Find(const Waiter& waiter);

  std::atomic<uint64_t>* const stored_;
  std::unordered_map<std::string, Shape> shapes_;
  size_t bytes_ = 0;
};

}  // namespace metastore::server
