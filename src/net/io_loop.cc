#include "net/io_loop.h"

#include <errno.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/os/thread.h"
#include "config/config.h"
#include "engine/reads/disk_wait.h"
#include "net/connection.h"
#include "net/event_base.h"
#include "replica/roles/disk_room.h"
#include "server/node/disk_readers.h"

namespace metastore::net {
namespace {

constexpr struct timeval kTick = {0, 100 * 1000};
constexpr struct timeval kIdleTick = {1, 10 * 1000};  // each is late enough for a sweep
// A loop that keeps waking itself must still serve its sockets and timers.
constexpr int kMaxUnpolledTurns = 16;
constexpr int64_t kSweepNs = 1000 * 1000 * 1000;
// TCP's longest pause between retransmissions. Input from an absence has arrived after it.
constexpr int64_t kMaxRetransmissionNs = 120 * kSweepNs;
// How far the totals of the node may lag behind each loop.
constexpr uint64_t kTotalStepBytes = 4 << 10;

Connection* Owner(server::Session* session) { return static_cast<Connection*>(session->owner()); }

// For an entry that the loop's thread applies inside Relay::Call. Apply cannot be suspended, so
// the thread gives up the loop before it waits for the disk.
class HandOverOnMiss final : private engine::DiskWait {
 public:
  explicit HandOverOnMiss(Relay* relay) : relay_(relay), scope_(this) {}

 private:
  void Await(const std::function<void()>& read) override {
    relay_->HandOver();
    // A thread that tools show as "io" never waits for a read.
    os::NameThread("apply");
    read();
    os::NameThread("io");
  }

  Relay* const relay_;
  const Scope scope_;
};

}  // namespace

std::vector<std::string> IoLoop::CertifiedNames(const TlsStream& stream) {
  return stream.CertifiedNames(server().config().settings()->tls_auth_clients_user);
}

IoLoop::IoLoop(server::Server* server, replica::Lane lane, const TlsCredentials* tls,
               UnreadReplies* unread, InputTurns* input_turns)
    : server_(server),
      tls_(tls),
      unread_(unread),
      input_turns_(input_turns),
      stats_(server->AddLoop()),
      dispatcher_(server, lane, stats_),
      base_(NewEventBase()),
      mailbox_([this] { Wake(); }),
      receive_buffer_(new char[kReceiveBytes]),
      unsent_(&unread->unsent_bytes, kTotalStepBytes),
      memory_(&server->client_memory, kTotalStepBytes),
      output_memory_bytes_(dispatcher_.settings().output_memory_bytes) {
  // A refusal before the first tick needs a time too, or its alarm would count as expired.
  stats_->MeasureRates(server->clock().BootNs());
  dispatcher_.SpillRepliesOf(this);
  intake_.wake = [this] { WakeByDescriptor(); };
  dispatcher_.set_wake(intake_.wake);
  CHECK(base_ != nullptr);
  CHECK_MSG(wakeup_.fd() >= 0, "out of descriptors");
  event_assign(&wake_event_, base_, wakeup_.fd(), EV_READ | EV_PERSIST | EV_ET, &OnWake, this);
  event_assign(&tick_event_, base_, -1, EV_PERSIST, &OnTick, this);
  event_assign(&deadline_event_, base_, -1, 0, &OnDeadline, this);
  CHECK_EQ(event_add(&wake_event_, nullptr), 0);
  CHECK_EQ(event_add(&tick_event_, &kTick), 0);
  dispatcher_.disk_threads().bell->Connect([this] { WakeByDescriptor(); });
}

IoLoop::~IoLoop() {
  Join();
  dispatcher_.disk_threads().bell->Connect(nullptr);
  // Sessions that were on their way here when the loop ended.
  std::vector<Message> mail;
  mailbox_.TakeAll(&mail);
  std::move(mail_.begin() + static_cast<ptrdiff_t>(next_mail_), mail_.end(),
            std::back_inserter(mail));
  for (Message& message : mail) {
    if (auto* adopted = std::get_if<Adopted>(&message)) {
      server_->clients().Remove(adopted->session.get());
      ::close(adopted->fd);
    }
  }
  listener_.reset();
  http_.reset();
  event_del(&wake_event_);
  event_del(&tick_event_);
  event_del(&deadline_event_);
  event_base_free(base_);
}

// --- any thread ------------------------------------------------------------------------------

void IoLoop::Wake() {
  if (role_.IsHere()) {
    woken_here_ = true;
  } else {
    WakeByDescriptor();
  }
}

void IoLoop::WakeByDescriptor() { wakeup_.Signal(); }

void IoLoop::Deliver(replica::BatchReply reply) {
  unread_->mailed_bytes.fetch_add(reply.bytes.size(), std::memory_order_relaxed);
  mailbox_.Put(std::move(reply));
}
SpillFile* IoLoop::SpillFileFor(size_t bytes) const {
  const bool fits = bytes + unread_->mailed_bytes + unread_->unsent_bytes <= output_memory_bytes_;
  return fits ? nullptr : spill_file();
}
bool IoLoop::HasRoomForReplies(size_t bytes) const {
  return bytes + unread_->mailed_bytes + unread_->unsent_bytes <= 2 * output_memory_bytes_;
}
void IoLoop::Deliver(replica::ReadPermission permission) { mailbox_.Put(permission); }
void IoLoop::Deliver(std::shared_ptr<const engine::CommitEvents> events) {
  if (AddWaitingEvents(events->bytes())) mailbox_.Put(std::move(events));
}
void IoLoop::Send(uint64_t session_id, const server::Push& push) {
  Sent sent{session_id, push};
  if (AddWaitingEvents(sent.bytes())) mailbox_.Put(std::move(sent));
}
bool IoLoop::AddWaitingEvents(size_t bytes) {
  MutexLock lock(events_mutex_);
  if (takes_events_) waiting_event_bytes_ += bytes;
  return takes_events_;
}
void IoLoop::TookEvents(size_t bytes) {
  MutexLock lock(events_mutex_);
  waiting_event_bytes_ -= bytes;
  events_taken_.NotifyOne();
}
void IoLoop::AwaitRoomForEvents() {
  MutexLock lock(events_mutex_);
  while (takes_events_ && !HasRoomForEvents()) {
    events_taken_.Wait(events_mutex_);
  }
}
void IoLoop::WakeForKill(uint64_t session_id) { mailbox_.Put(Kill{session_id}); }
void IoLoop::Adopt(int fd, std::unique_ptr<server::Session> session) {
  mailbox_.Put(Adopted{fd, std::move(session)});
}
void IoLoop::Post(std::function<void()> task) { mailbox_.Put(std::move(task)); }

void IoLoop::Start() {
  relay_.Start([this] { return Run(); });
}

void IoLoop::BeginStop(int64_t grace_ms) {
  Post([this, grace_ms] {
    role_.Assert();
    stopping_ = true;
    stop_deadline_ns_ = server_->clock().BootNs() + grace_ms * 1000000;
    if (listener_) listener_->Stop();
    if (http_) http_->Stop();
    cut_pipelines_ns_ = stop_deadline_ns_ - grace_ms * 1000000 / 2;
  });
}

void IoLoop::Join() { relay_.Join(); }

// --- loop thread -----------------------------------------------------------------------------

bool IoLoop::Run() {
  os::NameThread("io");
  role_.Bind();
  do {
    if (!Turn(/*may_wait=*/true)) return false;
  } while (!EndIfStopped());
  return true;
}

bool IoLoop::Step() {
  role_.Bind();
  Tick();
  return Turn(/*may_wait=*/false) && !EndIfStopped();
}

bool IoLoop::Turn(bool may_wait) {
  const bool has_more = !may_wait || !runnable_.empty() || !mail_.empty() ||
                        (woken_here_ && dispatcher_.batches().LooksForCallers()) ||
                        unpolled_turns_ >= kMaxUnpolledTurns || dispatcher_.HasRunnableReads() ||
                        (http_ != nullptr && http_->HasRunnable());
  // What this thread has told itself is taken at once: replies, above all.
  if (has_more || !woken_here_) {
    CHECK_GE(event_base_loop(base_, EVLOOP_ONCE | (has_more ? EVLOOP_NONBLOCK : 0)), 0);
    unpolled_turns_ = 0;
  } else {
    ++unpolled_turns_;
  }
  if (woken_here_ || !mail_.empty()) TakeMail();
  NoticeAbsence();
  // A stopped clock never reaches the end of a hold, so the timer ends it. Step is exempt, because
  // real time must not affect a simulation.
  if (std::exchange(clock_has_stopped_, false) && may_wait) dispatcher_.SubmitHeldBatch();
  ResumeStalled();
  if (stopping_) FinishConnections();
  if (!EndOfTurn()) return false;
  PaceTicks();
  return true;
}

// What the tick polls for follows from this loop's own events, or from a change in the cluster.
void IoLoop::PaceTicks() {
  const bool sleeps = std::exchange(has_ticked_, false) && server_->replica().intake().is_idle &&
                      dispatcher_.outstanding() == 0 && unsent_.own() == 0 && stalled_.empty() &&
                      input_turns_->first() == 0 && !guide_.HasNews() && !stopping_ &&
                      (http_ == nullptr || http_->IsIdle());
  if (std::exchange(sleeps_, sleeps) == sleeps) return;
  CHECK_EQ(event_add(&tick_event_, sleeps ? &kIdleTick : &kTick), 0);
}

bool IoLoop::EndIfStopped() {
  if (!stopping_ || (!Drained() && server_->clock().BootNs() < stop_deadline_ns_)) return false;
  {
    MutexLock lock(events_mutex_);
    takes_events_ = false;
    events_taken_.NotifyOne();
  }
  for (Connection* connection : AllConnections()) connection->Close();
  removed_.clear();
  listener_.reset();
  http_.reset();
  return true;
}

void IoLoop::NoticeAbsence() {
  const uint64_t absences = server_->replica().intake().absences;
  if (absences == dispatcher_.batches().absences()) return;
  if (listener_) listener_->EmptyQueues();
  if (http_) http_->EmptyQueues();
  dispatcher_.OnAbsence(absences);
  returned_ns_ = server_->clock().BootNs();
  for (Connection* connection : AllConnections()) connection->ReleaseIfWriting();
}

void IoLoop::ReportDrain() {
  using enum replica::HandoverPhase;
  const replica::HandoverPhase phase = dispatcher_.handover_phase();
  const bool is_idle = phase != kNone && dispatcher_.batches().is_idle() &&
                       (phase == kDraining || !server_->queued_wait_ids.is_vouching()) &&
                       std::ranges::none_of(AllConnections(), &Connection::IsInsideWrite);
  intake_.idle_in.store(is_idle ? phase : kNone, std::memory_order_relaxed);
}

void IoLoop::FinishConnections() {
  const bool is_late = server_->clock().BootNs() >= cut_pipelines_ns_;
  for (Connection* connection : AllConnections()) {
    if (connection->session()->is_dismissed()) continue;
    if (is_late || !connection->IsInsideWrite()) connection->Dismiss("this node is shutting down");
  }
}

std::vector<Connection*> IoLoop::AllConnections() const {
  std::vector<Connection*> all;
  all.reserve(connections_.size());
  for (const auto& [id, connection] : connections_) all.push_back(connection.get());
  return all;
}

bool IoLoop::Drained() const {
  return connections_.empty() && dispatcher_.outstanding() == 0 &&
         (http_ == nullptr || http_->requests() == 0);
}

// The event is edge-triggered, so each write reports it, and the counter need not be read.
void IoLoop::OnWake(evutil_socket_t, short, void* self) {
  auto* loop = static_cast<IoLoop*>(self);
  loop->role_.Assert();
  loop->wakeup_.ClearAfterEdge();
  loop->dispatcher_.disk_threads().bell->Reset();
  loop->TakeMail();
}

void IoLoop::TakeMail() {
  woken_here_ = false;
  if (!TakeLeftMail()) return;
  mailbox_.TakeAll(&mail_);
  next_mail_ = 0;
  TakeLeftMail();
}

bool IoLoop::TakeLeftMail() {
  for (; next_mail_ < mail_.size(); ++next_mail_) {
    if (!Take(mail_[next_mail_])) return false;
  }
  mail_.clear();
  next_mail_ = 0;
  return true;
}

bool IoLoop::Take(Message& message) {
  if (auto* reply = std::get_if<replica::BatchReply>(&message)) {
    taken_reply_bytes_ += reply->bytes.size();
    dispatcher_.Handle(std::move(*reply));
  } else if (auto* permission = std::get_if<replica::ReadPermission>(&message)) {
    dispatcher_.Handle(*permission);
  } else if (auto* events = std::get_if<std::shared_ptr<const engine::CommitEvents>>(&message)) {
    return TakeEvents(**events);
  } else if (auto* sent = std::get_if<Sent>(&message)) {
    TakeSent(*sent);
  } else if (auto* adopted = std::get_if<Adopted>(&message)) {
    uint64_t id = adopted->session->id();
    bool killed = adopted->session->signals.kill_requested;
    auto connection = std::make_unique<Connection>(
        this, adopted->fd,
        adopted->session->identity.by_tls
            ? tls_->AcceptClient(adopted->fd, server().settings()->tls_auth_clients)
            : nullptr,
        std::move(adopted->session));
    Connection* added = connection.get();
    connections_.emplace(id, std::move(connection));
    added->Start();
    if (killed || stopping_) added->Close();
  } else if (auto* kill = std::get_if<Kill>(&message)) {
    auto found = connections_.find(kill->session_id);
    if (found == connections_.end()) {
      if (http_) http_->Tick();  // it may be a long poll
    } else if (found->second->session()->signals.kill_requested) {
      found->second->Kill();
    } else if (!found->second->closed()) {
      dispatcher_.Unblock(found->second->session());
    }
  } else {
    std::get<std::function<void()>>(message)();
  }
  return true;
}

bool IoLoop::TakeEvents(const engine::CommitEvents& events) {
  if (!dispatcher_.Handle(events, &next_event_)) return false;
  next_event_ = 0;
  TookEvents(events.bytes());
  return true;
}

void IoLoop::TakeSent(const Sent& sent) {
  const auto found = connections_.find(sent.session_id);
  if (found != connections_.end() && !found->second->closed()) {
    dispatcher_.Deliver(found->second->session(), sent.push);
  }
  TookEvents(sent.bytes());
}

void IoLoop::ResumeStalled() {
  for (Connection* connection : runnable_) connection->Resume();
  runnable_.clear();
  if (http_) http_->Retry();
}

IoLoop::LargestClient IoLoop::FindLargestClient(
    const std::function<uint64_t(const server::Session&)>& size_of) const {
  LargestClient largest;
  server_->clients().VisitAll([&](const server::Session& client) {
    if (const uint64_t bytes = size_of(client); bytes > largest.bytes) {
      largest = {client.id(), bytes};
    }
  });
  return largest;
}

void IoLoop::CountShared() {
  const uint64_t before = std::exchange(shared_bytes_, dispatcher_.shared_bytes());
  if (before == shared_bytes_) return;
  unread_->shared_bytes += shared_bytes_;
  AddUnsent(before, shared_bytes_);
  AddMemory(before, shared_bytes_);
  unread_->shared_bytes -= before;
}

uint64_t IoLoop::TotalFor(const Connection* client, const SharedTotal& total) const {
  const uint64_t shared_before = unread_->shared_bytes;
  const uint64_t bytes = total.total();
  if (client != nullptr && client->has_shared_messages()) return bytes;
  return bytes - std::min(bytes, std::max<uint64_t>(shared_before, unread_->shared_bytes));
}

void IoLoop::LimitUnsent() {
  const uint64_t limit = 2 * static_cast<uint64_t>(dispatcher_.settings().output_memory_bytes);
  for (CountShared(); unsent_.total() > limit && unsent_.own() > 0; CountShared()) {
    if (http_ != nullptr && http_->Spill()) continue;
    if (http_ != nullptr) unread_->most_http_bytes = http_->MostUnsent();
    const LargestClient largest = FindLargestClient(
        [](const server::Session& client) -> uint64_t { return client.usage.output_memory; });
    const auto found = connections_.find(largest.id);
    if (found != connections_.end() && found->second->Spill()) continue;
    // One client may have a string of any length to receive: else nobody could ever read that.
    const uint64_t most = std::max<uint64_t>(largest.bytes, unread_->most_http_bytes);
    const bool is_largest = found != connections_.end() && largest.bytes == most;
    if (TotalFor(is_largest ? found->second.get() : nullptr, unsent_) <=
        limit + std::min<uint64_t>(most, commands::kMaxStringBytes))
      return;
    if (http_ != nullptr && http_->CloseWorstReader(largest.bytes)) continue;
    if (!is_largest) return;
    log::warn(
        "client {} {} closed: unread replies exceed twice output-memory and it holds the most, {} "
        "bytes",
        largest.id, found->second->session()->identity.peer_address, found->second->unsent());
    stats_->output_limit_disconnections.Add(1);
    found->second->Close();
  }
  if (http_ != nullptr && unread_->most_http_bytes != 0) unread_->most_http_bytes = 0;
}

bool IoLoop::IsMemoryNearlyFull() const {
  role_.Assert();
  const uint64_t limit = dispatcher_.settings().client_memory_bytes;
  return limit > 0 && memory_.total() > limit - limit / 16;
}

bool IoLoop::IsMemoryShort(uint64_t quarters, uint64_t more_bytes) const {
  role_.Assert();
  const uint64_t limit = dispatcher_.settings().client_memory_bytes;
  const uint64_t of_http = input_turns_->http_bytes;
  const uint64_t exempt = input_turns_->exempt_bytes + of_http - std::min(of_http, limit / 4);
  return limit > 0 && memory_.total() + more_bytes > limit / 4 * quarters + exempt;
}

void IoLoop::LimitMemory() {
  const uint64_t tracked = dispatcher_.tracking_bytes();
  if (tracked != tracking_bytes_) AddMemory(std::exchange(tracking_bytes_, tracked), tracked);
  const server::Settings& settings = dispatcher_.settings();
  if (settings.client_memory_bytes == 0 ||
      std::cmp_less_equal(memory_.total(), settings.client_memory_bytes))
    return;
  // The client whose turn it is has a limit of its own.
  const auto allowed = [&] {
    return settings.client_memory_bytes + input_turns_->exempt_bytes + input_turns_->http_bytes;
  };
  const auto is_over = [&] { return memory_.total() > allowed(); };
  for (CountShared(); is_over(); CountShared()) {
    // Clients without a user count as one, so that a crowd of them cannot displace a user.
    uint64_t anonymous_bytes = 0;
    LargestClient anonymous;
    LargestClient largest = FindLargestClient([&](const server::Session& client) -> uint64_t {
      if (client.usage.is_anonymous) {
        anonymous_bytes += client.memory();
        if (client.memory() > anonymous.bytes) anonymous = {client.id(), client.memory()};
      }
      const bool is_exempt = client.id() == input_turns_->first() && input_turns_->exempt_bytes > 0;
      return client.no_evict || is_exempt ? 0 : client.memory();
    });
    if (anonymous_bytes > largest.bytes) largest = anonymous;
    const auto found = connections_.find(largest.id);
    // Another loop may have closed a client in the meantime.
    if (found == connections_.end() || !is_over()) return;
    if (found->second->Spill()) continue;
    if (TotalFor(found->second.get(), memory_) <= allowed()) return;
    log::warn(
        "client {} {} closed: clients exceed maxmemory-clients and it holds the most, {} bytes",
        largest.id, found->second->session()->identity.peer_address, largest.bytes);
    stats_->evicted_clients.Add(1);
    found->second->Close();
  }
}

void IoLoop::SendReplies() {
  CountShared();
  dispatcher_.TakeDirty(&dirty_);
  for (server::Session* session : dirty_) {
    if (session->kind() == server::SessionKind::kHttp) {
      http_->OnReply(session);
    } else {
      Owner(session)->Flush();
    }
  }
  if (taken_reply_bytes_ > 0) unread_->mailed_bytes -= std::exchange(taken_reply_bytes_, 0);
  LimitUnsent();
}

bool IoLoop::EndOfTurn() {
  LimitMemory();  // first: whoever waited behind a client that is closed may have its turn now
  dispatcher_.EndOfTurn();
  const int64_t follow_ns = dispatcher_.batches().OthersFollowUntil();
  ArmDeadline(std::min(follow_ns, dispatcher_.next_deadline_ns()));
  const bool is_last = follow_ns == INT64_MAX;
  const bool is_idle = is_last && dispatcher_.batches().all_wait() && relay_.has_standby();
  if (is_last && !is_idle) server_->replica().EndTurn(false);
  SendReplies();
  ReportDrain();
  // This thread syncs the log itself. If the disk hangs, clients still need their timeouts.
  const auto end_turn = [this] {
    const HandOverOnMiss on_miss(&relay_);
    server_->replica().EndTurn(true);
  };
  if (is_idle && !relay_.Call(end_turn)) {
    WakeByDescriptor();
    return false;
  }
  handshakes_ = 0;
  output_memory_bytes_.store(dispatcher_.settings().output_memory_bytes, std::memory_order_relaxed);
  dispatcher_.set_reads_avoid_log(spill_file() != nullptr &&
                                  spill_file()->used_bytes() / 2 > output_memory_bytes_);
  // A closed connection leaves the lists before it is deleted.
  size_t kept = 0;
  for (Connection* connection : stalled_) {
    if (connection->closed() || !connection->stalled()) continue;
    if (connection->MayServe()) {
      runnable_.push_back(connection);
    } else {
      connection->WatchInput();
      stalled_[kept++] = connection;
    }
  }
  stalled_.resize(kept);
  removed_.clear();
  dispatcher_.Rest();
  return true;
}

void IoLoop::AddStalled(Connection* connection) {
  role_.Assert();
  stalled_.push_back(connection);
}

void IoLoop::AddUnsent(size_t before, size_t after) {
  role_.Assert();
  unsent_.Set(unsent_.own() + after - before);
}

void IoLoop::AddMemory(uint64_t before, uint64_t after) {
  role_.Assert();
  memory_.Set(memory_.own() + after - before);
}

bool IoLoop::TooMuchUnsent() const {
  role_.Assert();
  return std::cmp_greater(unsent_.total(), dispatcher_.settings().output_memory_bytes);
}

void IoLoop::Remove(Connection* connection) {
  role_.Assert();
  auto found = connections_.find(connection->session()->id());
  CHECK(found != connections_.end());
  removed_.push_back(std::move(found->second));
  connections_.erase(found);
}

// The turn that follows ends the waits whose time has come.
void IoLoop::OnDeadline(evutil_socket_t, short, void* self) {
  auto* loop = static_cast<IoLoop*>(self);
  loop->armed_deadline_ns_ = INT64_MAX;
  loop->clock_has_stopped_ = loop->server_->clock().BootNs() == loop->armed_at_ns_;
}

void IoLoop::ArmDeadline(int64_t deadline_ns) {
  if (deadline_ns == armed_deadline_ns_) return;
  armed_deadline_ns_ = deadline_ns;
  if (deadline_ns == INT64_MAX) {
    event_del(&deadline_event_);
    return;
  }
  armed_at_ns_ = server_->clock().BootNs();
  // Not earlier than the deadline.
  const int64_t wait_us = (std::max<int64_t>(0, deadline_ns - armed_at_ns_) + 999) / 1000;
  struct timeval wait;
  wait.tv_sec = wait_us / 1'000'000;
  wait.tv_usec = wait_us % 1'000'000;
  CHECK_EQ(event_add(&deadline_event_, &wait), 0);
}

void IoLoop::OnTick(evutil_socket_t, short, void* self) {
  auto* loop = static_cast<IoLoop*>(self);
  loop->role_.Assert();
  loop->has_ticked_ = true;
  loop->Tick();
  if (loop->http_) loop->http_->Tick();
}

void IoLoop::Tick() {
  int64_t now_ns = server_->clock().BootNs();
  if (guide_.HasNews()) guide_.Tell(AllConnections());
  if (input_turns_->first() != 0) {
    for (Connection* connection : AllConnections()) connection->ReviewRequest();
  }
  if (std::exchange(keeps_replies_, false)) {
    for (Connection* connection : AllConnections()) connection->ReviewKeptReplies();
  }
  if (now_ns - last_sweep_ns_ < kSweepNs) return;
  last_sweep_ns_ = now_ns;
  stats_->MeasureRates(now_ns);
  for (Connection* connection : AllConnections()) connection->Sweep(dispatcher_.now_ms());
  if (returned_ns_ != 0 && now_ns - returned_ns_ > kMaxRetransmissionNs) {
    returned_ns_ = 0;
    for (Connection* connection : AllConnections()) {
      server::Pipeline& pipeline = connection->session()->pipeline;
      const uint64_t absences = dispatcher_.batches().absences();
      if (pipeline.Predates(absences)) pipeline.OnPresent(absences);
    }
  }
  const bool is_cut_off = guide_.CheckCutOff();
  // Lettuce and fred ask only the first Sentinel that accepts their connection.
  if (listener_) listener_->RefuseSentinelClients(is_cut_off);
  if (is_cut_off) guide_.Release(AllConnections());
}

// --- IoLoops ---------------------------------------------------------------------------------

IoLoops::IoLoops(server::Server* server, const IoOptions& options)
    : server_(server), options_(options), settings_(server->settings()) {
  if (options.tls != nullptr) {
    server->certificate_expiry_s = [tls = options.tls] { return tls->ExpiryTimeS(); };
  }
  if (Result<std::shared_ptr<SpillFile>> file = SpillFile::Open(settings_->data_dir); file.ok()) {
    unread_.file = std::move(*file);
    const auto reserve = static_cast<uint64_t>(settings_->disk_reserve_bytes);
    unread_.file->KeepFree(replica::LogFloorBytes(reserve), reserve);
  } else {
    log::warn("unread replies cannot be moved to disk: {}", file.status().message());
  }
  for (int i = 0; i < settings_->io_threads; ++i) {
    auto lane = static_cast<replica::Lane>(i);
    loops_.push_back(std::make_unique<IoLoop>(server, lane, options.tls, &unread_, &input_turns_));
    server->replica().SetLane(lane, loops_.back().get());
  }
}

IoLoops::~IoLoops() {
  if (running_) Stop(0);
}

Status IoLoops::Open(const char* flag, int64_t port, int* bound, std::vector<int>* sockets) {
  if (port <= 0) return Status::Ok();
  *bound = options_.takes_free_ports ? 0 : static_cast<int>(port);
  Result<std::vector<int>> opened =
      OpenListeningSockets(settings_->bind, bound, static_cast<int>(settings_->tcp_backlog));
  if (!opened.ok()) {
    return Status::IoError(opened.status().message() + "; see " + flag + " and --bind");
  }
  *sockets = std::move(*opened);
  return Status::Ok();
}

Status IoLoops::Start() {
  if (settings_->HasOnlyUnixSocket() &&
      (settings_->HasSentinelPort() || settings_->balancer_port != 0)) {
    return Status::InvalidArgument(
        "sentinel-port and balancer-port would bypass the permissions of unixsocket; remove them, "
        "or set redis-port or tls-port");
  }
  std::vector<int> redis_sockets, tls_sockets, sentinel_sockets, balancer_sockets, http_sockets;
  int bound = 0;
  Status opened = Open("--redis-port", settings_->redis_port, &redis_port_, &redis_sockets);
  if (opened.ok()) opened = Open("--tls-port", settings_->tls_port, &tls_port_, &tls_sockets);
  if (opened.ok()) {
    opened = Open("--sentinel-port", settings_->sentinel_port, &bound, &sentinel_sockets);
  }
  if (opened.ok()) {
    opened = Open("--balancer-port", settings_->balancer_port, &bound, &balancer_sockets);
  }
  if (opened.ok() && !settings_->unixsocket.empty()) {
    const auto mode =
        static_cast<mode_t>(std::strtoul(settings_->unixsocketperm.c_str(), nullptr, 8));
    Result<int> socket =
        OpenUnixSocket(settings_->unixsocket, mode, static_cast<int>(settings_->tcp_backlog));
    if (socket.ok()) redis_sockets.push_back(*socket);
    opened = socket.status();
  }
  if (opened.ok()) opened = Open("--port", settings_->http_port, &http_port_, &http_sockets);
  if (!opened.ok()) {
    for (int fd : redis_sockets) ::close(fd);
    for (int fd : tls_sockets) ::close(fd);
    for (int fd : sentinel_sockets) ::close(fd);
    for (int fd : balancer_sockets) ::close(fd);
    return opened;
  }
  IoLoop* home = loops_[0].get();
  std::vector<IoLoop*> all;
  for (auto& loop : loops_) all.push_back(loop.get());
  auto listener = std::make_unique<Listener>(server_, home, all, redis_sockets, tls_sockets);
  const bool has_only_tls = redis_port_ == 0 && tls_port_ != 0;
  listener->Add(sentinel_sockets, has_only_tls, server::ClientPort::kSentinel);
  listener->Add(balancer_sockets, has_only_tls, server::ClientPort::kBalancer);
  home->set_listener(std::move(listener));
  // A shard serves the requests that other shards forward even without a port of its own.
  home->set_http(std::make_unique<HttpServer>(home, http_sockets, options_.http_connections,
                                              settings_->tls_http ? options_.tls : nullptr));
  server_->redis_port = redis_port_;
  server_->tls_port = tls_port_;
  server_->http_port = http_port_;
  running_ = true;
  for (auto& loop : loops_) loop->Start();
  return Status::Ok();
}

void IoLoops::Stop(int64_t grace_ms) {
  CHECK(running_);
  running_ = false;
  // The accepting loop first: afterwards no connection is handed to the others.
  for (auto& loop : loops_) loop->BeginStop(grace_ms);
  for (auto& loop : loops_) loop->Join();
  server_->disk_readers().AwaitIdle();
  if (!settings_->unixsocket.empty()) RemoveUnusedSocket(settings_->unixsocket);
}

}  // namespace metastore::net
