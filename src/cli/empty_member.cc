// REPLACING := learner:(0|1) " " term " " index [" " former] "\n"
//
// The file exists from the first request until the log has taken over. The position is that of the
// committed addition, and zero before. `former` says that the files of the former member must go,
// and is the commit point for that: it is the time of the folder to move them to, or -1 to delete.
#include "cli/empty_member.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <sstream>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/log.h"
#include "cli/early_responder.h"
#include "cli/own_address.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "disk/repair_record.h"
#include "engine/live_state.h"
#include "net/peer/peer_transport.h"
#include "replica/peer.pb.h"
#include "replica/peers/known_peers.h"
#include "replica/recovery.h"

namespace metastore {
namespace {

constexpr int kAnswerTimeoutMs = 2000;
// Not a divisor of common heartbeat intervals, so that requests fall on all of their phases.
constexpr int kPollMs = 130;
// Members dial twice a second, so one that `cluster` does not list has called by then.
constexpr int64_t kListenNs = 1'000'000'000;
constexpr size_t kMaxContacts = 256;
constexpr size_t kMaxProgressBytes = 80;
constexpr int64_t kDeletesFormer = -1;

struct Progress {
  bool learner = false;
  raft::Position added = {};
  int64_t former = 0;
};

Result<Progress> ReadProgress(const std::string& data_dir) {
  Progress progress;
  if (CheckOwn(data_dir, engine::Part::kReplacing).code() == Code::kAlreadyExists) return progress;
  const std::string path = PathOf(data_dir, engine::Part::kReplacing);
  const Result<std::string> text = engine::ReadSmallFile(path, kMaxProgressBytes);
  if (text.code() == Code::kNotFound) return progress;
  if (!text.ok()) return text.status();
  std::istringstream in(*text);
  if (!(in >> progress.learner >> progress.added.term >> progress.added.index)) {
    return Status::Corruption(path + " is damaged; move the data directory away");
  }
  in >> progress.former;
  return progress;
}

Status WriteProgress(const std::string& data_dir, const Progress& progress) {
  return WriteOwn(data_dir, engine::Part::kReplacing,
                  fmt::format("{:d} {} {} {}\n", progress.learner, progress.added.term,
                              progress.added.index, progress.former));
}

// Tells other empty nodes that this one is empty. The calls come from the responder's thread.
class EmptyAnswers {
 public:
  explicit EmptyAnswers(Founding founding) : founding_(std::move(founding)) {}

  std::string OnJoin(const peer::Join& join) const {
    if (!join.has_empty_id()) return "";
    peer::JoinAnswer answer;
    answer.set_cluster(founding_.cluster);
    answer.set_from(founding_.id);
    answer.set_is_empty(!founding_.joins && unlisted_member_ == raft::kNoNode);
    return replica::wire::MakeFrame(replica::wire::FrameType::kJoinAnswer, answer);
  }
  void OnContact(raft::NodeId peer, const replica::PeerContact& contact) {
    if (contact.has_history && !founding_.seeds.contains(peer)) unlisted_member_ = peer;
  }

  // A node with data that has dialled this one, and that `cluster` does not list.
  raft::NodeId unlisted_member() const { return unlisted_member_; }

 private:
  const Founding founding_;
  std::atomic<raft::NodeId> unlisted_member_ = raft::kNoNode;
};

// What one round of questions has shown.
struct Survey {
  std::string with_data;  // the URL of a node that is not empty
  std::string unknown;    // why some node's state is not known
  bool clusters_differ = false;
  std::optional<net::JoinAnswer> leader;
};

raft::NodeId IdAt(const std::map<raft::NodeId, std::string>& members, const std::string& url) {
  for (const auto& [id, member_url] : members) {
    if (member_url == url) return id;
  }
  return raft::kNoNode;
}

class EmptyMember {
 public:
  EmptyMember(const server::Settings& settings, const net::JoinCredentials& credentials,
              StartupWait* wait, Founding* founding)
      : settings_(settings), credentials_(credentials), wait_(wait), founding_(founding) {
    request_.id = settings.join_url().empty() || settings.id_is_set ? founding->id : raft::kNoNode;
    request_.url = founding->url;
  }

  Status Run(const EmptyAnswers& answers) {
    const Result<Progress> progress = ReadProgress(settings_.data_dir);
    if (!progress.ok()) return progress.status();
    request_.learner = progress->learner;
    const int64_t found_from_ns = SystemClock()->BootNs() + kListenNs;
    do {
      const Survey survey = AskAll();
      if (survey.clusters_differ) {
        wait_->Report("the other nodes belong to different clusters; stop those to be discarded");
      } else if (survey.leader) {
        const Result<bool> added = AskLeader(*survey.leader);
        if (!added.ok() || *added) return added.status();
      } else if (!survey.with_data.empty()) {
        wait_->Report("this node is empty and " + survey.with_data +
                      " is not, but no leader offers a replacement; start the other members, "
                      "or run `metaStore new-cluster` if a majority has lost its data");
      } else if (!survey.unknown.empty()) {
        wait_->Report("this node is empty and another may have data: " + survey.unknown);
      } else if (answers.unlisted_member() != raft::kNoNode) {
        wait_->Report(fmt::format("node {} has data and is not listed; add it to --cluster",
                                  answers.unlisted_member()));
      } else if (founding_->joins) {
        wait_->Report("there is no cluster to join yet");
      } else if (!settings_.restore_from.empty() && founding_->id != 1) {
        wait_->Report("node 1 has not restored the backup yet");
      } else if (SystemClock()->BootNs() >= found_from_ns && !wait_->interrupted()) {
        log::info("all nodes are empty; founding a cluster");
        return ForgetReplacement(settings_.data_dir);
      }
    } while (wait_->Sleep(kPollMs));
    return Status::Ok();
  }

 private:
  void AddContacts(const std::map<raft::NodeId, std::string>& members,
                   std::vector<std::string>* contacts) const {
    for (const auto& [id, url] : members) {
      const bool known = std::find(contacts->begin(), contacts->end(), url) != contacts->end();
      if (!known && url != request_.url && contacts->size() < kMaxContacts)
        contacts->push_back(url);
    }
  }

  // A stale name can lead to another node, so an answer counts only from the node that was meant.
  Survey AskAll() {
    std::vector<std::string> contacts;
    if (!settings_.join_url().empty()) contacts.push_back(settings_.join_url());
    AddContacts(founding_->seeds, &contacts);
    Survey survey;
    std::string cluster;
    for (size_t i = 0; i < contacts.size() && wait_->Sleep(0); ++i) {
      const std::string url = contacts[i];
      const Result<net::JoinAnswer> answer =
          net::AskToReplace(url, {.id = request_.id}, credentials_, kAnswerTimeoutMs);
      if (!answer.ok()) {
        survey.unknown = answer.status().message();
      } else if (!answer->is_empty && answer->members.empty()) {
        survey.unknown = "the node at " + url + " is waiting to join a cluster";
      } else if (!answer->is_empty) {
        survey.with_data = url;
        const bool is_meant = answer->from != 0 && IdAt(answer->members, url) == answer->from;
        if (!is_meant && url != settings_.join_url()) continue;
        survey.clusters_differ |= !cluster.empty() && cluster != answer->cluster;
        cluster = answer->cluster;
        AddContacts(answer->members, &contacts);
        if (is_meant && answer->leads) survey.leader = *answer;
      } else if (!founding_->joins && (answer->cluster != founding_->cluster ||
                                       answer->from != IdAt(founding_->seeds, url))) {
        survey.unknown = "the node at " + url + " has an unexpected --id or --cluster";
      }
    }
    return survey;
  }

  // False: the leader is gone, or the wait was interrupted.
  Result<bool> AskLeader(const net::JoinAnswer& leader) {
    const std::string& url = leader.members.at(leader.from);
    const raft::NodeId old_id = IdAt(leader.members, request_.url);
    if (old_id != raft::kNoNode) request_.learner = leader.permanent_learners.contains(old_id);
    RETURN_IF_ERROR(WriteProgress(settings_.data_dir, {.learner = request_.learner}));
    request_.membership_index = leader.membership_index;
    while (wait_->Sleep(kPollMs)) {
      const Result<net::JoinAnswer> answer =
          net::AskToReplace(url, request_, credentials_, kAnswerTimeoutMs);
      if (!answer.ok() && answer.code() != Code::kUnavailable) return answer.status();
      if (!answer.ok() || !answer->leads || answer->cluster != leader.cluster) break;
      request_.membership_index = answer->membership_index;
      if (answer->added.index != 0) request_.added = answer->added;
      if (!answer->wait_reason.empty()) wait_->Report("not replaced yet: " + answer->wait_reason);
      if (answer->id == raft::kNoNode) continue;
      RETURN_IF_ERROR(WriteProgress(settings_.data_dir, {request_.learner, request_.added}));
      log::info("this empty node was added as learner {}", answer->id);
      *founding_ = {answer->id, answer->cluster, request_.url, answer->members, /*joins=*/true};
      return true;
    }
    return false;
  }

  const server::Settings& settings_;
  const net::JoinCredentials& credentials_;
  StartupWait* const wait_;
  Founding* const founding_;
  replica::ReplacementRequest request_;
};

}  // namespace

Status FoundOrReplace(const server::Settings& settings, const net::JoinCredentials& credentials,
                      StartupWait* wait, Founding* founding) {
  net::PeerTransportOptions options;
  options.id = founding->id;
  options.tls = credentials.tls;
  options.guard = credentials.guard;
  RETURN_IF_ERROR(
      PeerListenAddress(settings, founding->url, &options.listen_host, &options.listen_port));
  EmptyAnswers answers(*founding);
  const auto responder =
      EarlyResponder::Start(options, {std::bind_front(&EmptyAnswers::OnJoin, &answers),
                                      std::bind_front(&EmptyAnswers::OnContact, &answers)});
  if (!responder.ok()) return responder.status();
  return EmptyMember(settings, credentials, wait, founding).Run(answers);
}

Status BeginReplacement(const std::string& data_dir) {
  return WriteProgress(data_dir, {.former = kDeletesFormer});
}

Status SetFormerMemberAside(const std::string& data_dir) {
  Result<Progress> progress = ReadProgress(data_dir);
  RETURN_IF_ERROR(progress.status());
  progress->former = SystemClock()->WallMs();
  RETURN_IF_ERROR(WriteProgress(data_dir, *progress));
  return ClearFormerMember(data_dir);
}

Status ClearFormerMember(const std::string& data_dir) {
  Result<Progress> progress = ReadProgress(data_dir);
  if (!progress.ok() || progress->former == 0) return progress.status();
  const int64_t former = std::exchange(progress->former, 0);
  // Only a founder that has applied nothing is deleted, whatever was put there since.
  if (former == kDeletesFormer && !engine::CheckLiveStateReaches(data_dir, 1).ok()) {
    if (HasOwn(data_dir, engine::Part::kPeerSecrets))
      RETURN_IF_ERROR(RemoveOwn(data_dir, engine::Part::kPeerSecrets));
    RETURN_IF_ERROR(RemoveParts(data_dir, engine::kUnused));
  } else if (former != kDeletesFormer) {
    engine::RepairRecord repairs(data_dir);
    const Status counted = repairs.Has(former / 1000) ? Status::Ok() : repairs.Add(former / 1000);
    if (counted.code() != Code::kAlreadyExists) RETURN_IF_ERROR(counted);
    const Result<std::string> aside = engine::SetAside(data_dir, former);
    RETURN_IF_ERROR(aside.status());
    log::warn("the former files of this node are in {}; delete them once it is ready", *aside);
  }
  return WriteProgress(data_dir, *progress);
}

Status FinishReplacement(const std::string& data_dir, engine::LogStore* log) {
  const Result<Progress> progress = ReadProgress(data_dir);
  if (!progress.ok()) return progress.status();
  if (progress->added.index != 0 && log->hard_state().term == 0) {
    RETURN_IF_ERROR(log->PutRecord(replica::kJoinedRecord, "1"));
    RETURN_IF_ERROR(replica::RecordAddition(progress->added, /*has_entered=*/false, log));
    // The leader of an earlier term would count this node's replies as the removed voter's.
    engine::LogWrite write;
    write.hard_state = raft::HardState{.term = progress->added.term};
    RETURN_IF_ERROR(log->Append(write));
  }
  return ForgetReplacement(data_dir);
}

Status ForgetReplacement(const std::string& data_dir) {
  if (!HasOwn(data_dir, engine::Part::kReplacing)) return Status::Ok();
  RETURN_IF_ERROR(RemoveOwn(data_dir, engine::Part::kReplacing));
  return engine::SyncDirectory(data_dir);
}

}  // namespace metastore
