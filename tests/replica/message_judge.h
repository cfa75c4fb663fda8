// MessageJudge: checks what the subscribers of a simulation hear. Each run of a node has one
// subscriber, which a snapshot disconnects.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace metastore::replica {

class MessageJudge {
 public:
  using Subscriber = size_t;
  struct Message {
    std::set<Subscriber> audience;
    int key = 0;
    size_t must_hold = 0;  // bytes of that key, which were acknowledged before it was sent
    bool is_acknowledged = false;
    bool is_refused = false;
    int losses = 0;  // crashes of nodes that had it only in memory
  };

  // Nothing is promised about a message that `majority` nodes have lost.
  explicit MessageJudge(int majority) : majority_(majority) {}

  Subscriber Subscribe() {
    heard_.emplace_back();
    return heard_.size() - 1;
  }
  Message& operator[](const std::string& text) { return messages_[text]; }
  void OnHeard(Subscriber subscriber, std::string text) {
    heard_[subscriber].push_back(std::move(text));
  }
  void OnLost(std::string_view entry) {
    for (auto& [text, message] : messages_)
      message.losses += entry.find(text) != std::string_view::npos ? 1 : 0;
  }

  // Returns the first broken promise, or nothing. The `connected` subscribers have caught up.
  std::string Judge(const std::set<Subscriber>& connected) const {
    std::vector<Places> all;
    for (const std::vector<std::string>& heard : heard_) {
      Places& places = all.emplace_back();
      for (const std::string& text : heard) {
        if (!places.emplace(text, places.size()).second) return text + " was heard twice";
      }
    }
    for (const auto& [text, message] : messages_) {
      for (Subscriber each = 0; each < all.size() && IsPromised(text); ++each) {
        const bool is_due =
            message.is_acknowledged && message.audience.contains(each) && connected.contains(each);
        if (is_due && !all[each].contains(text)) return text + " was acknowledged and not heard";
        if (message.is_refused && all[each].contains(text)) return text + " was refused and heard";
      }
    }
    for (const std::vector<std::string>& heard : heard_) {
      const auto agrees = [&](const Places& other) { return IsInOrder(heard, other); };
      if (!std::ranges::all_of(all, agrees)) return "two subscribers heard different orders";
    }
    return "";
  }

 private:
  using Places = std::map<std::string, size_t>;

  bool IsPromised(const std::string& text) const { return messages_.at(text).losses < majority_; }
  bool IsInOrder(const std::vector<std::string>& heard, const Places& other) const {
    size_t last = 0;
    for (const std::string& text : heard) {
      const auto place = other.find(text);
      if (place == other.end() || !IsPromised(text)) continue;
      if (std::exchange(last, place->second) > place->second) return false;
    }
    return true;
  }

  const int majority_;
  std::map<std::string, Message> messages_;
  std::vector<std::vector<std::string>> heard_;
};

}  // namespace metastore::replica
