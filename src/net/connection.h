// Connection: one RESP client's socket: bytes in, commands to the Dispatcher, replies out.
//
// An idle connection has no input buffer: bytes are received into the loop's buffer and parsed
// there, and only the rest of an unfinished command is copied to a buffer of its own.
//
// While a client's commands wait for this node, its socket is not read. That is not an option while
// they wait for the client itself: many clients write a whole pipeline before they read a reply,
// and a blocked client must be seen to disconnect. Such a client's input goes to a backlog. When
// that grows, its unread replies are set aside, up to output-memory, so that more commands run.
//
// While client memory is short, a connection with a large unfinished request is not read until it
// has its turn (input_turns.h).
#pragma once

#include <event2/event.h>
#include <event2/event_struct.h>

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string_view>

#include "net/input_buffer.h"
#include "net/output_sender.h"
#include "net/tls.h"
#include "resp/parser.h"
#include "server/session/session.h"

namespace metastore::net {

class IoLoop;

// A client whose input is at its limit is closed when it has read nothing for this long.
inline constexpr int64_t kFullInputTimeoutMs = 5000;

class Connection {
 public:
  // `tls` is null without TLS.
  Connection(IoLoop* loop, int fd, std::unique_ptr<TlsStream> tls,
             std::unique_ptr<server::Session> session);
  ~Connection();

  server::Session* session() { return session_.get(); }
  // Registers the events. Once.
  void Start();
  // Sends what it can; the loop calls it at the end of a turn in which replies came.
  void Flush();
  // Whether commands that were left, or further bytes, can be taken now.
  bool MayServe();
  // For a stalled connection, after each turn: reads on if the stall will not end by itself.
  void WatchInput();
  // Moves unread replies to disk. Returns whether that has freed memory.
  bool Spill();
  // Bytes of unread replies in memory.
  size_t unsent() const { return unsent_; }
  bool has_shared_messages() const { return unshared_ < unsent_; }
  uint64_t memory() const { return memory_; }
  // Goes on after a stall.
  void Resume();
  // Drops the socket; the loop deletes the connection at the end of the turn. Idempotent.
  void Close();
  bool closed() const { return fd_ < 0; }
  bool stalled() const { return stalled_; }
  // See Session::Dismiss. It also ends the client's wait.
  void Dismiss(std::string_view cause, server::Waiter::End end = server::Waiter::End::kClosing);
  // For CLIENT KILL: closes at once, unless the client would then repeat a write.
  void Kill();
  // Each tick while requests queue: a client that has paused inside one gives up its place.
  void ReviewRequest();
  // Once a second: idle and output limits.
  void Sweep(int64_t now_ms);
  // Sends the replies that wait for a later write, if that write is slow.
  void ReviewKeptReplies();
  // The node is cut off. Ends a client that is blocked, subscribed or tracking keys, or any client
  // with `regardless`.
  void ReleaseIfListening(bool regardless);
  // The node was away. Ends a client that has written; the others end at their first write.
  void ReleaseIfWriting();
  // Whether closing it now would fail no command that has arrived.
  bool IsIdle() const;
  // Whether a library that closed now could repeat a write that runs here. Batches are not covered.
  bool IsInsideWrite() const;

 private:
  static void OnReadable(evutil_socket_t, short, void* self);
  static void OnWritable(evutil_socket_t, short, void* self);
  // Both of them, until the handshake of TLS is done.
  static void OnHandshake(evutil_socket_t, short, void* self);
  void AssignEvents(event_callback_fn on_readable, event_callback_fn on_writable);
  void ShakeHands();
  void Receive();
  void ReceiveTlsEnd();
  bool ShouldAwaitWrite() const;
  bool OutlivesItsClient() const;
  // Returns the bytes that have arrived, if any. Handles errors and the end of the input.
  std::string_view ReceiveInto(char* to, size_t room);
  void ReceiveWhileStalled();
  bool IsMemoryShort(uint64_t quarters = 2) const;
  // Whether more of an unfinished request may be read while memory is short.
  bool TakeTurn();
  bool HasTurn() const;
  // For a client in line. It may take or give up the second turn.
  bool MaySend();
  // Gives the turn up once the request is complete, or if the client sends too slowly.
  void ReviewTurn(int64_t now_ms);
  void LeaveTurns();
  void DiscardInput();
  uint64_t BytesInSocket() const;
  // Ends Pipeline::refusal once the input that it covers has been answered.
  void ReviewRefusal(bool socket_was_emptied);
  bool HasUnreadInput() const;
  // Whether the output holds the last replies of a pipeline. Ask before they leave.
  bool IsPipelineAnswered(int64_t now_ms) const;
  // Stops reading from a dismissed client once its input is answered.
  void ReviewDismissal();
  bool WaitsForReader() const;
  bool MustReadAhead() const;
  bool ShouldSetRepliesAside() const;
  bool WaitsForStorage() const;
  bool IsAbandoned() const;
  bool IsBacklogFull() const;
  void CloseForInput(std::string_view reason);
  void CloseForOutput(std::string_view reason);
  void CountUnsent();
  size_t unread_bytes() const { return set_aside_.bytes() + session_->replies.output().bytes(); }
  // Parses and dispatches from the front; returns the bytes consumed.
  size_t Parse(std::string_view bytes);
  void Stall();
  void SetReading(bool on);
  void SetWriting(bool on);
  bool OverOutputLimits(int64_t now_ms);
  void CloseIfDone();
  void Publish();

  IoLoop* const loop_;
  int fd_;
  std::unique_ptr<TlsStream> tls_;
  int64_t handshake_began_ms_ = 0;
  std::unique_ptr<server::Session> session_;
  resp::Parser parser_;
  InputBuffer input_;
  server::OutputBuffer backlog_;    // input that follows input_; empty unless stalled_
  server::OutputBuffer set_aside_;  // replies that precede the session's output
  OutputSender sender_{loop_, [this] { Flush(); }};
  struct event read_event_;
  struct event write_event_;
  bool reading_ = false;
  bool writing_ = false;
  bool stalled_ = false;
  bool awaits_write_ = false;  // the last Flush has kept replies for the write behind them
  int64_t kept_since_ms_ = 0;
  bool input_ended_ = false;
  bool in_turns_ = false;        // it has joined the InputTurns
  bool awaits_turn_ = false;     // and is not read meanwhile
  int64_t progress_ms_ = 0;      // when it got its turn, or last sent enough to keep it
  uint64_t progress_bytes_ = 0;  // Usage::bytes_in at that time
  int64_t turn_began_ms_ = 0;    // when it joined the line, or last had to wait in it
  uint64_t commands_before_turn_ = 0;
  uint64_t ticket_ = 0;
  uint64_t refusal_ends_at_ = 0;      // in Usage::bytes_in; 0: not known yet
  uint64_t pipeline_began_at_ = 0;    // in Usage::bytes_in
  int64_t dismissed_ms_ = -1;         // or later, while it was owed replies
  bool has_discarded_ = false;        // input that came after the last command was taken
  int64_t lingers_since_ms_ = -1;     // everything is sent, and the client is about to close
  int64_t input_full_since_ms_ = -1;  // and the client has read nothing
  size_t unsent_ = 0;                 // after the last Flush
  size_t unshared_ = 0;               // the part of that which the loop counts for this client
  uint64_t memory_ = 0;               // the session's, as the loop counts it
  int64_t over_soft_since_ms_ = -1;
  int64_t busy_ms_ = 0;  // when it was last sent something, or seen to wait for it
};

}  // namespace metastore::net
