#include "replica/replica.h"

#include <utility>

#include "commands/core/errors.h"
#include "resp/writer.h"

namespace metastore::replica {

void Replica::SubmitChange(Lane lane, uint64_t ticket, MembershipChange change) {
  ChangeMembership(std::move(change), [this, lane, ticket](const ChangeResult& result) {
    std::string reply;
    resp::Writer writer(&reply, 2);
    if (!result.status.ok()) {
      commands::WriteError(result.status, writer);
    } else if (result.added != 0) {
      writer.Integer(static_cast<int64_t>(result.added));
    } else {
      writer.Ok();
    }
    Reply(lane, ticket, reply);
  });
}

}  // namespace metastore::replica
