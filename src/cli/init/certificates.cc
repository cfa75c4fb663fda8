#include "cli/init/certificates.h"

#include <arpa/inet.h>
#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <memory>
#include <utility>

#include "base/pem_file.h"

namespace metastore::init {
namespace {

// A machine whose clock is behind must accept a certificate that was just made.
constexpr int kBackdatedDays = 1;
constexpr int kSerialBits = 127;
constexpr size_t kMaxCommonNameBytes = 64;

struct FreeOpenSsl {
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(X509_EXTENSION* extension) const { X509_EXTENSION_free(extension); }
  void operator()(X509_NAME* name) const { X509_NAME_free(name); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  void operator()(BIGNUM* number) const { BN_free(number); }
  void operator()(GENERAL_NAMES* names) const { GENERAL_NAMES_free(names); }
  void operator()(BIO* stream) const { BIO_free(stream); }
};
template <class T>
using Owned = std::unique_ptr<T, FreeOpenSsl>;

struct Profile {
  std::string common_name;
  int days = 0;
  std::vector<std::pair<int, std::string>> extensions;
};

Status CertificateFailure() {
  return Status::IoError("OpenSSL cannot make a certificate: " + pem::TakeReason());
}

Owned<BIO> ReaderOf(const std::string& text) {
  return Owned<BIO>(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

std::string TextOf(BIO* stream) {
  char* bytes = nullptr;
  const auto size = BIO_get_mem_data(stream, &bytes);
  return {bytes, static_cast<size_t>(size)};
}

bool SetSerialAndValidity(int days, X509* made) {
  const Owned<BIGNUM> serial(BN_new());
  return serial && BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(made)) &&
         X509_time_adj_ex(X509_getm_notBefore(made), -kBackdatedDays, 0, nullptr) &&
         X509_time_adj_ex(X509_getm_notAfter(made), days - kBackdatedDays, 0, nullptr);
}

bool Describe(const Profile& profile, X509* issuer, X509* made) {
  const auto* name = reinterpret_cast<const unsigned char*>(profile.common_name.c_str());
  const Owned<X509_NAME> subject(X509_NAME_new());
  if (!SetSerialAndValidity(profile.days, made) || !X509_set_version(made, X509_VERSION_3) ||
      !subject ||
      !X509_NAME_add_entry_by_NID(subject.get(), NID_commonName, MBSTRING_ASC, name, -1, -1, 0) ||
      !X509_set_subject_name(made, subject.get()) ||
      !X509_set_issuer_name(made, X509_get_subject_name(issuer))) {
    return false;
  }
  X509V3_CTX context = {};
  X509V3_set_ctx(&context, issuer, made, nullptr, nullptr, 0);
  for (const auto& [id, value] : profile.extensions) {
    const Owned<X509_EXTENSION> extension(
        X509V3_EXT_conf_nid(nullptr, &context, id, value.c_str()));
    if (!extension || !X509_add_ext(made, extension.get(), -1)) return false;
  }
  return true;
}

bool ReplaceFirstName(const std::string& host, X509* made) {
  const Owned<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(made, NID_subject_alt_name, nullptr, nullptr)));
  if (!names) return false;
  GENERAL_NAME_free(sk_GENERAL_NAME_shift(names.get()));
  GENERAL_NAME* const name = a2i_GENERAL_NAME(
      nullptr, nullptr, nullptr, IsIpAddress(host) ? GEN_IPADD : GEN_DNS, host.c_str(), 0);
  return name != nullptr && sk_GENERAL_NAME_unshift(names.get(), name) > 0 &&
         X509_add1_ext_i2d(made, NID_subject_alt_name, names.get(), 0, X509V3_ADD_REPLACE) == 1;
}

// Without an issuer, the certificate signs itself.
Result<Credentials> MakeCredentials(const Profile& profile, X509* issuer, EVP_PKEY* issuer_key) {
  const Owned<EVP_PKEY> key(EVP_EC_gen("P-256"));
  const Owned<X509> made(X509_new());
  const Owned<BIO> certificate_text(BIO_new(BIO_s_mem()));
  const Owned<BIO> key_text(BIO_new(BIO_s_mem()));
  if (!key || !made || !certificate_text || !key_text || !X509_set_pubkey(made.get(), key.get()) ||
      !Describe(profile, issuer ? issuer : made.get(), made.get()) ||
      X509_sign(made.get(), issuer ? issuer_key : key.get(), EVP_sha256()) <= 0 ||
      !PEM_write_bio_X509(certificate_text.get(), made.get()) ||
      !PEM_write_bio_PrivateKey(key_text.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr)) {
    return CertificateFailure();
  }
  return Credentials{TextOf(certificate_text.get()), TextOf(key_text.get())};
}

}  // namespace

bool IsIpAddress(const std::string& host) {
  in6_addr address = {};
  return ::inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         ::inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

Result<Credentials> MakeAuthority() {
  return MakeCredentials({"metaStore cluster CA",
                          kAuthorityDays,
                          {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
                           {NID_key_usage, "critical,keyCertSign,cRLSign"},
                           {NID_subject_key_identifier, "hash"}}},
                         nullptr, nullptr);
}

Result<Credentials> Issue(const Credentials& authority, const std::vector<std::string>& names) {
  CHECK(!names.empty());
  const Owned<EVP_PKEY> key(
      PEM_read_bio_PrivateKey(ReaderOf(authority.key).get(), nullptr, nullptr, nullptr));
  if (!key) return CertificateFailure();
  // While the CA is being changed, the file has both.
  const Owned<BIO> authorities = ReaderOf(authority.certificate);
  Owned<X509> issuer;
  do {
    issuer.reset(PEM_read_bio_X509(authorities.get(), nullptr, nullptr, nullptr));
    if (!issuer) return Status::InvalidArgument("ca.key is not the key of a certificate in ca.crt");
  } while (X509_check_private_key(issuer.get(), key.get()) != 1);
  std::string alternatives;
  for (const std::string& name : names) {
    if (!alternatives.empty()) alternatives += ',';
    alternatives += (IsIpAddress(name) ? "IP:" : "DNS:") + name;
  }
  return MakeCredentials({names.front().substr(0, kMaxCommonNameBytes),
                          kNodeDays,
                          {{NID_basic_constraints, "critical,CA:FALSE"},
                           {NID_key_usage, "critical,digitalSignature"},
                           {NID_ext_key_usage, "serverAuth,clientAuth"},
                           {NID_subject_key_identifier, "hash"},
                           {NID_authority_key_identifier, "keyid"},
                           {NID_subject_alt_name, alternatives}}},
                         issuer.get(), key.get());
}

Result<std::string> Reissue(const Credentials& authority, const std::string& certificate,
                            const std::string& host) {
  const Owned<BIO> chain = ReaderOf(certificate);
  const Owned<X509> made(PEM_read_bio_X509(chain.get(), nullptr, nullptr, nullptr));
  const Owned<EVP_PKEY> key(
      PEM_read_bio_PrivateKey(ReaderOf(authority.key).get(), nullptr, nullptr, nullptr));
  const Owned<BIO> text(BIO_new(BIO_s_mem()));
  if (!made || !key || !text || X509_verify(made.get(), key.get()) != 1 ||
      !SetSerialAndValidity(kNodeDays, made.get()) ||
      !(host.empty() || ReplaceFirstName(host, made.get())) ||
      X509_sign(made.get(), key.get(), EVP_sha256()) <= 0 ||
      !PEM_write_bio_X509(text.get(), made.get())) {
    return CertificateFailure();
  }
  return TextOf(text.get()) + TextOf(chain.get());
}

}  // namespace metastore::init
