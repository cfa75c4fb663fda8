#include "base/pem_file.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <vector>

#include "base/text/text_file.h"

namespace metastore::pem {
namespace {

// A CA bundle may include large revocation lists.
constexpr size_t kMaxFileBytes = 64 << 20;
constexpr std::string_view kBegin = "-----BEGIN ";

template <class T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

struct Blocks {
  std::string text;
  std::vector<Owned<X509>> certificates;
  std::vector<Owned<X509_CRL>> revocation_lists;
  std::vector<std::string> keys;
};

Status Bad(const std::string& why) { return Status::InvalidArgument(why); }

// With a password, even an empty one, OpenSSL does not prompt on the terminal.
template <class T>
Owned<T> Parse(std::string_view block, T* (*read)(BIO*, T**, pem_password_cb*, void*),
               void (*release)(T*), std::string password = "") {
  const Owned<BIO> bio(BIO_new_mem_buf(block.data(), static_cast<int>(block.size())), BIO_vfree);
  return {read(bio.get(), nullptr, nullptr, password.data()), release};
}

// Whether a line outside the blocks is the remains of one. The base64 of every block begins with M,
// and a block that was appended to UTF-16 in another encoding reads as one long word.
bool IsStrayData(std::string_view line) {
  constexpr size_t kBase64LineBytes = 64, kLongestWordBytes = 256;
  line.remove_prefix(std::min(line.find_first_not_of(" \t"), line.size()));
  if (line.starts_with('#')) return false;
  return line.find("--BEGIN") != line.npos || line.find("--END") != line.npos ||
         line.substr(0, line.find(' ')).size() >=
             (line.starts_with('M') ? kBase64LineBytes : kLongestWordBytes);
}

// Removes the block at the start of *text, up to the end of its last line.
Status TakeBlock(std::string_view* text, Blocks* blocks) {
  const std::string_view whole = *text;
  std::string_view label = TakeLine(text).substr(kBegin.size());
  label = label.substr(0, label.find('-'));
  std::string_view last;
  while (!text->empty() && last.find("--") == last.npos) last = TakeLine(text);
  if (last.substr(0, last.find_last_not_of(" \t") + 1) != fmt::format("-----END {}-----", label)) {
    return Bad("lacks its END marker, which needs a line of its own");
  }
  const std::string_view block = whole.substr(0, whole.size() - text->size());
  if (label.ends_with("CERTIFICATE")) {
    if (blocks->certificates.emplace_back(Parse(block, PEM_read_bio_X509_AUX, X509_free)) !=
        nullptr)
      return Status::Ok();
  } else if (label == "X509 CRL") {
    if (blocks->revocation_lists.emplace_back(Parse(block, PEM_read_bio_X509_CRL, X509_CRL_free)))
      return Status::Ok();
  } else if (label.ends_with("PRIVATE KEY")) {
    blocks->keys.emplace_back(block);
    return Status::Ok();
  } else {
    // OpenSSL writes the parameters of a key in front of it.
    if (label.ends_with("PARAMETERS")) return Status::Ok();
    return Bad("is of type " + Visible(label) + ", not a certificate or a key");
  }
  return Bad("is damaged: " + TakeReason());
}

Result<Blocks> ReadBlocks(const std::string& path, Content content) {
  Result<std::string> text = ReadDecoded(path, kMaxFileBytes);
  if (text.code() == Code::kCorruption) {
    return Bad(text.status().message() + ", or convert it to PEM if it is DER or PKCS#12");
  }
  if (!text.ok()) return Bad(text.status().message());
  Blocks blocks;
  for (std::string_view rest = *text; !rest.empty();) {
    const std::string_view before(text->data(), text->size() - rest.size());
    const auto line = [before] { return std::ranges::count(before, '\n') + 1; };
    if (rest.starts_with(kBegin)) {
      const Status taken = TakeBlock(&rest, &blocks);
      if (!taken.ok())
        return Bad(fmt::format("the PEM block at line {} {}", line(), taken.message()));
    } else if (IsStrayData(TakeLine(&rest))) {
      return Bad(fmt::format(
          "line {} has data outside a PEM block; each block needs the file's encoding, and a first "
          "line that starts with {}",
          line(), kBegin.substr(0, kBegin.size() - 1)));
    }
  }
  if (content == Content::kKey && blocks.keys.size() != 1) {
    return Bad(
        fmt::format("it has {} private keys in PEM format, and needs 1", blocks.keys.size()));
  }
  if (content == Content::kCertificates && blocks.certificates.empty()) {
    return Bad("it has no certificate in PEM format");
  }
  blocks.text = std::move(*text);
  return blocks;
}

// A CA needs no revocation list, and an outdated one still counts. Its signature does not matter,
// because it comes from the same file as the CA.
int IgnoreFaultsOfLists(int is_ok, X509_STORE_CTX* verifier) {
  constexpr int kFaults[] = {X509_V_ERR_UNABLE_TO_GET_CRL,     X509_V_ERR_CRL_HAS_EXPIRED,
                             X509_V_ERR_CRL_NOT_YET_VALID,     X509_V_ERR_DIFFERENT_CRL_SCOPE,
                             X509_V_ERR_CRL_SIGNATURE_FAILURE, X509_V_ERR_KEYUSAGE_NO_CRL_SIGN};
  if (std::ranges::count(kFaults, X509_STORE_CTX_get_error(verifier)) == 0) return is_ok;
  X509_STORE_CTX_set_error(verifier, X509_V_OK);
  return 1;
}

}  // namespace

Result<std::string> Read(const std::string& path, Content content) {
  Result<Blocks> blocks = ReadBlocks(path, content);
  RETURN_IF_ERROR(blocks.status());
  return std::move(blocks->text);
}

Status UseCertificateChain(const std::string& path, SSL_CTX* context) {
  const Result<Blocks> blocks = ReadBlocks(path, Content::kCertificates);
  RETURN_IF_ERROR(blocks.status());
  for (const Owned<X509>& link : blocks->certificates) {
    const bool is_first = link == blocks->certificates.front();
    if (is_first ? SSL_CTX_use_certificate(context, link.get()) != 1
                 : SSL_CTX_add1_chain_cert(context, link.get()) != 1) {
      return Bad(TakeReason());
    }
  }
  return Status::Ok();
}

Status UseKey(const std::string& path, const std::string& password, SSL_CTX* context) {
  const Result<Blocks> blocks = ReadBlocks(path, Content::kKey);
  RETURN_IF_ERROR(blocks.status());
  const std::string& block = blocks->keys.front();
  const Owned<EVP_PKEY> key = Parse(block, PEM_read_bio_PrivateKey, EVP_PKEY_free, password);
  // Using a key compares it only with a certificate of the same algorithm.
  const bool fits = key != nullptr && SSL_CTX_use_PrivateKey(context, key.get()) == 1 &&
                    SSL_CTX_check_private_key(context) == 1;
  const std::string reason = TakeReason();
  if (key != nullptr) return fits ? Status::Ok() : Bad("it is not the key of the certificate");
  if (block.find("ENCRYPTED") == block.npos) return Bad("the PEM key is damaged: " + reason);
  return Bad(password.empty() ? "it has a password: set tls-key-file-pass on a node, or decrypt it"
                              : "tls-key-file-pass is not the password of this key");
}

Status TrustAuthorities(const std::string& path, SSL_CTX* context) {
  const Result<Blocks> blocks = ReadBlocks(path, Content::kCertificates);
  RETURN_IF_ERROR(blocks.status());
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  for (const Owned<X509>& authority : blocks->certificates) {
    if (X509_STORE_add_cert(store, authority.get()) != 1) return Bad(TakeReason());
  }
  for (const Owned<X509_CRL>& list : blocks->revocation_lists) {
    if (X509_STORE_add_crl(store, list.get()) != 1) return Bad(TakeReason());
    X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    X509_STORE_set_verify_cb(store, IgnoreFaultsOfLists);
  }
  return Status::Ok();
}

std::string TakeReason() {
  const unsigned long error = ERR_peek_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(error)) return std::strerror(ERR_GET_REASON(error));
  const char* reason = ERR_reason_error_string(error);
  return reason != nullptr ? reason : "OpenSSL error " + std::to_string(error);
}

}  // namespace metastore::pem
