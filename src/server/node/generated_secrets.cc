// PEER_SECRETS := list list
// list         := ("?" | "!") "\n" (random:hex56 crc32c:hex8 "\n")* ["r\n"]
//
// "?" stands for is_upgrading, and "r" for was_admitted. The second list makes up for a damaged
// line. Peers send each other one list, and then ("=" id ":" disk "\n")* for the old members.
#include "server/node/generated_secrets.h"

#include <algorithm>
#include <array>
#include <sstream>
#include <utility>

#include "base/algorithms/crc32c.h"
#include "base/check.h"
#include "base/log.h"
#include "base/os/process.h"
#include "base/text/encodings.h"
#include "disk/file.h"
#include "disk/layout.h"

namespace metastore::server {
namespace {

using engine::Part;

constexpr size_t kRandomBytes = 28;
constexpr size_t kMaxSecretsFileBytes = 64 << 10;
constexpr char kUpgradingMark[] = "?\n";
constexpr char kFinishedMark[] = "!\n";
constexpr char kAdmittedMark[] = "r\n";

std::string WithChecksum(std::string_view hex) { return fmt::format("{}{:08x}", hex, Crc32c(hex)); }

}  // namespace

void GeneratedSecrets::Open(std::string data_directory) {
  const MutexLock lock(mutex_);
  directory_ = std::move(data_directory);
  is_new_ = !HasOwn(PathOf(directory_, Part::kIdentity), engine::Shape::kAnyFile);
  // A node whose other files were deleted does not know the users, so it must not keep the secrets.
  if (is_new_ && !HasOwn(directory_, Part::kReplacing)) return;
  const Result<std::string> text =
      engine::ReadSmallFile(PathOf(directory_, Part::kPeerSecrets), kMaxSecretsFileBytes);
  if (text.ok()) {
    saved_ = *text;
    was_admitted_ = Merge(saved_) && saved_.find(kAdmittedMark) != std::string::npos;
    is_upgrading_ = saved_.find(kUpgradingMark) != std::string::npos &&
                    saved_.find(kFinishedMark) == std::string::npos;
  } else if (!is_new_) {
    is_upgrading_ = text.code() == Code::kNotFound;
    if (!is_upgrading_) log::warn("{}", text.status().message());
    // The file is replaced only by one with secrets, because the error may pass.
    saved_ = Encode() + Encode();
  }
}

bool GeneratedSecrets::Merge(std::string_view text) {
  bool has_secret = false;
  std::istringstream lines{std::string(text)};
  for (std::string line; lines >> line;) {
    if (line.starts_with('=')) old_members_.insert(line);
    if (line.size() <= 2 * kRandomBytes || line != WithChecksum(line.substr(0, 2 * kRandomBytes))) {
      continue;
    }
    if (secrets_.size() < kMaxGeneratedSecrets) secrets_.insert(line);
    has_secret |= secrets_.contains(line);
  }
  return has_secret;
}

std::string GeneratedSecrets::Encode() const {
  std::string list = is_upgrading_ ? kUpgradingMark : kFinishedMark;
  for (const std::string& secret : secrets_) list += secret + "\n";
  return was_admitted_ ? list + kAdmittedMark : list;
}

bool GeneratedSecrets::Write() {
  const std::string text = Encode() + Encode();
  if (text == saved_) return true;
  const Status written = WriteOwn(directory_, Part::kPeerSecrets, text);
  if (written.ok()) {
    saved_ = text;
  } else if (std::exchange(last_error_, written.message()) != written.message()) {
    log::warn("cannot save the secrets of the peer port: {}", written.message());
  }
  return written.ok();
}

void GeneratedSecrets::Save() {
  const MutexLock lock(mutex_);
  Write();
}

std::vector<std::string> GeneratedSecrets::all() const {
  const MutexLock lock(mutex_);
  return {secrets_.begin(), secrets_.end()};
}

bool GeneratedSecrets::is_upgrading() const {
  const MutexLock lock(mutex_);
  return is_upgrading_;
}

bool GeneratedSecrets::was_admitted() const {
  const MutexLock lock(mutex_);
  return was_admitted_;
}

bool GeneratedSecrets::AdmitsOldMember(raft::NodeId peer, uint64_t disk, bool is_known) {
  const MutexLock lock(mutex_);
  // Members send their disks' IDs to whoever they dial, so an ID counts only where it has to.
  if (!is_upgrading_ || (holders_.contains(peer) && !has_hold_)) return false;
  const std::string member = fmt::format("={}:{}", peer, disk);
  if (is_known) old_members_.insert(member);
  // If this node has just joined a cluster with only old members, nobody could name their disks.
  return old_members_.contains(member) || (is_new_ && !was_admitted_);
}

std::string GeneratedSecrets::Share() {
  const MutexLock lock(mutex_);
  if (secrets_.empty()) {
    std::array<unsigned char, kRandomBytes> bytes = {};
    CHECK(os::FillRandom(bytes.data(), bytes.size()));
    secrets_.insert(WithChecksum(EncodeHex(bytes)));
  }
  const bool is_durable = Write() || saved_.find(*secrets_.begin()) != std::string::npos;
  std::string shared = is_durable ? Encode() : is_upgrading_ ? kUpgradingMark : kFinishedMark;
  for (const std::string& member : old_members_) shared += member + "\n";
  return shared;
}

void GeneratedSecrets::Adopt(raft::NodeId from, std::string_view shared) {
  const MutexLock lock(mutex_);
  const bool has_secret = Merge(shared);
  was_admitted_ |= has_secret;
  if (from == raft::kNoNode) {
    is_upgrading_ = (is_new_ || is_upgrading_) && !shared.starts_with(kFinishedMark);
  } else if (has_secret) {
    Write();
    holders_.insert(from);
  } else {
    holders_.erase(from);
  }
}

void GeneratedSecrets::Observe(const replica::ReplicaInfo& info) {
  const MutexLock lock(mutex_);
  has_hold_ = info.has_hold;
  bool is_final = is_upgrading_ && !has_hold_;
  for (const replica::PeerInfo& peer : info.peers) is_final &= holders_.contains(peer.id);
  if (is_final) {
    is_upgrading_ = false;
    old_members_.clear();
    if (!info.peers.empty()) log::info("all members have secrets; peers must now prove one");
  }
  Write();
}

}  // namespace metastore::server
