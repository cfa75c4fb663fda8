#include "server/options/catch_up_call.h"

#include <chrono>
#include <future>
#include <memory>

#include "replica/peers/peer_calls.h"

namespace metastore::server {

using replica::PeerCalls;

void AskMembersToCatchUp(replica::Replica& replica, std::string_view holds,
                         const std::function<void()>& done) {
  PeerCalls* const calls = replica.peer_calls();
  const std::string request = std::string(kCatchUpRequest).append(holds);
  if (calls == nullptr || !calls->Call(request, [done](const auto&) { done(); })) done();
}

std::string AnswerCatchUp(std::string_view request, const replica::PartHost& replica,
                          replica::VersionHold* hold) {
  hold->Merge(request.substr(kCatchUpRequest.size()));
  const auto is_current = std::make_shared<std::promise<void>>();
  replica.read_barrier([is_current](bool /*granted*/) { is_current->set_value(); });
  is_current->get_future().wait_for(std::chrono::nanoseconds(PeerCalls::kTimeoutNs));
  return {};
}

}  // namespace metastore::server
