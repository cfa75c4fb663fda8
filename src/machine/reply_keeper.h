// ReplyKeeper: bounds the memory of the replies that apply makes for this node's clients. A
// committed command cannot wait for its client to read, so a reply that has no room in memory goes
// to disk. A placeholder takes its place in the batch's replies, either as a whole reply or as an
// element of a transaction's. Nothing here affects replicated state. Apply role.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "commands/core/command_spec.h"
#include "disk/spill_file.h"
#include "machine/batch.h"
#include "resp/writer.h"

namespace metastore::replica {

// The parts that `value` stands for, if it is a placeholder in `batch`; otherwise none.
std::span<const std::shared_ptr<const SpilledBytes>> FindSpilled(const BatchReply& batch,
                                                                 std::string_view value);

class ReplyKeeper {
 public:
  // A shorter reply takes about as much memory as the record of its place on disk, so it is charged
  // instead. A constant of the state machine.
  static constexpr size_t kMinSpilledBytes = 256;

  // Appends the reply of a read in a transaction to *replies, or writes it to disk as it grows. The
  // handler sees no difference, so it does the same work on every replica.
  class Stream final : private resp::Sink {
   public:
    Stream(ReplyKeeper* keeper, std::string* replies, int protocol,
           const commands::CommandSpec& spec);
    resp::Writer& writer() { return writer_; }
    // After the handler has succeeded.
    void Finish();

   private:
    void Take(std::string* chunk) override;
    void Step() override {}
    // Moves what *replies has of this reply to the file. Otherwise all of it stays in memory.
    void Spill(SpillFile* file);

    ReplyKeeper* const keeper_;
    std::string* const replies_;
    const size_t start_;
    std::string chunk_;
    resp::Writer writer_;
    std::vector<std::shared_ptr<const SpilledBytes>> parts_;
    bool is_long_ = false;
    bool disk_has_failed_ = false;
    bool is_dropped_ = false;
  };

  // Returns null for a lane that takes replies of any size.
  using FindLane = std::function<const LaneSink*(Lane)>;
  void set_lanes(FindLane find_lane) { find_lane_ = std::move(find_lane); }

  // `batch` is null for a batch of another node. It outlives the calls for its commands.
  void BeginBatch(Lane lane, BatchReply* batch);
  // Whether an I/O thread takes the batch's replies.
  bool has_lane() const { return lane_ != nullptr; }
  // The reply of a command in a transaction is in *replies from `start` on.
  void KeepElement(size_t start, std::string* replies);
  // The reply of a command or transaction is in the batch's bytes from `start` on.
  void Keep(size_t start, bool is_transaction);
  // The lanes have been given all replies so far.
  void OnDelivered() { undelivered_bytes_ = 0; }
  // Counts the Streams that have exceeded kMaxStoredReplyBytes, equally on all replicas.
  uint64_t long_replies() const { return long_replies_; }

 private:
  // Returns what takes the place of the reply, unless it stays in memory behind `held_bytes`.
  std::optional<std::string> Replace(std::string_view reply, size_t held_bytes);
  void KeepFirstElements(size_t start);
  std::string PlaceholderFor(std::span<const std::shared_ptr<const SpilledBytes>> parts);

  FindLane find_lane_;
  const LaneSink* lane_ = nullptr;
  BatchReply* batch_ = nullptr;
  size_t undelivered_bytes_ = 0;
  uint64_t long_replies_ = 0;
};

}  // namespace metastore::replica
