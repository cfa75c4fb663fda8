// The change stream: a stream key that records the writes to other keys.
#include "features/changes/change_stream.h"
#include "features/changes/node/options.h"
#include "features/changes/node/watchers.h"
#include "machine/feature_spec.h"

namespace metastore::changes {
namespace {

void AddState(replica::FeatureSet* features) { features->Add<ChangeStream>(50); }

std::unique_ptr<net::HttpExtension> MakeWatchers(net::IoLoop* loop, net::HttpServer* http) {
  return std::make_unique<Watchers>(loop, http);
}

std::optional<types::StreamId> LastId(const engine::View& view) {
  const std::optional<types::Stream> stream = FindStream(view);
  return stream ? std::optional(stream->info().last_id) : std::nullopt;
}

constexpr net::EventSource kEvents = {LastId, OpenWatch};

}  // namespace

extern constinit const FeatureSpec kFeature = {
    .add_state = AddState, .options = &kOptionGroup, .make_http = MakeWatchers, .events = &kEvents};

}  // namespace metastore::changes
