// The status page at /-/status, with its assets and data at /-/status.EXTENSION. The build embeds
// status_page.{html,css,js} in the binary.
#pragma once

#include <string_view>

#include "net/http_response.h"
#include "server/node/server.h"

namespace metastore::net {

// The caller has checked that `user` may run INFO.
HttpResponse StatusResponse(server::Server& server, const commands::User& user,
                            std::string_view route);

HttpResponse RedirectToStatusPage();

}  // namespace metastore::net
