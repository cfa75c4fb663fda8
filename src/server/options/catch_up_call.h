// The peer call with which a change of options or of the password waits for the other members. A
// follower otherwise learns of a commit only with the next heartbeat, and until then would let
// clients in by the old rules.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "replica/part.h"
#include "replica/peers/version_hold.h"
#include "replica/replica.h"

namespace metastore::server {

inline constexpr std::string_view kCatchUpRequest =
    "\xff"
    "catch-up ";

// Calls `done`, on any thread, once the reachable members have applied what is committed now, or
// have not answered in time. They also merge `holds`, which is from VersionHold::Encode.
void AskMembersToCatchUp(replica::Replica& replica, std::string_view holds,
                         const std::function<void()>& done);

// For the responder of PeerCalls, whose thread it blocks.
std::string AnswerCatchUp(std::string_view request, const replica::PartHost& replica,
                          replica::VersionHold* hold);

}  // namespace metastore::server
