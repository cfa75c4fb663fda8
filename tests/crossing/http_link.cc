#include "tests/crossing/http_link.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "tests/support/http_json.h"

namespace metastore::crossing {
namespace {

constexpr const char* kPipeline = "/pipeline";
constexpr const char* kTransaction = "/multi-exec";

bool IsOneOf(const HttpLink::Words& command, std::initializer_list<std::string_view> names) {
  return std::ranges::count(names, command[0]) > 0;
}

std::string Encode(const resp::Value& value) {
  if (value.IsNull()) return "$-1\r\n";
  if (value.IsError()) return "-" + value.text + "\r\n";
  if (value.type == resp::Type::kInteger) return fmt::format(":{}\r\n", value.integer);
  if (value.type != resp::Type::kArray) return "+" + value.text + "\r\n";
  std::string array = fmt::format("*{}\r\n", value.children.size());
  for (const resp::Value& child : value.children) array += Encode(child);
  return array;
}

}  // namespace

bool HttpLink::CanSend(const Words& command) {
  return !IsOneOf(command,
                  {"WATCH", "WAIT", "CLIENT", "CONFIG", "SUBSCRIBE", "UNSUBSCRIBE", "RESET"});
}

void HttpLink::Add(const std::vector<Words>& commands) {
  Request* open = nullptr;
  for (const Words& command : commands) {
    if (command[0] == "MULTI") {
      open = &requests_.emplace_back(Request{kTransaction, {}});
    } else if (command[0] == "EXEC") {
      open = nullptr;
    } else if (commands.size() == 1 || IsOneOf(command, {"BLMOVE", "XREAD", "LOCK"})) {
      requests_.push_back({"", {command}});
      open = nullptr;
    } else {
      if (open == nullptr) open = &requests_.emplace_back(Request{kPipeline, {}});
      open->commands.push_back(command);
    }
  }
}

std::string HttpLink::TakeRequest() {
  if (requests_.empty() || std::exchange(is_first_sent_, true)) return "";
  const Request& request = requests_.front();
  std::string body;
  for (const Words& command : request.commands) {
    body.append(body.empty() ? "" : ",").append(testing_support::JsonOfCommand(command));
  }
  if (!request.route.empty()) body = "[" + body + "]";
  return fmt::format(
      "POST /-/commands{} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer app:secret\r\n"
      "Upstash-Encoding: base64\r\nContent-Length: {}\r\n\r\n{}",
      request.route, body.size(), body);
}

void HttpLink::TakeResponse(std::string* input, std::vector<std::string>* replies) {
  constexpr std::string_view kLength = "Content-Length: ", kEnd = "\r\n\r\n";
  if (input->find(kEnd) == std::string::npos) return;
  const size_t body_at = input->find(kEnd) + kEnd.size();
  const size_t size = std::stoul(input->substr(input->find(kLength) + kLength.size(), 20));
  if (input->size() < body_at + size) return;
  CHECK(std::exchange(is_first_sent_, false));
  const Request request = std::move(requests_.front());
  requests_.pop_front();
  const bool is_ok = input->starts_with("HTTP/1.1 200");
  std::vector<resp::Value> results = testing_support::ResultsOfJson(input->substr(body_at, size));
  if (input->starts_with("HTTP/1.1 401")) results = {resp::Value::Error("NOAUTH ")};
  input->erase(0, body_at + size);
  if (request.route == kTransaction) {
    replies->emplace_back("+OK\r\n");
    replies->insert(replies->end(), request.commands.size(), "+QUEUED\r\n");
    return replies->push_back(Encode(is_ok ? resp::Value::Array(results) : results[0]));
  }
  if (!is_ok) results.resize(request.commands.size(), results[0]);
  for (const resp::Value& result : results) replies->push_back(Encode(result));
}

}  // namespace metastore::crossing
