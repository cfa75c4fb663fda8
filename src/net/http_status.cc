#include "net/http_status.h"

#include <algorithm>
#include <string>
#include <vector>

#include "net/http_access.h"
#include "net/http_key.h"
#include "server/report/status_report.h"

namespace metastore::net {
namespace {

constexpr size_t kMaxSlowCommands = 10;

struct File {
  std::string_view name;
  std::string_view text;
};
constexpr File kFiles[] = {
#include "net/page.inc"
};

// Stored values share this origin, but their content type and nosniff keep them from running.
constexpr std::string_view kSecurityPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

HttpResponse Content(std::string_view type, std::string_view body) {
  HttpResponse response;
  response.content_type = type;
  response.body = body;
  response.AddHeader("Content-Security-Policy", kSecurityPolicy);
  return response;
}

// Arguments hold keys and values, which the permission for INFO does not cover.
std::vector<server::SlowLog::Entry> SlowCommandsFor(server::Server& server,
                                                    const commands::User& user) {
  std::vector<server::SlowLog::Entry> entries = server.slow_log().Latest(kMaxSlowCommands);
  const bool refused = CheckPermission(user, {"slowlog", "get"}).has_value();
  if (!refused) return entries;
  for (server::SlowLog::Entry& entry : entries) {
    entry.command.args.resize(1);
    entry.command.args.emplace_back("(details need the permission for SLOWLOG GET)");
    entry.client_address = entry.client_name = "-";
  }
  return entries;
}

}  // namespace

std::optional<HttpResponse> PageFile(std::string_view route) {
  const std::string_view name =
      route == kStatusRoute ? "/status.html" : route.substr(kStatusRoute.size());
  const File* file = std::ranges::find(kFiles, name, &File::name);
  // At another address, the page would not find its files.
  if (file == std::end(kFiles) || route.ends_with(".html")) return std::nullopt;
  if (name.ends_with(".js")) return Content("text/javascript; charset=utf-8", file->text);
  return Content(name.ends_with(".css") ? "text/css; charset=utf-8" : "text/html; charset=utf-8",
                 file->text);
}

HttpResponse StatusResponse(server::Server& server, const commands::User& user,
                            std::string_view route) {
  const std::string_view extension = route.substr(kStatusRoute.size());
  if (extension != ".json" && extension != ".txt") return HttpResponse::Text(404);

  const server::Overview overview = server::CollectOverview(server);
  const std::vector<server::SlowLog::Entry> slow = SlowCommandsFor(server, user);
  HttpResponse response =
      extension == ".json"
          ? Content("application/json", server::StatusJson(overview, slow))
          : Content("text/plain; charset=utf-8", server::StatusText(overview, slow));
  response.AddHeader(kAlarmsHeader, std::to_string(overview.alarms.size()));
  return response;
}

HttpResponse RedirectToStatusPage() {
  HttpResponse response = HttpResponse::Text(302);
  response.AddHeader("Location", kStatusRoute);
  response.AddHeader("Vary", "Accept");
  return response;
}

}  // namespace metastore::net
