// The status page at /-/status, with its data at /-/status.json and /-/status.txt. The build embeds
// the files of net/page, which are served under /-/status/.
#pragma once

#include <optional>
#include <string_view>

#include "net/http_response.h"
#include "server/node/server.h"

namespace metastore::net {

std::optional<HttpResponse> PageFile(std::string_view route);

// The caller has checked that `user` may run INFO.
HttpResponse StatusResponse(server::Server& server, const commands::User& user,
                            std::string_view route);

HttpResponse RedirectToStatusPage();

}  // namespace metastore::net
