#include "server/polling/poll_shapes.h"

#include "machine/fields.h"
#include "machine/presence/variations.h"
#include "machine/presence/wait_queues.h"
#include "server/session/session.h"

namespace metastore::server {

void PollShapes::Add(Waiter* waiter, commands::Args args) {
  constexpr size_t kShapeOverheadBytes = 160;
  const Session& session = *waiter->session;
  PutFields(&waiter->shape, waiter->db, static_cast<int>(session.protocol),
            session.identity.user_name);
  waiter->variation = replica::SplitCommand(*waiter->command->spec, args, &waiter->shape);
  if (Shape* shape = Find(*waiter)) {
    shape->repeated = true;
    return;
  }
  if (bytes_ > kMaxPollShapeBytes) {
    shapes_.clear();
    bytes_ = 0;
  }
  shapes_.try_emplace(waiter->shape);
  bytes_ += waiter->shape.size() + kShapeOverheadBytes;
}

PollShapes::Shape* PollShapes::Find(const Waiter& waiter) {
  const auto found = shapes_.find(waiter.shape);
  return found == shapes_.end() ? nullptr : &found->second;
}

replica::WaitRequest PollShapes::RequestFor(const Waiter& waiter, commands::Args args) {
  replica::WaitRequest request = {waiter.wait_id(), waiter.session->identity.user_name, args};
  Shape* shape = waiter.shape.size() < kMinStoredShapeBytes ? nullptr : Find(waiter);
  if (shape == nullptr || !shape->repeated || !shape->idle) return request;
  // The loops' batches can overtake each other, so this leaves a margin to the node's limit.
  if (shape->id != 0 && *stored_ - shape->stored_as_number < replica::kMaxShapesPerNode / 2) {
    request = {.id = request.id, .shape = shape->id};
    if (waiter.variation != shape->stored_variation) request.variation = waiter.variation;
    return request;
  }
  shape->id = request.shape = request.id;
  shape->stored_as_number = ++*stored_;
  bytes_ += waiter.variation.size();
  shape->stored_variation = waiter.variation;
  return request;
}

void PollShapes::OnTryEnded(const Waiter& waiter, bool found_nothing) {
  if (Shape* shape = Find(waiter)) shape->idle = found_nothing;
}

void PollShapes::OnTimeout(const Waiter& waiter) {
  if (Shape* shape = Find(waiter)) shape->timed_out = true;
}

void PollShapes::OnLost(const Waiter& waiter) {
  if (Shape* shape = Find(waiter)) shape->id = 0;
}

bool PollShapes::IsRepeated(const Waiter& waiter) {
  const Shape* shape = Find(waiter);
  return shape != nullptr && shape->repeated;
}

bool PollShapes::HasTimedOut(const Waiter& waiter) {
  const Shape* shape = Find(waiter);
  return shape != nullptr && shape->timed_out;
}

}  // namespace metastore::server
