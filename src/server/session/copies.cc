#include "server/session/copies.h"

#include <algorithm>

namespace metastore::server {
namespace {

using resp::Writer;

int64_t CopiesOf(const replica::ReplicaInfo& info, raft::Index index) {
  int64_t voters = info.learner ? 0 : 1;
  for (const replica::PeerInfo& peer : info.peers) voters += !peer.learner;
  // What is applied is committed.
  const int64_t acknowledged = voters / 2;
  return std::max<int64_t>(acknowledged,
                           std::count_if(info.copies.begin(), info.copies.end(),
                                         [index](raft::Index synced) { return synced >= index; }));
}

}  // namespace

bool CopiesWait::IsLikely(const replica::ReplicaInfo& info) const {
  return copies <=
         std::max<int64_t>(CopiesOf(info, UINT64_MAX),
                           std::ranges::count(info.peers, false, &replica::PeerInfo::behind));
}

bool CopiesWait::Reached(const replica::ReplicaInfo& info) const {
  return CopiesOf(info, index) >= copies;
}

void CopiesWait::WriteReply(const replica::ReplicaInfo& info, Writer& reply) const {
  if (aof) {
    reply.Array(2);
    reply.Integer(1);
  }
  reply.Integer(CopiesOf(info, index));
}

}  // namespace metastore::server
