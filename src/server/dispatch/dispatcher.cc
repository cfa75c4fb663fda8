#include "server/dispatch/dispatcher.h"

#include <functional>
#include <utility>

#include "base/check.h"
#include "machine/presence/items.h"
#include "server/options/declared_settings.h"

namespace metastore::server {
namespace {

// How far the node's sums of bytes in flight may lag behind each loop.
constexpr uint64_t kInflightStepBytes = 16 << 10;
constexpr int64_t kWindowPollNs = 10'000'000;

}  // namespace

Dispatcher::Dispatcher(Server* server, replica::Lane lane, LoopStats* stats)
    : server_(server),
      stats_(stats),
      bytes_in_log_(&server->bytes_in_log, kInflightStepBytes),
      bytes_of_reads_(&server->bytes_of_reads, kInflightStepBytes),
      turn_(&server->clock()),
      batches_(&server->replica(), lane, &turn_, &server->group_commit, stats,
               &server->queued_wait_ids, &late_writes_,
               std::bind_front(&BatchReplies::GiveUp, &batch_replies_)),
      presence_(server, lane, &turn_, &sessions_, &batches_, &pubsub_),
      pushes_(server, &batches_, &sessions_),
      pubsub_(
          &server->subscriptions(), &server->replica().interest(), &settings_,
          [this](Session* session) { sessions_.MarkDirty(session); },
          [this](Session* session, const engine::Origin& origin,
                 const std::shared_ptr<const std::string>& bytes) {
            pushes_.PushMessage(session, origin, bytes);
          }),
      tracking_(&pushes_, server, &server->replica().interest(), &settings_),
      permissions_(server, &settings_, lane, &sessions_, &batches_, &pubsub_,
                   [this] { return reads_.RequestPermission(); }),
      versions_(&server->replica(), lane, &server->clock()),
      admission_(server, &settings_, &permissions_, &versions_, stats),
      executor_(server, &settings_, stats, &transactions_, &pubsub_, &tracking_, &pushes_,
                &batches_, &sessions_),
      router_(server, &settings_, &turn_, &batches_, &pubsub_,
              [this] { return reads_.RequestPermission(); }),
      waits_(server, &turn_, &sessions_, &executor_, &batches_, &presence_,
             [this] { return reads_.RequestPermission(); }),
      reads_(server, lane, &settings_, &turn_, &sessions_, &waits_, &executor_, &batches_,
             &router_.slots()),
      batch_replies_(&server->replica(), &sessions_, &batches_, &presence_, &waits_, &executor_,
                     &reads_, &router_) {
  AddListener(&permissions_);
  AddListener(&presence_);
  AddListener(&pubsub_);
  AddListener(&tracking_);
  AddListener(&waits_);
  AddListener(&races_);
  AddListener(&router_);
  AddListener(&pushes_);
  pubsub_.set_on_change([this](Session* session) { presence_.OnSubscriptionsChanged(session); });
  batches_.set_before_batch([this] { presence_.ReportSubscribers(); });
  BeginTurn();
  turn_.End();
}

Dispatcher::~Dispatcher() = default;

void Dispatcher::BeginTurn() {
  if (!turn_.Begin()) return;
  TakeSettings();
  router_.Refresh();
  late_writes_.BeginTurn();
}

void Dispatcher::OnAbsence(uint64_t absences) {
  BeginTurn();
  batches_.Flush();  // with the old count, so that the replica refuses it
  // This loop's next batch confirms the waits of all loops.
  server_->clients().CancelWaitsBefore(absences);
  batches_.set_absences(absences);
}

void Dispatcher::SubmitHeldBatch() {
  BeginTurn();
  if (batches_.held_until_ns() != INT64_MAX) batches_.Flush();
}

void Dispatcher::TakeSettings() {
  const uint64_t version = server_->settings_version();
  if (version == settings_version_) return;
  settings_version_ = version;
  settings_ = *server_->settings();
  const size_t loops = static_cast<size_t>(std::max(1, server_->loops()));
  guaranteed_bytes_ = settings_.max_inflight_bytes / 4 / loops;
  executor_.TakeSettings();
  reads_.streams().SetLimits(settings_);
}

bool Dispatcher::IsOverLimit(SharedTotal* bytes, uint64_t own) const {
  bytes->Set(own);
  return own > guaranteed_bytes_ &&
         std::cmp_greater_equal(bytes->total(), settings_.max_inflight_bytes);
}

bool Dispatcher::IsWindowFull() {
  if (bytes_in_log_.total() < server_->replica().WindowBytes()) return false;
  window_poll_ns_ = turn_.boot_ns() + kWindowPollNs;
  return true;
}

void Dispatcher::EndOfTurn() {
  BeginTurn();
  router_.EndOfTurn();
  permissions_.EndOfTurn(turn_.boot_ns());
  waits_.EndOfTurn();
  races_.EndOfTurn();
  limits_.EndOfTurn();
  if (late_writes_.phase() != LateWrites::Phase::kHolding) {
    for (const Waiter* waiter : waits_.TakeReady()) Try(*waiter);
  }
  batches_.EndOfTurn();
  TakeSettings();  // a CONFIG SET of this turn is in front of its reads
  const size_t commands_in_log = batches_.commands();
  reads_.EndOfTurn();
  if (batches_.commands() > commands_in_log) batches_.EndOfTurn();  // trials have failed
  if (server_->write_drain.last_request() != drain_.answered) DrainForPause();
  tracking_.EndOfTurn();
  presence_.EndOfTurn();
  waits_.AnswerCopies();
  if (permissions_.KnowsUsers()) StoreDeclaredSettings();  // otherwise it asks in time
  stats_->blocking_keys = waits_.keys();
  stats_->group_blocking_keys = waits_.group_keys();
  stats_->timed_waits = waits_.timed();
  stats_->turns.Add(1);
  bytes_in_log_.Set(batches_.counted_bytes());
  bytes_of_reads_.Set(reads_.counted_bytes());
  turn_.End();
}

// The pause admits no new write, but trials and held commands may still enter the log.
void Dispatcher::DrainForPause() {
  const uint64_t request = server_->write_drain.last_request();
  const bool is_paused = server_->pause_mode() != PauseMode::kNone;
  if (is_paused) {
    if (reads_.has_trials() || router_.holds_commands()) {
      drain_.marked = 0;
      return;
    }
    if (std::exchange(drain_.marked, request) != request) drain_.mark = batches_.Mark();
    if (batches_.HasUnansweredBefore(drain_.mark)) return;
    if (batches_.has_undecided_writes() && std::exchange(drain_.probed, request) != request) {
      // An empty report settles them if it is applied.
      batches_.Report({replica::EncodeReport(replica::PresenceOp::kSubscribers)},
                      /*vouches=*/false, [](bool /*applied*/) {});
      drain_.mark = batches_.Mark();
      return;
    }
  }
  server_->write_drain.Drained(std::exchange(drain_.answered, request), request,
                               !is_paused || !batches_.has_undecided_writes());
}

// During an upgrade this has to wait for the last member.
void Dispatcher::StoreDeclaredSettings() {
  DeclaredSettings* settings = server_->declared_settings;
  if (settings == nullptr || settings->stored() || settings_loader_.running()) return;
  if (settings_loader_.Try([&] { settings->Store(); })) return;
  settings_loader_.Load(disk_threads(), &DeclaredSettings::Load);
}

int64_t Dispatcher::now_ms() {
  BeginTurn();
  return turn_.wall_ms();
}

void Dispatcher::Handle(replica::BatchReply&& reply) {
  BeginTurn();
  batch_replies_.Handle(reply, turn_.boot_ns());
}

void Dispatcher::Handle(replica::ReadPermission permission) {
  BeginTurn();
  TakeSettings();
  if (versions_.Handle(permission)) return;
  permissions_.Handle(permission);
  router_.Handle(permission);
  waits_.Handle(permission);
  reads_.Handle(permission);
}

bool Dispatcher::Handle(const engine::CommitEvents& events, size_t* next) {
  BeginTurn();
  for (size_t bytes = 0; *next < events.size(); ++*next) {
    if (bytes >= kMaxEventOutputBytes) return false;
    const engine::Event event = events[*next];
    for (EventListener* listener : listeners_) bytes += listener->Handle(event);
  }
  for (EventListener* listener : listeners_) listener->EndOfCommit(events.index());
  return true;
}

void Dispatcher::Unregister(Session* session) {
  server_->clients().Remove(session);
  limits_.Close(session);
  if (session->listening.monitor) server_->monitors().Remove(session->id());
  if (session->pipeline.Resume() == WaitsFor::kPause) {
    server_->blocked_clients.fetch_sub(1);
  }
  pubsub_.Forget(session);
  presence_.Close(session);
  tracking_.Close(session);
  transactions_.End(session);
}

void Dispatcher::Close(std::unique_ptr<Session> session) {
  Session* closed = session.get();
  CHECK(!closed->closed());
  closed->Close();
  reads_.streams().Close(closed);
  Unregister(closed);
  waits_.Close(closed);
  router_.Close(*closed);
  sessions_.Keep(std::move(session));
}

}  // namespace metastore::server
