#include "machine/shards/participant.h"

namespace metastore::shards {

std::vector<Participant*> ParticipantsOf(const replica::FeatureSet& features) {
  std::vector<Participant*> participants;
  for (replica::Feature* feature : features) {
    if (auto* participant = dynamic_cast<Participant*>(feature))
      participants.push_back(participant);
  }
  return participants;
}

Status CheckParticipants(const replica::FeatureSet& features, const engine::View& view,
                         MoveStage stage) {
  for (const Participant* participant : ParticipantsOf(features)) {
    RETURN_IF_ERROR(participant->CheckMove(view, stage));
  }
  return Status::Ok();
}

}  // namespace metastore::shards
