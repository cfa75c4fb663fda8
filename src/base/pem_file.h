// Certificates and keys in PEM files, for the server and its clients. A file is used whole or
// refused, whereas OpenSSL skips whatever it does not recognize. Comments may stand between the
// blocks, and one file may hold a key and certificates. An error gives the cause, but not the path.
#pragma once

#include <openssl/types.h>

#include <string>

#include "base/status.h"

namespace metastore::pem {

enum class Content : bool { kCertificates, kKey };

// The text of a file that has no damaged part, and holds certificates or exactly one key.
Result<std::string> Read(const std::string& path, Content content);

Status UseCertificateChain(const std::string& path, SSL_CTX* context);
// The context must have its certificate already. Never prompts for a password.
Status UseKey(const std::string& path, const std::string& password, SSL_CTX* context);
// Also refuses the certificates that a revocation list in the file names.
Status TrustAuthorities(const std::string& path, SSL_CTX* context);

// The first error in OpenSSL's queue, of which the others are consequences. It is empty afterwards.
std::string TakeReason();

}  // namespace metastore::pem
