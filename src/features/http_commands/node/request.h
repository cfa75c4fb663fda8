// CommandRequest: one request of /-/commands. It sends the commands to the Dispatcher as a
// connection would, gathers their RESP replies and turns those into JSON. Loop thread only.
//
// With shards, the commands of other shards' slots are forwarded after the local ones have run, in
// one message for each slot. Their receiver answers in RESP.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "features/http_commands/wire.h"
#include "net/http_exchange.h"
#include "net/http_extension.h"

namespace metastore::http_commands {

struct OptionValues {
  bool is_on = false;
};

// No body is allowed while the route is off.
net::BodyRule BodyRuleOf(net::IoLoop* loop, bool is_forwarded);

class CommandRequest;

// What the requests of a node share.
struct Totals {
  size_t long_polls = 0;
  size_t reply_bytes = 0;
  // While the replies are above their limit, only this request gathers large ones.
  const CommandRequest* first = nullptr;
};

class CommandRequest final : public net::HttpRoute {
 public:
  CommandRequest(net::IoLoop* loop, net::HttpServer* http, net::HttpExchange* exchange,
                 std::shared_ptr<Totals> totals);
  ~CommandRequest() override;
  CommandRequest(const CommandRequest&) = delete;
  CommandRequest& operator=(const CommandRequest&) = delete;

  void Advance() override;
  bool needs_advance() const override { return phase_ != Phase::kWaiting; }
  void OnInput() override;
  void Tick() override;

 private:
  enum class Form : uint8_t { kCommand, kPipeline, kTransaction };
  enum class Phase : uint8_t { kNew, kSending, kWaiting, kForwarding };
  // What succeeds or is redirected as a whole: a command of a pipeline, and otherwise the request.
  struct Part {
    int slot = -1;  // only with shards
    bool is_remote = false;
    std::string_view replies = {};
  };
  struct Forwarded {
    std::vector<size_t> parts;
    std::optional<net::HttpResponse> response;
  };

  // These two return the refusal of the whole request.
  std::optional<net::HttpResponse> Read();
  std::optional<net::HttpResponse> Plan();
  // A request that only reads needs none.
  bool has_token() const { return may_write_ && !exchange_.token().empty(); }
  // The commands that are sent include ONCE, MULTI and EXEC.
  size_t CommandsToSend() const;
  commands::Args ArgsToSend(size_t number);

  void Send();
  void Gather();
  void EndLocalWork();
  void Distribute(std::string* bytes, const std::vector<size_t>& parts, bool is_local);
  void Forward();
  void TakeForwarded();
  void Respond();
  bool Count(size_t bytes);
  void FinishTooLarge();
  size_t MaxBytes() const;

  net::IoLoop& loop_;
  net::HttpServer& http_;
  net::HttpExchange& exchange_;
  const net::HttpCaller& caller_;
  const std::shared_ptr<Totals> totals_;
  Form form_ = Form::kCommand;
  Phase phase_ = Phase::kNew;
  CommandList commands_;
  std::vector<std::string_view> args_;
  std::vector<Part> parts_;
  bool may_write_ = false;
  bool is_long_poll_ = false;
  int64_t poll_began_ms_ = 0;
  int64_t poll_ends_ms_ = INT64_MAX;
  int64_t next_poll_ms_ = 0;
  bool is_polling_ = false;  // another shard, which runs the command in a transaction

  server::Session* session_ = nullptr;        // the exchange's, during the local work
  resp::Cause refusal_ = resp::Cause::kNone;  // the first one that the session has met
  size_t sent_ = 0;
  std::deque<std::string> replies_{1};  // the local ones first
  size_t reply_bytes_ = 0;
  std::vector<std::shared_ptr<Forwarded>> forwarded_;
};

}  // namespace metastore::http_commands
