#include "net/http_status.h"

#include <string>
#include <vector>

#include "net/http_access.h"
#include "net/http_key.h"
#include "server/report/status_report.h"

namespace metastore::net {
namespace {

constexpr size_t kMaxSlowCommands = 10;

constexpr char kHtml[] = {
#include "net/status_page.html.inc"
};
constexpr char kStyle[] = {
#include "net/status_page.css.inc"
};
constexpr char kScript[] = {
#include "net/status_page.js.inc"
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

HttpResponse StatusResponse(server::Server& server, const commands::User& user,
                            std::string_view route) {
  const std::string_view extension = route.substr(kStatusRoute.size());
  if (extension.empty()) return Content("text/html; charset=utf-8", kHtml);
  if (extension == ".css") return Content("text/css; charset=utf-8", kStyle);
  if (extension == ".js") return Content("text/javascript; charset=utf-8", kScript);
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
