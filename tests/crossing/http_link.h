// HttpLink: translates a Client's commands into requests of /-/commands, and the responses into the
// replies that a connection would have got. As real clients do, it has one request open at a time.
#pragma once

#include <deque>
#include <string>
#include <vector>

namespace metastore::crossing {

class HttpLink {
 public:
  using Words = std::vector<std::string>;

  static bool CanSend(const Words& command);

  void Add(const std::vector<Words>& commands);
  // Empty if no request is due.
  std::string TakeRequest();
  // Removes a whole response from *input, if there is one.
  void TakeResponse(std::string* input, std::vector<std::string>* replies);

 private:
  struct Request {
    std::string route;
    std::vector<Words> commands;
  };

  std::deque<Request> requests_;
  bool is_first_sent_ = false;
};

}  // namespace metastore::crossing
