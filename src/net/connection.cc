#include "net/connection.h"

#include <errno.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/os/sockets.h"
#include "base/queue_bytes.h"
#include "commands/core/errors.h"
#include "disk/storage.h"
#include "net/io_loop.h"
#include "resp/refusal.h"
#include "server/node/disk_readers.h"

namespace metastore::net {
namespace {

// The limits for clients do not apply to other shards, whose messages wrap values of any size.
constexpr uint64_t kMaxShardMessageBytes = resp::kDefaultMaxBulkBytes + (1 << 20);

// Received for one command in one turn, so that one client's large value leaves others their turn.
constexpr size_t kMaxReceiveBytes = 4 << 20;
// The backlog that any client may have, even before it has logged in.
constexpr size_t kSmallBacklogBytes = 256 << 10;
// Fewer unread bytes than these are not worth a write to disk.
constexpr size_t kMinSpillBytes = 16 << 10;
// Closing with unread input resets the connection, and the client might lose its last replies. So
// input is discarded for this long first.
constexpr int64_t kLingerMs = 2000;
// During an outage, a command that has taken this long is held up by it.
constexpr int64_t kStorageWaitMs = 500;
constexpr size_t kLargeCommandBytes = 1 << 20;
// The rest of a failed pipeline may still be in the client's send buffer, which can be this large.
constexpr uint64_t kRefusedAheadBytes = 4 << 20;
// Libraries send a pipeline in several parts only from this size on, and its next part follows
// within this time.
constexpr uint64_t kSplitPipelineBytes = 1 << 10;
constexpr int64_t kPipelineGapMs = 100;
// Beyond this size, the client may still be sending although the socket is empty.
constexpr uint64_t kLongPipelineBytes = 64 << 10;
// How long a dismissed client may keep sending, and how long a killed client stays at most.
constexpr int64_t kMaxDismissalMs = 5000;
constexpr int64_t kMaxKillMs = 1000;
// While memory is short, a client needs its turn to hold more of a request than this.
constexpr size_t kSmallRequestBytes = 4 << 10;
// It keeps the turn as long as it sends this much in each period. While it is exempt from a limit
// that clients exceed, losing the turn would close it, so the period is longer.
constexpr uint64_t kTurnProgressBytes = 64 << 10;
constexpr int64_t kTurnPeriodMs = 1000;
constexpr int64_t kExemptTurnPeriodMs = 10'000;
// A client is slow if the node still waits for its bytes after it has been read for this long.
constexpr int64_t kSlowTurnMs = 200;
// Larger replies do not wait for a later write, so that the client works on them during its sync.
constexpr size_t kMaxKeptReplyBytes = 32 << 10;

bool ShouldRetry() { return errno == EAGAIN || errno == EINTR; }

constexpr int64_t kLongRateWaitNs = 500'000'000;

bool WaitsForNode(const server::Session& session) {
  using enum server::WaitsFor;
  const server::WaitsFor cause = session.pipeline.waits_for();
  return cause == kIntake || cause == kRate || cause == kSpace || cause == kRoomInLog;
}

bool RunsScript(const server::Session& session) {
  return session.in_flight.job != nullptr && session.in_flight.job->runs_script();
}

}  // namespace

Connection::Connection(IoLoop* loop, int fd, std::unique_ptr<TlsStream> tls,
                       std::unique_ptr<server::Session> session)
    : loop_(loop), fd_(fd), tls_(std::move(tls)), session_(std::move(session)) {
  session_->set_owner(this);
  handshake_began_ms_ = session_->usage.created_ms;
  if (tls_ == nullptr) {
    AssignEvents(&OnReadable, &OnWritable);
  } else {
    AssignEvents(&OnHandshake, &OnHandshake);
  }
}

Connection::~Connection() { CHECK_MSG(fd_ < 0, "connection deleted while open"); }

void Connection::AssignEvents(event_callback_fn on_readable, event_callback_fn on_writable) {
  event_assign(&read_event_, loop_->base(), fd_, EV_READ | EV_PERSIST, on_readable, this);
  event_assign(&write_event_, loop_->base(), fd_, EV_WRITE | EV_PERSIST, on_writable, this);
}

void Connection::Start() {
  SetReading(true);
  // A client that was refused on arrival has the reason in its output.
  if (tls_ == nullptr || tls_->established()) SetWriting(session_->close_after_reply);
}

void Connection::SetReading(bool on) {
  if (reading_ == on) return;
  reading_ = on;
  CHECK_EQ(on ? event_add(&read_event_, nullptr) : event_del(&read_event_), 0);
}

void Connection::SetWriting(bool on) {
  if (writing_ == on) return;
  writing_ = on;
  CHECK_EQ(on ? event_add(&write_event_, nullptr) : event_del(&write_event_), 0);
}

void Connection::OnReadable(evutil_socket_t, short, void* self) {
  auto* connection = static_cast<Connection*>(self);
  connection->loop_->role().Assert();
  // An UNSUBSCRIBE must not overtake a message whose publisher already has its reply.
  if (connection->session_->listening.subscriptions() > 0) connection->loop_->TakeWaitingEvents();
  connection->Receive();
}

void Connection::OnWritable(evutil_socket_t, short, void* self) {
  auto* connection = static_cast<Connection*>(self);
  connection->loop_->role().Assert();
  connection->Flush();
}

void Connection::OnHandshake(evutil_socket_t, short, void* self) {
  auto* connection = static_cast<Connection*>(self);
  connection->loop_->role().Assert();
  connection->ShakeHands();
}

void Connection::ShakeHands() {
  // Those that are left have their turn in the next ones, as their sockets stay ready.
  if (closed()) return;
  if (!tls_->begun()) {
    // What it waits for this node does not count.
    handshake_began_ms_ = loop_->dispatcher().now_ms();
    if (!loop_->TakeHandshake()) return;
  }
  const TlsStream::Handshake state = tls_->ShakeHands();
  if (state == TlsStream::Handshake::kFailed) {
    log::debug("client {} {} closed: the TLS handshake failed: {}", session_->id(),
               session_->identity.peer_address,
               tls_->error().empty() ? "it closed the connection" : tls_->error());
    return Close();
  }
  SetReading(state == TlsStream::Handshake::kWantsRead);
  SetWriting(state == TlsStream::Handshake::kWantsWrite);
  if (state != TlsStream::Handshake::kDone) return;
  session_->login.certified_names = loop_->CertifiedNames(*tls_);
  AssignEvents(&OnReadable, &OnWritable);
  Start();
}

// The end of the input may have come with the bytes before it.
void Connection::ReceiveTlsEnd() {
  if (tls_ != nullptr && tls_->ended()) Receive();
}

void Connection::Receive() {
  if (closed()) return;
  if (IsAbandoned()) return Close();
  if (session_->close_after_reply) return DiscardInput();
  if (stalled_ || !MayServe()) return ReceiveWhileStalled();
  const bool is_short = IsMemoryShort();
  if (is_short && !TakeTurn()) {
    awaits_turn_ = true;
    SetReading(false);
    return Stall();
  }
  bool own_buffer = !input_.empty();
  if (own_buffer && !input_.Restore()) return Close();
  char* to = loop_->receive_buffer();
  size_t room = kReceiveBytes;
  if (own_buffer) {
    // At most as much again as has arrived, so that an announced length costs nothing.
    size_t wanted = std::min(
        {parser_.bytes_wanted(), std::max(input_.size(), kMinInputBytes), kMaxReceiveBytes});
    to = input_.Reserve(std::max(wanted, tls_ == nullptr ? 1024 : TlsStream::kLeastRoom));
    room = std::min(input_.room(), kMaxReceiveBytes);
  }
  if (is_short) {
    // Little of the next request is read, because that may have to wait.
    const size_t most = MaySend() ? parser_.bytes_wanted() + kMinInputBytes : kSmallRequestBytes;
    room = std::min(room, std::max(most, tls_ == nullptr ? 0 : TlsStream::kLeastRoom));
  }
  const std::string_view bytes = ReceiveInto(to, room);
  if (bytes.empty()) {
    if (!own_buffer || closed()) return;
    // The buffer may have grown for a TLS record that is not complete yet.
    if (is_short && !in_turns_) input_.Shrink();
    return Publish();
  }
  if (own_buffer) {
    input_.Filled(bytes.size());
    size_t consumed = Parse(input_.view());
    if (closed()) return;
    input_.Consume(consumed);
  } else {
    size_t consumed = Parse(bytes);
    if (closed()) return;
    if (!session_->close_after_reply) input_.Append(bytes.substr(consumed));
    // On a busy connection, Flush may never find the socket empty.
    if (session_->pipeline.refusal() != nullptr) ReviewRefusal(bytes.size() < kSmallRequestBytes);
  }
  if (is_short && !in_turns_) input_.Shrink();
  Publish();
  if (std::cmp_greater(input_.size(), loop_->dispatcher().settings().client_query_buffer_bytes) &&
      !session_->login.is_shard) {
    return CloseForInput("its query buffer exceeds client-query-buffer-limit");
  }
  ReceiveTlsEnd();
}

// The next read may double the buffer, and other loops may do the same at that moment.
bool Connection::IsMemoryShort(uint64_t quarters) const {
  constexpr uint64_t kBuffersGrowingAtOnce = 8;
  return loop_->IsMemoryShort(quarters,
                              kBuffersGrowingAtOnce * std::max(input_.capacity(), input_.size()));
}

bool Connection::TakeTurn() {
  if (in_turns_) return MaySend();
  // TLS yields whole records of up to 16 KB, so a large one has to wait in the socket.
  const uint64_t coming = tls_ == nullptr ? 0 : tls_->undecrypted_bytes() + BytesInSocket();
  const uint64_t bytes = input_.size() + session_->usage.transaction_bytes + coming;
  if (bytes < kSmallRequestBytes || !session_->login.authenticated) return true;
  in_turns_ = true;
  commands_before_turn_ = session_->usage.commands;
  turn_began_ms_ = progress_ms_ = loop_->dispatcher().now_ms();
  ticket_ = loop_->input_turns().Join(session_->id(), [loop = loop_] { loop->Post([] {}); });
  return MaySend();
}

bool Connection::HasTurn() const {
  return in_turns_ && loop_->input_turns().first() == session_->id();
}

bool Connection::MaySend() {
  if (!in_turns_) return false;
  InputTurns& turns = loop_->input_turns();
  if (HasTurn() || (turns.IsNearFront(ticket_) && !IsMemoryShort(3))) return true;
  const uint64_t request = input_.size() + parser_.bytes_wanted() + kReceiveBytes;
  // A modest request that has arrived does not wait for larger ones. Half of the last quarter of
  // the memory is for those.
  const uint64_t eighth = loop_->dispatcher().settings().client_memory_bytes / 8;
  if (request + session_->usage.transaction_bytes <= 2 * kReceiveBytes &&
      !loop_->IsMemoryShort(4, eighth + request) && parser_.bytes_wanted() <= BytesInSocket()) {
    return true;
  }
  // The request, as far as it is announced, must fit twice. That covers the growth of its buffer,
  // and leaves memory for smaller requests if this one turns out to be too large.
  const uint64_t growth = std::max<uint64_t>(2 * request, input_.capacity()) - input_.capacity();
  // A transaction with little left to read needs less. If it waited, the next ones would also stop
  // half way, and none would free its memory.
  uint64_t reserve = session_->usage.transaction_bytes;
  if (reserve > eighth / 8) reserve = std::clamp(BytesInSocket(), eighth / 8, reserve);
  if (!loop_->IsMemoryShort(4, growth + reserve + parser_.memory())) {
    return turns.TakeSecondTurn(session_->id());
  }
  turns.PassSecondTurn(session_->id());
  return false;
}

void Connection::ReviewTurn(int64_t now_ms) {
  if (session_->usage.commands != commands_before_turn_ && session_->usage.queued_commands < 0) {
    input_.Shrink();
    return LeaveTurns();
  }
  const bool waits_for_node =
      awaits_turn_ || (stalled_ && !WaitsForReader() && !session_->usage.blocked);
  if (waits_for_node || session_->usage.bytes_in >= progress_bytes_ + kTurnProgressBytes) {
    progress_ms_ = now_ms;
    progress_bytes_ = session_->usage.bytes_in;
  }
  if (!waits_for_node && now_ms - turn_began_ms_ >= kSlowTurnMs && BytesInSocket() == 0) {
    if (HasTurn()) loop_->input_turns().first_is_slow = true;
    loop_->input_turns().PassSecondTurn(session_->id());
  }
  const bool is_exempt = HasTurn() && loop_->IsMemoryNearlyFull();
  if (now_ms - progress_ms_ >= (is_exempt ? kExemptTurnPeriodMs : kTurnPeriodMs)) LeaveTurns();
}

void Connection::ReviewRequest() {
  // With a limit that the operator has chosen, the client is closed when that is reached.
  const bool may_spill = !stalled_ && !input_.empty() && session_->login.authenticated &&
                         loop_->dispatcher().settings().is_client_memory_auto &&
                         BytesInSocket() == 0;
  if (may_spill && input_.SpillIfPaused(loop_->spill_file(), loop_->dispatcher().now_ms())) {
    LeaveTurns();
    loop_->input_turns().first_is_slow = true;  // The next one may have paused too.
  }
  if (may_spill || in_turns_) Publish();
}

void Connection::LeaveTurns() {
  if (std::exchange(in_turns_, false)) loop_->input_turns().Leave(session_->id());
  awaits_turn_ = false;
}

std::string_view Connection::ReceiveInto(char* to, size_t room) {
  const ssize_t n = net::Receive(fd_, tls_.get(), to, room);
  if (n > 0) {
    loop_->stats().CountReceived(static_cast<uint64_t>(n));
    session_->usage.bytes_in.Add(static_cast<uint64_t>(n));
    return {to, static_cast<size_t>(n)};
  }
  if (n == 0) {
    // The client may still read: what it sent is answered first.
    input_ended_ = true;
    SetReading(false);
    CloseIfDone();
  } else if (!ShouldRetry()) {
    Close();
  }
  return {};
}

void Connection::ReceiveWhileStalled() {
  Stall();
  // A stall ends within microseconds as a rule, so the event is taken off only when bytes come.
  if (input_ended_ || !MustReadAhead()) return SetReading(false);
  busy_ms_ = loop_->dispatcher().now_ms();
  if (ShouldSetRepliesAside()) {
    set_aside_.Splice(&session_->replies.output());
    return;
  }
  if (IsBacklogFull()) {
    // It could disconnect unnoticed and then be given what others wait for.
    if (session_->usage.blocked) {
      return CloseForInput(
          "it is blocked, and its further input reaches client-query-buffer-limit or "
          "maxmemory-clients");
    }
    return SetReading(false);
  }
  const std::string_view bytes = ReceiveInto(loop_->receive_buffer(), kReceiveBytes);
  if (closed()) return;
  if (IsAbandoned()) return Close();
  backlog_.Append(bytes);
  Publish();
}

uint64_t Connection::BytesInSocket() const {
  int bytes = 0;
  return ::ioctl(fd_, FIONREAD, &bytes) == 0 ? static_cast<uint64_t>(bytes) : 0;
}

void Connection::ReviewRefusal(bool socket_was_emptied) {
  if (session_->in_flight.trials > 0) return;  // it covers them as if they were still input
  const uint64_t unread = socket_was_emptied ? 0 : BytesInSocket();
  const uint64_t unparsed = input_.size() + backlog_.bytes();
  if (refusal_ends_at_ == 0)
    refusal_ends_at_ = session_->usage.bytes_in + unread + kRefusedAheadBytes;
  if (unread + unparsed > 0 && session_->usage.bytes_in - unparsed < refusal_ends_at_) return;
  session_->pipeline.EndRefusal();
  refusal_ends_at_ = 0;
}

bool Connection::HasUnreadInput() const {
  return !input_.empty() || !backlog_.empty() || BytesInSocket() > 0;
}

bool Connection::IsPipelineAnswered(int64_t now_ms) const {
  if (session_->replies.has_slots() || !input_.empty() || !backlog_.empty() ||
      session_->is_dismissed())
    return false;
  // Asking the kernel after every short request would cost too much.
  const bool may_go_on = session_->usage.bytes_in - pipeline_began_at_ >= kSplitPipelineBytes ||
                         now_ms - session_->usage.last_command_ms >= kPipelineGapMs;
  return !may_go_on || BytesInSocket() == 0;
}

void Connection::ReviewDismissal() {
  const int64_t now_ms = loop_->dispatcher().now_ms();
  if (dismissed_ms_ < 0) pipeline_began_at_ = session_->usage.bytes_in;
  const bool owes_replies = session_->replies.has_slots() || !backlog_.empty();
  if (dismissed_ms_ < 0 || (owes_replies && !session_->signals.kill_requested))
    dismissed_ms_ = now_ms;
  if (session_->close_after_reply) return;
  const bool is_sending = session_->usage.bytes_in - pipeline_began_at_ >= kLongPipelineBytes &&
                          now_ms - session_->usage.last_command_ms < kPipelineGapMs;
  if ((is_sending || HasUnreadInput()) && now_ms - dismissed_ms_ < kMaxDismissalMs) return;
  session_->close_after_reply = true;
}

void Connection::DiscardInput() {
  const ssize_t n = ::recv(fd_, loop_->receive_buffer(), kReceiveBytes, 0);
  if (n < 0 && !ShouldRetry()) return Close();
  has_discarded_ = has_discarded_ || n > 0;
  if (n != 0) return;
  input_ended_ = true;
  SetReading(false);
  CloseIfDone();
}

// Whether no further command runs before the client reads.
bool Connection::WaitsForReader() const {
  return writing_ && (session_->replies.output().bytes() > server::kMaxReplyBytes / 2 ||
                      (unsent_ >= kMinSpillBytes && loop_->TooMuchUnsent()));
}

bool Connection::MustReadAhead() const {
  // Most first tries succeed at once, so little is read behind one.
  if (session_->waiter != nullptr && backlog_.bytes() < kSmallBacklogBytes) return true;
  return session_->usage.blocked || session_->pipeline.waits_for() == server::WaitsFor::kPause ||
         RunsScript(*session_) || WaitsForReader() || WaitsForStorage();
}

// Of requests and replies, whichever takes less room grows first.
bool Connection::ShouldSetRepliesAside() const {
  return session_->login.authenticated && WaitsForReader() && !session_->replies.output().empty() &&
         std::cmp_less(unread_bytes(), loop_->dispatcher().settings().output_memory_bytes) &&
         (unread_bytes() < backlog_.bytes() || IsBacklogFull());
}

// An outage has no time limit, so a client that stops sending during one is taken to have left.
bool Connection::WaitsForStorage() const {
  if (!session_->replies.has_slots() || !engine::storage::IsAwaited()) return false;
  return session_->in_flight.job != nullptr ||
         loop_->dispatcher().now_ms() - session_->usage.last_command_ms >= kStorageWaitMs;
}

// As in Redis, a blocked client that stops sending stops waiting. Earlier replies are sent first.
bool Connection::IsAbandoned() const {
  return input_ended_ && session_->usage.blocked && unread_bytes() == 0;
}

bool Connection::IsBacklogFull() const {
  const size_t bytes = input_.size() + backlog_.bytes();
  if (std::cmp_greater_equal(bytes, loop_->dispatcher().settings().client_query_buffer_bytes))
    return true;
  return backlog_.bytes() >= kSmallBacklogBytes &&
         (!session_->login.authenticated || loop_->IsMemoryNearlyFull());
}

void Connection::WatchInput() {
  if (awaits_write_) SetWriting(true);
  if (session_->close_after_reply && !input_ended_) return SetReading(true);
  if (!input_ended_) {
    if (!MustReadAhead() ||
        (!session_->usage.blocked && IsBacklogFull() && !ShouldSetRepliesAside()))
      return;
    SetReading(true);
  }
  // The socket reports neither of these.
  if (input_ended_ ? IsAbandoned() : tls_ != nullptr && tls_->ended()) {
    SetReading(true);
    event_active(&read_event_, EV_READ, 0);
  }
}

void Connection::CloseForInput(std::string_view reason) {
  log::warn("client {} {} closed: {}", session_->id(), session_->identity.peer_address, reason);
  loop_->stats().query_limit_disconnections.Add(1);
  Close();
}

void Connection::CloseForOutput(std::string_view reason) {
  log::warn("client {} {} closed: {}", session_->id(), session_->identity.peer_address, reason);
  loop_->stats().output_limit_disconnections.Add(1);
  Close();
}

size_t Connection::Parse(std::string_view bytes) {
  server::Dispatcher& dispatcher = loop_->dispatcher();
  std::vector<std::string_view>& args = loop_->args();
  parser_.set_max_bulk_bytes(session_->login.is_shard ? kMaxShardMessageBytes
                                                      : dispatcher.settings().proto_max_bulk_bytes);
  parser_.set_max_args(resp::MaxArgsFor(std::min(
      loop_->server().replica().intake().max_request_bytes.load(), NodeMemoryBytes().load())));
  size_t done = 0;
  while (true) {
    if (session_->close_after_reply) {
      backlog_.Clear();
      return bytes.size();
    }
    if (done == bytes.size()) return done;
    if (!MayServe()) {
      Stall();
      return done;
    }
    parser_.set_authenticated(session_->login.authenticated || session_->login.is_shard ||
                              server::MayNeedNoLogin(loop_->server(), *session_));
    size_t consumed = 0;
    switch (parser_.Next(bytes.substr(done), &consumed, &args)) {
      case resp::Parser::Result::kNeedMore:
        return done + consumed;
      case resp::Parser::Result::kTooLong:
        dispatcher.RefuseTooLong(session_.get(), parser_.max_args());
        done += consumed;
        break;
      case resp::Parser::Result::kError:
        dispatcher.ReplyError(session_.get(), commands::errors::Custom("ERR " + parser_.error()));
        session_->close_after_reply = true;
        break;
      case resp::Parser::Result::kCommand:
        if (!dispatcher.Dispatch(session_.get(), args,
                                 /*is_last=*/done + consumed == bytes.size() && backlog_.empty())) {
          // The parser reads the command once more when it can be taken.
          Stall();
          return done;
        }
        session_->account.work->bytes_in.Add(consumed);
        done += consumed;
        break;
    }
  }
}

bool Connection::MayServe() {
  if (awaits_turn_) [[unlikely]] {
    if (!IsMemoryShort()) LeaveTurns();
    if (in_turns_ && !MaySend()) return false;
    awaits_turn_ = false;
    turn_began_ms_ = progress_ms_ = loop_->dispatcher().now_ms();
  }
  if (unsent_ >= kMinSpillBytes && loop_->TooMuchUnsent()) return false;
  // A large command is most likely a write, which would only wait in memory.
  if (input_.size() >= kLargeCommandBytes && loop_->dispatcher().overloaded()) return false;
  return loop_->dispatcher().MayServe(session_.get());
}

void Connection::Stall() {
  if (stalled_) return;
  stalled_ = true;
  loop_->AddStalled(this);
}

void Connection::Resume() {
  if (closed() || !stalled_) return;
  stalled_ = false;
  if (!backlog_.empty() && !input_.Restore()) return Close();
  if (!input_.is_spilled()) input_.Consume(Parse(input_.view()));
  if (!stalled_ && !backlog_.empty()) {
    // One part in a turn, as if it came from the socket.
    input_.Refill(&backlog_);
    input_.Consume(Parse(input_.view()));
  }
  if (awaits_write_ && (session_->in_flight.in_log == 0 || session_->waiter != nullptr)) {
    SetWriting(true);  // no write has entered the log after all
  }
  Publish();
  if (!backlog_.empty()) Stall();
  if (!input_ended_ && (!stalled_ || session_->close_after_reply)) {
    SetReading(true);
    ReceiveTlsEnd();
    if (closed()) return;
  }
  CloseIfDone();
}

void Connection::CountUnsent() {
  unsent_ = set_aside_.resident_bytes() + session_->replies.output().resident_bytes() +
            session_->replies.resident_slot_bytes();
  const size_t unshared = unsent_ - set_aside_.shared_bytes() - session_->replies.shared_bytes();
  loop_->AddUnsent(std::exchange(unshared_, unshared), unshared);
}

bool Connection::Spill() {
  // Messages keep coming whether or not a client reads, so without a limit they would fill the
  // disk.
  const bool is_unlimited =
      session_->listening.subscriptions() > 0
          ? loop_->dispatcher().settings().client_output_buffer_limit.pubsub.hard_bytes == 0
          : static_cast<bool>(session_->listening.monitor);
  if (loop_->spill_file() == nullptr || is_unlimited) return false;
  CountUnsent();
  const size_t before = unsent_;
  if (session_->listening.subscriptions() > 0 && !loop_->spill_file()->HasSpareSpace(before))
    return false;
  set_aside_.Spill(loop_->spill_file());
  session_->replies.output().Spill(loop_->spill_file());
  CountUnsent();
  Publish();
  return unsent_ < before;
}

// Reads are answered together with the write that has arrived behind them. Otherwise their callers
// would come back during its sync, and form a second group. While the node holds its batches, they
// come back in time to join that sync, which is better still.
bool Connection::ShouldAwaitWrite() const {
  return session_->pipeline.waits_for() == server::WaitsFor::kReads && !session_->has_reads() &&
         unread_bytes() < kMaxKeptReplyBytes && !loop_->server().group_commit.holds();
}

// A client may send its commands and close at once. The replies to the first ones then draw a
// reset, but the writes that wait behind those must still run.
bool Connection::OutlivesItsClient() const {
  using enum server::WaitsFor;
  const server::WaitsFor cause = session_->pipeline.waits_for();
  const bool awaits_own = cause == kReads || cause == kLog || session_->in_flight.reads_parked;
  return (stalled_ ? awaits_own : BytesInSocket() > 0) && session_->pipeline.has_written() &&
         session_->replies.stream() == nullptr && session_->in_flight.job == nullptr &&
         session_->HasLeft();
}

void Connection::ReviewKeptReplies() {
  if (!awaits_write_) return;
  const int64_t kept_ms = loop_->dispatcher().now_ms() - kept_since_ms_;
  std::abs(kept_ms) * 1'000'000 < server::kMaxGatheredBatchNs ? loop_->OnRepliesKept() : Flush();
}

void Connection::Flush() {
  if (closed()) return;
  const int64_t now_ms = loop_->dispatcher().now_ms();
  // Before the errors leave, because the client may answer them with a new attempt.
  if (session_->pipeline.refusal() != nullptr) ReviewRefusal(/*socket_was_emptied=*/false);
  const bool ends_pipeline = session_->pipeline.has_effect() && IsPipelineAnswered(now_ms);
  awaits_write_ = stalled_ && !awaits_write_ && ShouldAwaitWrite();
  if (awaits_write_) {
    kept_since_ms_ = now_ms;
    loop_->OnRepliesKept();
  }
  const bool held = awaits_write_ || session_->pipeline.hold() != server::Hold::kNone;
  if (unread_bytes() > 0 && !held) {
    const ssize_t sent = sender_.Send(
        fd_, tls_.get(), set_aside_.empty() ? &session_->replies.output() : &set_aside_);
    if (sent < 0) {
      if (!OutlivesItsClient()) return Close();
      set_aside_.Clear();
      session_->replies.output().Clear();
    }
    if (sent > 0) {
      session_->usage.bytes_out.Add(static_cast<uint64_t>(sent));
      session_->account.work->bytes_out.Add(static_cast<uint64_t>(sent));
      busy_ms_ = now_ms;
      input_full_since_ms_ = -1;
    }
  }
  if (ends_pipeline && unread_bytes() == 0) {
    session_->pipeline.OnAnswered();
    pipeline_began_at_ = session_->usage.bytes_in;
  }
  CountUnsent();
  if (unsent_ >= kMinSpillBytes && loop_->TooMuchUnsent()) Spill();
  SetWriting(unread_bytes() > 0 && !held && !sender_.waits_for_disk());
  Publish();
  if (OverOutputLimits(now_ms)) return CloseForOutput("it exceeds client-output-buffer-limit");
  CloseIfDone();
}

bool Connection::OverOutputLimits(int64_t now_ms) {
  const server::Settings& settings = loop_->dispatcher().settings();
  const server::OutputLimit& limit = session_->listening.subscriptions() > 0
                                         ? settings.client_output_buffer_limit.pubsub
                                         : settings.client_output_buffer_limit.normal;
  size_t bytes = set_aside_.bytes() + session_->replies.reply_bytes();
  if (session_->cut_off) return true;
  if (limit.hard_bytes > 0 && bytes > limit.hard_bytes) return true;
  if (limit.soft_bytes == 0 || bytes <= limit.soft_bytes) {
    over_soft_since_ms_ = -1;
    return false;
  }
  if (over_soft_since_ms_ < 0) over_soft_since_ms_ = now_ms;
  return now_ms - over_soft_since_ms_ > std::min(limit.soft_s, INT64_MAX / 1000) * 1000;
}

void Connection::CloseIfDone() {
  if (session_->is_dismissed()) ReviewDismissal();
  if (!input_ended_ && !session_->close_after_reply) return;
  if (input_ended_ && WaitsForStorage()) return Close();
  if (input_ended_ && session_->waiter != nullptr) {
    // The client may be gone, so it must not be given what others wait for. It may also still read,
    // so a try that is in flight gets its reply.
    session_->waiter->end = server::Waiter::End::kInputEnded;
    loop_->server().queued_wait_ids.CancelEarly(session_->signals.queued_wait_id.exchange(0));
    return Stall();
  }
  if (stalled_ && !session_->close_after_reply) return;  // commands are left
  if (session_->replies.has_slots() || unread_bytes() > 0) return;
  if (input_ended_ || session_->usage.commands == 0) return Close();
  if (lingers_since_ms_ >= 0) return;
  if (!has_discarded_ && BytesInSocket() == 0) return Close();
  lingers_since_ms_ = loop_->dispatcher().now_ms();
  loop_->server().lingering_sockets.fetch_add(1);
  loop_->dispatcher().Unregister(session_.get());
  tls_.reset();
  ::shutdown(fd_, SHUT_WR);
  SetReading(true);
}

void Connection::Dismiss(std::string_view cause, server::Waiter::End end) {
  session_->Dismiss(cause);
  if (!input_ended_) loop_->dispatcher().EndWait(session_.get(), end);
  if (tls_ == nullptr || tls_->established()) SetReading(!input_ended_);
  CloseIfDone();
}

void Connection::Kill() {
  loop_->dispatcher().DropScripts(*session_);
  if (!session_->MayHaveEffect() || session_->login.is_shard) return Close();
  Dismiss(server::kKilledCause);
}

void Connection::ReleaseIfListening(bool regardless) {
  if (closed() || session_->is_closing()) return;
  if (!regardless && !session_->usage.blocked && session_->listening.subscriptions() == 0 &&
      !session_->listening.tracking) {
    return;
  }
  Dismiss("this node is cut off from the cluster", server::Waiter::End::kCutOff);
}

void Connection::ReleaseIfWriting() {
  if (!session_->pipeline.has_written() && !session_->login.is_shard) return;
  if (loop_->dispatcher().batches().IsOutdated(*session_)) Dismiss(resp::kWasAway.reason);
}

bool Connection::IsIdle() const {
  return !session_->replies.has_slots() && session_->transaction == nullptr && !HasUnreadInput();
}

bool Connection::IsInsideWrite() const {
  using enum server::WaitsFor;
  if (!session_->pipeline.has_written() || session_->usage.blocked ||
      session_->pipeline.waits_for() == kPause)
    return false;
  return session_->pipeline.in_write_pipeline() || session_->in_flight.trials > 0 ||
         session_->pipeline.hold() != server::Hold::kNone;
}

void Connection::Sweep(int64_t now_ms) {
  if (lingers_since_ms_ >= 0) {
    if (now_ms - lingers_since_ms_ >= kLingerMs) Close();
    return;
  }
  if (dismissed_ms_ >= 0) {
    if (session_->signals.kill_requested && now_ms - dismissed_ms_ >= kMaxKillMs) return Close();
    CloseIfDone();
    if (closed()) return;
  }
  if (session_->cues.must_reconnect && IsIdle()) return Dismiss("a member has failed");
  if (WaitsForStorage()) {
    if (input_ended_ || os::HasHungUp(fd_)) return Close();
    WatchInput();
  }
  // Clients that time out and try again would otherwise use up their user's rate and connections.
  if (session_->pipeline.waits_for() == server::WaitsFor::kRate &&
      session_->account.due_ns - loop_->server().clock().BootNs() > kLongRateWaitNs &&
      (input_ended_ || os::HasHungUp(fd_))) {
    return Close();
  }
  if (RunsScript(*session_)) {
    // A client that has stopped sending may still read, so its script runs until others need the
    // thread.
    if (input_ended_ && loop_->server().disk_readers().scripts().IsFull()) return Close();
    WatchInput();
  }
  if (stalled_ && !input_ended_ && WaitsForReader() && IsBacklogFull()) {
    if (input_full_since_ms_ < 0) input_full_since_ms_ = now_ms;
    // The socket becomes writable only after a slow client has read much of its buffer.
    Flush();
    if (closed()) return;
    if (input_full_since_ms_ >= 0 && now_ms - input_full_since_ms_ >= kFullInputTimeoutMs) {
      return CloseForInput(
          session_->login.authenticated
              ? "it does not read its replies, and its pipeline reaches client-query-buffer-limit "
                "or maxmemory-clients"
              : "it does not read its replies and has not logged in");
    }
  } else {
    input_full_since_ms_ = -1;
  }
  if (tls_ != nullptr && !tls_->established()) {
    if (now_ms - handshake_began_ms_ > kHandshakeTimeoutMs) Close();
    return;
  }
  int64_t timeout_s = loop_->dispatcher().settings().timeout_s;
  // Whoever waits for a reply, for messages or for what MONITOR shows has nothing to say.
  if (session_->replies.has_slots() || session_->listening.subscriptions() > 0 ||
      session_->listening.monitor || session_->sync.is_streaming || sender_.waits_for_disk() ||
      awaits_turn_ || WaitsForNode(*session_)) {
    busy_ms_ = now_ms;
  }
  const int64_t silent_since_ms = std::max<int64_t>(session_->usage.last_command_ms, busy_ms_);
  if (timeout_s > 0 && now_ms - silent_since_ms > timeout_s * 1000) return Close();
  if (loop_->dispatcher().Stalled(*session_)) {
    return CloseForOutput("it read almost none of a large reply that does not fit on disk");
  }
  if (OverOutputLimits(now_ms)) CloseForOutput("it exceeds client-output-buffer-limit");
}

void Connection::Publish() {
  if (input_.empty() && backlog_.empty()) session_->pipeline.OnInputParsed();
  if (in_turns_) [[unlikely]] {
    ReviewTurn(loop_->dispatcher().now_ms());
  }
  session_->usage.query_bytes = input_.size() + backlog_.bytes();
  session_->usage.query_capacity = input_.capacity() + backlog_.memory() + parser_.memory();
  session_->usage.is_anonymous = !session_->login.authenticated && !session_->login.is_shard;
  session_->usage.output_bytes = unread_bytes();
  session_->usage.output_memory =
      set_aside_.memory() + session_->replies.output().memory() + set_aside_.shared_bytes() +
      session_->replies.output().shared_bytes() + session_->replies.resident_slot_bytes();
  session_->usage.outstanding_count = session_->replies.slot_count();
  const uint64_t memory =
      session_->memory() - set_aside_.shared_bytes() - session_->replies.shared_bytes();
  loop_->AddMemory(memory_, memory);
  memory_ = memory;
  if (!HasTurn()) return;
  const bool fits = session_->usage.query_bytes + session_->usage.transaction_bytes +
                        session_->usage.standing_bytes <=
                    loop_->dispatcher().settings().large_request_memory_bytes;
  loop_->input_turns().exempt_bytes = fits ? session_->memory() - session_->usage.output_memory : 0;
}

void Connection::Close() {
  if (closed()) return;
  SetReading(false);
  SetWriting(false);
  LeaveTurns();
  loop_->AddUnsent(unshared_, 0);
  unsent_ = unshared_ = 0;
  set_aside_.Clear();
  loop_->AddMemory(memory_, 0);
  memory_ = 0;
  if (lingers_since_ms_ >= 0) loop_->server().lingering_sockets.fetch_sub(1);
  // The client is removed before its peer sees the end and its descriptor is reused.
  loop_->Remove(this);
  loop_->dispatcher().Close(std::move(session_));
  tls_.reset();
  ::close(std::exchange(fd_, -1));
}

}  // namespace metastore::net
