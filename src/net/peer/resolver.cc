#include "net/peer/resolver.h"

#include <fcntl.h>
#include <netdb.h>
#include <unistd.h>

#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/mailbox.h"
#include "base/os/thread.h"

namespace metastore::net {
namespace {

std::vector<Address> GetAddresses(const std::string& host, uint16_t port, int flags) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found) != 0) return {};
  std::vector<Address> addresses;
  for (addrinfo* at = found; at != nullptr && addresses.size() < kMaxAddresses; at = at->ai_next) {
    Address& address = addresses.emplace_back();
    std::memcpy(&address.bytes, at->ai_addr, at->ai_addrlen);
    address.length = at->ai_addrlen;
  }
  freeaddrinfo(found);
  return addresses;
}

}  // namespace

bool operator==(const Address& a, const Address& b) {
  return a.length == b.length && std::memcmp(&a.bytes, &b.bytes, a.length) == 0;
}

std::vector<Address> ParseAddress(const std::string& host, uint16_t port) {
  return GetAddresses(host, port, AI_NUMERICHOST | AI_NUMERICSERV);
}
std::vector<Address> LookUp(const std::string& host, uint16_t port) {
  return GetAddresses(host, port, AI_NUMERICSERV);
}

struct Resolver::Shared {
  Shared(LookUpFunction function, const std::shared_ptr<os::Wakeup>& wakeup)
      : look_up(std::move(function)), answers([wakeup] { wakeup->Signal(); }) {}

  const LookUpFunction look_up;
  Mailbox<Answer> questions;  // without an address yet
  Mailbox<Answer> answers;
};

std::string SourceHost(int fd) {
  sockaddr_storage source{};
  socklen_t length = sizeof source;
  auto* const address = reinterpret_cast<sockaddr*>(&source);
  char host[NI_MAXHOST];
  if (getpeername(fd, address, &length) != 0 ||
      getnameinfo(address, length, host, sizeof host, nullptr, 0, NI_NUMERICHOST) != 0) {
    return "";
  }
  // A socket that listens on IPv6 shows IPv4 peers with this prefix.
  constexpr std::string_view kMapped = "::ffff:";
  return host + (std::string_view(host).starts_with(kMapped) ? kMapped.size() : 0);
}

Resolver::Resolver(LookUpFunction look_up, const std::shared_ptr<os::Wakeup>& wakeup)
    : shared_(std::make_shared<Shared>(std::move(look_up), wakeup)) {}

Resolver::~Resolver() { shared_->questions.Close(); }

void Resolver::Ask(const std::string& host, uint16_t port) {
  shared_->questions.Put({host, port, {}});
  if (started_) return;
  started_ = true;
  os::Thread([shared = shared_] {
    os::NameThread("resolver");
    std::vector<Answer> questions;
    for (;;) {
      shared->questions.WaitAndTakeAll(&questions);
      if (questions.empty()) return;
      for (Answer& question : questions) {
        question.addresses = shared->look_up(question.host, question.port);
        shared->answers.Put(std::move(question));
      }
    }
  }).Detach();
}

void Resolver::TakeAnswers(std::vector<Answer>* answers) { shared_->answers.TakeAll(answers); }

}  // namespace metastore::net
