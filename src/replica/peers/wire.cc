#include "replica/peers/wire.h"

#include <algorithm>
#include <utility>

#include "base/algorithms/crc16.h"
#include "base/algorithms/crc32c.h"
#include "base/coding.h"
#include "replica/peer.pb.h"

namespace metastore::replica::wire {
namespace {

// Entries from this size on are worth a piece of their own.
constexpr size_t kLargeEntryBytes = 16 << 10;
constexpr uint32_t kLengthDelimited = 2;  // a wire type of protobuf

uint32_t Checksum(uint8_t type, std::string_view body, std::string_view rest = {}) {
  std::string prefix(1, static_cast<char>(type));
  PutBig32(&prefix, static_cast<uint32_t>(body.size() + rest.size()));
  return ExtendCrc32c(ExtendCrc32c(Crc32c(prefix), body), rest);
}

uint16_t HeaderChecksum(const char* header) {
  const char covered[] = {header[1], header[4], header[5], header[6], header[7]};
  return std::max<uint16_t>(1, Crc16({covered, sizeof covered}));
}

// To the room that `frame` has left for it before the body, which ends with `rest`.
void PutHeader(FrameType type, std::string* frame, std::string_view rest = {}) {
  const std::string_view body = std::string_view(*frame).substr(kFrameHeaderBytes);
  CHECK_LE(body.size() + rest.size(), kMaxFrameBytes);
  std::string header = {static_cast<char>(kFrameVersion), static_cast<char>(type), 0, 0};
  PutBig32(&header, static_cast<uint32_t>(body.size() + rest.size()));
  PutBig32(&header, Checksum(static_cast<uint8_t>(type), body, rest));
  const uint16_t header_crc = HeaderChecksum(header.data());
  header[2] = static_cast<char>(header_crc >> 8);
  header[3] = static_cast<char>(header_crc);
  frame->replace(0, kFrameHeaderBytes, header);
}

void Encode(const raft::Entry& entry, peer::Entry* out) {
  out->set_term(entry.term);
  out->set_index(entry.index);
  out->set_type(static_cast<uint32_t>(entry.type));
}

// One more element of peer::Raft's entries, as protobuf writes it, up to where its data begins.
void PutStart(const raft::Entry& entry, std::string* out) {
  peer::Entry e;
  Encode(entry, &e);
  std::string start = e.SerializeAsString();
  PutVarint(&start, peer::Entry::kDataFieldNumber << 3 | kLengthDelimited);
  PutVarint(&start, entry.data->size());
  PutVarint(out, peer::Raft::kEntriesFieldNumber << 3 | kLengthDelimited);
  PutVarint(out, start.size() + entry.data->size());
  out->append(start);
}

}  // namespace

std::string MakeFrame(FrameType type, std::string_view body) {
  std::string frame;
  frame.reserve(kFrameHeaderBytes + body.size());
  frame.append(kFrameHeaderBytes, '\0');
  frame.append(body);
  PutHeader(type, &frame);
  return frame;
}

std::string MakeFrame(FrameType type, const google::protobuf::MessageLite& body) {
  std::string frame(kFrameHeaderBytes, '\0');
  CHECK(body.AppendToString(&frame));
  PutHeader(type, &frame);
  return frame;
}

Result<Frame> TakeFrame(std::string_view* in, size_t* wanted) {
  *wanted = kFrameHeaderBytes;
  if (in->size() < kFrameHeaderBytes) return Status::NotFound();
  if (static_cast<uint8_t>((*in)[0]) != kFrameVersion) {
    return Status::Corruption("frame of an unknown version");
  }
  uint8_t type = static_cast<uint8_t>((*in)[1]);
  uint32_t length = ReadBig32(in->data() + 4);
  uint32_t checksum = ReadBig32(in->data() + 8);
  const auto header_crc = static_cast<uint16_t>(ReadBig32(in->data()));
  if (header_crc != 0 && header_crc != HeaderChecksum(in->data())) {
    return Status::Corruption("frame header checksum mismatch");
  }
  if (length > kMaxFrameBytes) return Status::Corruption("frame longer than the limit");
  *wanted = kFrameHeaderBytes + length;
  if (in->size() < *wanted) return Status::NotFound();
  Frame frame{static_cast<FrameType>(type), in->substr(kFrameHeaderBytes, length)};
  if (Checksum(type, frame.body) != checksum) return Status::Corruption("frame checksum mismatch");
  in->remove_prefix(*wanted);
  return frame;
}

std::string EncodeRaft(const raft::Message& m, std::shared_ptr<const std::string>* rest) {
  const bool leaves_rest =
      rest != nullptr && !m.entries.empty() && m.entries.back().Data().size() >= kLargeEntryBytes;
  peer::Raft out;
  out.set_type(static_cast<uint32_t>(m.type));
  out.set_from(m.from);
  out.set_to(m.to);
  out.set_term(m.term);
  out.set_log_term(m.log_term);
  out.set_log_index(m.log_index);
  out.set_reject_hint(m.reject_hint);
  for (const raft::Entry& entry : m.entries) {
    if (leaves_rest && &entry == &m.entries.back()) break;
    peer::Entry* e = out.add_entries();
    Encode(entry, e);
    if (entry.data) e->set_data(*entry.data);
  }
  out.set_commit_index(m.commit_index);
  out.set_reject(m.reject);
  out.set_transfer(m.transfer);
  out.set_no_reply(m.no_reply);
  out.set_news_can_wait(m.news_can_wait);
  out.set_promise_ticks(static_cast<uint32_t>(m.promise_ticks));
  out.set_grace_ticks(static_cast<uint32_t>(m.grace_ticks));
  out.set_context(m.context);
  if (m.snapshot.index != 0) {
    out.mutable_snapshot()->set_index(m.snapshot.index);
    out.mutable_snapshot()->set_term(m.snapshot.term);
    out.mutable_snapshot()->set_membership(raft::EncodeMembership(m.snapshot.membership));
  }
  if (!leaves_rest) return MakeFrame(FrameType::kRaft, out);
  std::string frame(kFrameHeaderBytes, '\0');
  CHECK(out.AppendToString(&frame));
  PutStart(m.entries.back(), &frame);
  *rest = m.entries.back().data;
  PutHeader(FrameType::kRaft, &frame, **rest);
  return frame;
}

std::string EncodeForward(const std::vector<raft::Payload>& batches, uint64_t absences,
                          raft::Payload* rest) {
  peer::Forward out;
  out.set_absences(absences);
  std::string frame(kFrameHeaderBytes, '\0');
  CHECK(out.AppendToString(&frame));
  for (const raft::Payload& batch : batches) {
    PutVarint(&frame, peer::Forward::kBatchesFieldNumber << 3 | kLengthDelimited);
    PutVarint(&frame, batch->size());
    if (&batch == &batches.back() && batch->size() >= kLargeEntryBytes) {
      *rest = batch;
    } else {
      frame += *batch;
    }
  }
  PutHeader(FrameType::kForward, &frame, *rest ? **rest : std::string_view());
  return frame;
}

Result<raft::Message> DecodeRaft(std::string_view body) {
  peer::Raft in;
  if (!in.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return Status::Corruption("raft message does not parse");
  }
  if (in.type() > static_cast<uint32_t>(raft::MessageType::kSnapshotStatus)) {
    return Status::Corruption("raft message of an unknown type");
  }
  raft::Message m;
  m.type = static_cast<raft::MessageType>(in.type());
  m.from = in.from();
  m.to = in.to();
  m.term = in.term();
  m.log_term = in.log_term();
  m.log_index = in.log_index();
  m.reject_hint = in.reject_hint();
  m.entries.reserve(static_cast<size_t>(in.entries_size()));
  raft::Index expected = m.log_index + 1;
  for (peer::Entry& e : *in.mutable_entries()) {
    if (e.index() != expected++ || e.type() > static_cast<uint32_t>(raft::EntryType::kConfChange)) {
      return Status::Corruption("raft message with entries that do not follow each other");
    }
    raft::Entry entry;
    entry.term = e.term();
    entry.index = e.index();
    entry.type = static_cast<raft::EntryType>(e.type());
    if (!e.data().empty()) {
      entry.data = std::make_shared<const std::string>(std::move(*e.mutable_data()));
    }
    m.entries.push_back(std::move(entry));
  }
  m.commit_index = in.commit_index();
  m.reject = in.reject();
  m.transfer = in.transfer();
  m.no_reply = in.no_reply();
  m.news_can_wait = in.news_can_wait();
  constexpr uint32_t kMaxTicks = 1 << 20;  // keeps sums of ticks from overflowing
  m.promise_ticks = static_cast<int>(std::min(in.promise_ticks(), kMaxTicks));
  m.grace_ticks = static_cast<int>(std::min(in.grace_ticks(), kMaxTicks));
  m.context = in.context();
  if (in.has_snapshot()) {
    m.snapshot.index = in.snapshot().index();
    m.snapshot.term = in.snapshot().term();
    Result<raft::Membership> membership = raft::DecodeMembership(in.snapshot().membership());
    RETURN_IF_ERROR(membership.status());
    m.snapshot.membership = std::move(*membership);
  }
  return m;
}

std::string EncodeChange(const AskedChange& asked) {
  const MembershipChange& change = asked.change;
  peer::Change out;
  out.set_ticket(asked.ticket);
  for (const MembershipChange::Add& add : change.add) {
    peer::Member* member = out.add_add();
    member->set_id(add.id);
    member->set_url(add.url);
    member->set_learner(add.learner);
  }
  for (raft::NodeId id : change.remove) out.add_remove(id);
  for (raft::NodeId id : change.promote) out.add_promote(id);
  out.set_has_transfer(change.transfer.has_value());
  out.set_transfer(change.transfer.value_or(0));
  return MakeFrame(FrameType::kChange, out);
}

Result<AskedChange> DecodeChange(std::string_view body) {
  peer::Change in;
  if (!in.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return Status::Corruption("membership change does not parse");
  }
  AskedChange asked;
  asked.ticket = in.ticket();
  for (const peer::Member& add : in.add()) {
    asked.change.add.push_back({add.id(), add.url(), add.learner()});
  }
  asked.change.remove.assign(in.remove().begin(), in.remove().end());
  asked.change.promote.assign(in.promote().begin(), in.promote().end());
  if (in.has_transfer()) asked.change.transfer = in.transfer();
  return asked;
}

std::string EncodeChangeAnswer(const AnsweredChange& answered) {
  peer::ChangeAnswer out;
  out.set_ticket(answered.ticket);
  out.set_code(static_cast<uint32_t>(answered.result.status.code()));
  out.set_message(answered.result.status.message());
  out.set_added(answered.result.added);
  return MakeFrame(FrameType::kChangeAnswer, out);
}

Result<AnsweredChange> DecodeChangeAnswer(std::string_view body) {
  peer::ChangeAnswer in;
  if (!in.ParseFromArray(body.data(), static_cast<int>(body.size())) ||
      in.code() > static_cast<uint32_t>(Code::kReply)) {
    return Status::Corruption("answer to a membership change does not parse");
  }
  return AnsweredChange{in.ticket(), {{static_cast<Code>(in.code()), in.message()}, in.added()}};
}

}  // namespace metastore::replica::wire
