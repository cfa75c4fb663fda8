// The mover carries out the orders of the shard map for the slots of its own shard, one batch at a
// time. It keeps no state of its own: after a restart or a change of leader it aborts an undecided
// move, and repeats the decision until the target has it. docs/internals/sharding.md has the
// protocol.
#pragma once

#include "features/sharding/node/port.h"

namespace metastore::sharding {

void RunMover(Port& port);
// Ends a freeze that lasts too long, whatever the mover is waiting for, and an incoming move whose
// source has been silent for minutes.
void WatchMoves(Port& port);
// Ends the moves that one side has left behind: it repeats parked releases, and asks a silent
// source for its decision.
void SettleMoves(Port& port);

// Method::kAskDecision. The reply is empty unless this move or a later one was released.
Result<std::string> AnswerDecision(Port& port, std::string_view request);
// Method::kOfferSlots: replies with those of the slots that this shard would accept now. It spares
// the source from beginning moves that would be refused.
Result<std::string> AnswerOffer(Port& port, std::string_view slots);
// Method::kAskRoom: replies with the logical bytes that can arrive before this shard would refuse
// its own clients' writes, and with a clause that names that limit.
Result<std::string> AnswerRoom(Port& port, std::string_view request);

}  // namespace metastore::sharding
