#include "net/peer/peer_auth.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "replica/peers/wire.h"

namespace metastore::net {
namespace {

struct Handshake {
  Handshake(std::vector<std::string> of_dialler, std::vector<std::string> of_listener)
      : dialler(std::move(of_dialler), PeerAuth::Side::kDialler),
        listener(std::move(of_listener), PeerAuth::Side::kListener) {
    const std::string first = dialler.NewNonce();
    const std::string challenge = listener.NewNonce();
    for (PeerAuth* side : {&dialler, &listener}) {
      side->OnFirstFrame(first);
      EXPECT_TRUE(side->OnChallenge(challenge));
    }
    listener.OnProof(ProofOf(dialler));
    if (listener.proven()) dialler.OnProof(ProofOf(listener));
  }
  static std::string ProofOf(const PeerAuth& side) {
    return side.ProofFrame().substr(replica::wire::kFrameHeaderBytes);
  }

  PeerAuth dialler;
  PeerAuth listener;
};

TEST(PeerAuthTest, OneCommonSecretProvesBothSides) {
  const Handshake shared({"a", "b"}, {"c", "b"});
  EXPECT_TRUE(shared.dialler.proven());
  EXPECT_TRUE(shared.listener.proven());
  const Handshake apart({"a", "b"}, {"c"});
  EXPECT_FALSE(apart.dialler.proven());
  EXPECT_FALSE(apart.listener.proven());
}

TEST(PeerAuthTest, TheDiallersOwnProofDoesNotPassForTheListeners) {
  Handshake handshake({"a"}, {"b"});
  handshake.dialler.OnProof(Handshake::ProofOf(handshake.dialler));
  EXPECT_FALSE(handshake.dialler.proven());
}

TEST(PeerAuthTest, OnlyTheDiallerOfThatConnectionReadsTheSecrets) {
  const std::string secrets(200, 's');
  const Handshake handshake({"a", "b"}, {"b", "a"});
  const std::string sent = handshake.listener.Crypt(secrets);
  EXPECT_EQ(sent.find("ssssssss"), std::string::npos);
  EXPECT_EQ(handshake.dialler.Crypt(sent), secrets);
  EXPECT_NE(Handshake({"a", "b"}, {"b", "a"}).dialler.Crypt(sent), secrets);
}

}  // namespace
}  // namespace metastore::net
