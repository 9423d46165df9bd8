// Two codecs that talk to each other without a network:
//
//   client ── ClientHello ──► server ── certificate ──► client ── certificate, data ──► server
#include "protocol/tls/tls_codec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <string>
#include <utility>

#include "protocol/tls/x509.h"
#include "tests/support/test_certificates.h"

namespace lockd::tls {
namespace {

using ::testing::HasSubstr;
using Kind = CertificateRequest::Kind;

struct End {
  std::unique_ptr<TlsCodec> codec;
  std::string received{};
  absl::Status status{};

  // Feeds in the other end's output. Returns false if there was none.
  bool Hear(End& other) {
    const std::string bytes = other.codec->TakeOutput();
    if (status.ok()) status = codec->Feed(bytes, &received);
    return !bytes.empty();
  }
};

class TlsCodecTest : public ::testing::Test {
 protected:
  void Connect(std::shared_ptr<TlsContext> client, std::shared_ptr<TlsContext> server,
               TlsRules client_rules = {.hosts = {"node-a"}}, TlsRules server_rules = {}) {
    client_ = {TlsCodec::Connect(std::move(client), std::move(client_rules))};
    server_ = {TlsCodec::Accept(std::move(server), std::move(server_rules))};
    Talk();
  }
  // Exchanges bytes until neither end has output.
  void Talk() {
    bool is_talking = true;
    while (is_talking) {
      is_talking = server_.Hear(client_);
      is_talking = client_.Hear(server_) || is_talking;
    }
  }
  static CertificateRequest ClientNamed(const std::string& name) { return {.common_name = name}; }

  testing::TestCertificates certificates_;
  End client_;
  End server_;
};

TEST_F(TlsCodecTest, CarriesDataBothWaysAndSaysWhoIsThere) {
  Connect(certificates_.Context(certificates_.Make(ClientNamed("billing"))),
          certificates_.Context(certificates_.Node()));
  client_.codec->Write("question");
  server_.codec->Write(std::string(100'000, 'x'));
  Talk();
  EXPECT_EQ(server_.received, "question");
  EXPECT_EQ(client_.received, std::string(100'000, 'x'));
  EXPECT_EQ(server_.codec->peer().common_name, "billing");
  EXPECT_FALSE(server_.codec->peer().is_node());
  EXPECT_TRUE(client_.codec->peer().is_node());
}

TEST_F(TlsCodecTest, KeepsWhatIsWrittenBeforeTheHandshakeIsDone) {
  client_ = {TlsCodec::Connect(certificates_.Stranger(), {.hosts = {"127.0.0.1"}})};
  server_ = {TlsCodec::Accept(certificates_.Context(certificates_.Node()), {})};
  client_.codec->Write("hello");
  const std::string greeting = client_.codec->TakeOutput();
  EXPECT_EQ(Recognize(greeting), FirstBytes::kTls);
  ASSERT_TRUE(server_.codec->Feed(greeting, &server_.received).ok());
  EXPECT_EQ(server_.received, "");
  Talk();
  EXPECT_EQ(server_.received, "hello");
  EXPECT_FALSE(server_.codec->peer().has_certificate);
}

TEST_F(TlsCodecTest, ACodecTakesBytesInAnyPieces) {
  client_ = {TlsCodec::Connect(certificates_.Stranger(), {.hosts = {"node-a"}})};
  server_ = {TlsCodec::Accept(certificates_.Context(certificates_.Node()), {})};
  client_.codec->Write("hello");
  for (int round = 0; round < 3; ++round) {
    for (const char byte : client_.codec->TakeOutput()) {
      ASSERT_TRUE(server_.codec->Feed(std::string(1, byte), &server_.received).ok());
    }
    for (const char byte : server_.codec->TakeOutput()) {
      ASSERT_TRUE(client_.codec->Feed(std::string(1, byte), &client_.received).ok());
    }
  }
  EXPECT_EQ(server_.received, "hello");
}

TEST_F(TlsCodecTest, RefusesANodeOfAnotherName) {
  Connect(certificates_.Stranger(), certificates_.Context(certificates_.Node()),
          {.hosts = {"node-b"}});
  EXPECT_THAT(client_.status.ToString(), HasSubstr("is not for node-b; it is for node-a"));
  EXPECT_THAT(server_.status.ToString(), HasSubstr("refuses this program's certificate"));
}

TEST_F(TlsCodecTest, RefusesAnotherAuthorityOnBothSides) {
  const testing::TestCertificates others;
  Connect(others.Stranger(), certificates_.Context(certificates_.Node()));
  EXPECT_THAT(client_.status.ToString(), HasSubstr("a certificate from an untrusted CA"));

  // A CA with the same name but another key is rejected too.
  const CertifiedKey foreign = others.Make(ClientNamed("billing"));
  const auto client = *TlsContext::Make(
      {foreign.certificate, foreign.key, certificates_.authority().certificate}, {"c", "k", "a"});
  Connect(client, certificates_.Context(certificates_.Node()));
  EXPECT_FALSE(server_.status.ok());
  EXPECT_FALSE(server_.codec->is_established());
}

TEST_F(TlsCodecTest, RefusesAClientThatSaysItIsANode) {
  CertificateRequest as_client = ClientNamed("billing");
  as_client.hosts = {"node-a"};
  Connect(certificates_.Stranger(), certificates_.Context(certificates_.Make(as_client)));
  EXPECT_THAT(client_.status.ToString(), HasSubstr("a client certificate on a node"));
}

TEST_F(TlsCodecTest, OnlyNodesAreBelievedBetweenNodes) {
  const auto node = certificates_.Context(certificates_.Node());
  const TlsRules rules{.wants_node = true, .cluster_name = "c", .node_id = 3};
  Connect(node, node, rules, rules);
  EXPECT_TRUE(client_.codec->is_established());
  EXPECT_TRUE(server_.codec->is_established());

  Connect(certificates_.Context(certificates_.Make(ClientNamed("billing"))), node, {}, rules);
  EXPECT_THAT(server_.status.ToString(), HasSubstr("a client certificate (billing)"));

  Connect(certificates_.Stranger(), node, {}, rules);
  EXPECT_THAT(server_.status.ToString(), HasSubstr("presented no certificate"));
  EXPECT_THAT(client_.status.ToString(), HasSubstr("requires a certificate"));
}

TEST_F(TlsCodecTest, ANodesCertificateMayBeForOneNodeAndOneCluster) {
  const auto bound =
      certificates_.Context(certificates_.Make({.kind = Kind::kNode,
                                                .common_name = "node 3",
                                                .uris = {"lockd:node:3", "lockd:cluster:blue"}}));
  const auto node = certificates_.Context(certificates_.Node());
  const TlsRules any{.wants_node = true, .uses_tickets = false, .cluster_name = "blue"};
  Connect(bound, node, any, {.wants_node = true, .cluster_name = "blue", .node_id = 3});
  EXPECT_EQ(server_.codec->peer().node_id(), 3u);
  Connect(bound, node, any, {.wants_node = true, .cluster_name = "blue", .node_id = 2});
  EXPECT_THAT(server_.status.ToString(), HasSubstr("node 3, but should be node 2"));
  Connect(bound, node, any, {.wants_node = true, .cluster_name = "green"});
  EXPECT_THAT(server_.status.ToString(),
              HasSubstr("nodes of cluster blue, but this cluster is green"));
}

TEST_F(TlsCodecTest, ATicketOfOneNodeIsGoodForAllWithTheSameKey) {
  const CertifiedKey shared = certificates_.Node();
  const auto client = certificates_.Context(certificates_.Make(ClientNamed("billing")));
  Connect(client, certificates_.Context(shared));
  EXPECT_FALSE(client_.codec->is_resumed());

  Connect(client, certificates_.Context(shared));
  EXPECT_TRUE(client_.codec->is_resumed());
  EXPECT_EQ(server_.codec->peer().common_name, "billing");

  Connect(client, certificates_.Context(certificates_.Node()));
  EXPECT_FALSE(client_.codec->is_resumed());
  EXPECT_TRUE(client_.codec->is_established());
}

TEST_F(TlsCodecTest, ATicketServesManyConnectionsWhateverBecomesOfThem) {
  const auto client = certificates_.Stranger();
  const auto node = certificates_.Context(certificates_.Node());
  Connect(client, node);
  for (int i = 0; i < 3; ++i) {
    End hasty{TlsCodec::Connect(client, {.hosts = {"node-a"}})};
    End accepted{TlsCodec::Accept(node, {})};
    accepted.Hear(hasty);
    hasty.Hear(accepted);  // closes before a new ticket can arrive
    EXPECT_TRUE(hasty.codec->is_resumed()) << i;
  }
}

TEST_F(TlsCodecTest, ATicketOutlivesTheConnectionThatItCameOn) {
  const auto client = certificates_.Context(certificates_.Make(ClientNamed("billing")));
  const auto node = certificates_.Context(certificates_.Node());
  Connect(client, node);
  ASSERT_TRUE(client_.codec->is_established());
  client_.codec = nullptr;
  server_.codec = nullptr;
  Connect(client, node);
  EXPECT_TRUE(client_.codec->is_resumed());
  EXPECT_EQ(server_.codec->peer().common_name, "billing");
}

TEST_F(TlsCodecTest, ATicketIsNotOfferedWhenItsCertificateHasExpired) {
  const auto client = certificates_.Stranger();
  const auto node = certificates_.Context(certificates_.Node());
  Connect(client, node);
  // Make the certificate in the ticket expire.
  SSL* const offer = SSL_new(client->get());
  client->OfferTicket(offer, {"node-a"});
  ASSERT_NE(SSL_get0_session(offer), nullptr);
  X509_gmtime_adj(X509_getm_notAfter(SSL_SESSION_get0_peer(SSL_get0_session(offer))), -60);
  SSL_free(offer);

  Connect(client, node);
  EXPECT_TRUE(client_.codec->is_established()) << client_.status;
  EXPECT_FALSE(client_.codec->is_resumed());
}

TEST_F(TlsCodecTest, ATicketIsNotOfferedToANodeWithAnotherName) {
  const CertifiedKey shared = certificates_.Node();
  const auto client = certificates_.Stranger();
  Connect(client, certificates_.Context(shared));
  Connect(client, certificates_.Context(shared), {.hosts = {"node-b"}});
  EXPECT_THAT(client_.status.ToString(), HasSubstr("is not for node-b"));
}

TEST_F(TlsCodecTest, ARelayResumesButALinkOfRaftDoesNot) {
  const auto follower = certificates_.Context(certificates_.Node());
  const auto leader = certificates_.Context(certificates_.Node());
  const TlsRules relay{.wants_node = true};
  const TlsRules raft{.wants_node = true, .uses_tickets = false};
  Connect(follower, leader, relay, relay);
  for (const auto& [dialler, acceptor] : {std::pair(raft, raft), {relay, raft}, {raft, relay}}) {
    Connect(follower, leader, dialler, acceptor);
    EXPECT_TRUE(server_.codec->is_established());
    EXPECT_FALSE(server_.codec->is_resumed());
  }
  Connect(follower, leader, relay, relay);
  EXPECT_TRUE(server_.codec->is_resumed());
  EXPECT_TRUE(server_.codec->peer().is_node());
}

TEST_F(TlsCodecTest, AClientsTicketOpensNoRelay) {
  const auto client = certificates_.Context(certificates_.Make(ClientNamed("billing")));
  const auto node = certificates_.Context(certificates_.Node());
  Connect(client, node);
  Connect(client, node, {}, {.wants_node = true});
  EXPECT_THAT(server_.status.ToString(), HasSubstr("a client certificate (billing)"));
}

// A node can restart with the same key and other settings.
TEST_F(TlsCodecTest, BothEndsOfAResumedRelayApplyTheirRules) {
  const CertifiedKey blue = certificates_.Make(
      {.kind = Kind::kNode, .common_name = "n", .uris = {"lockd:node", "lockd:cluster:blue"}});
  const auto follower = certificates_.Context(blue);
  const TlsRules same{.wants_node = true, .cluster_name = "blue"};
  const TlsRules other{.wants_node = true, .cluster_name = "green"};
  Connect(follower, certificates_.Context(blue), same, same);
  Connect(follower, certificates_.Context(blue), same, other);
  EXPECT_TRUE(server_.codec->is_resumed());
  EXPECT_THAT(server_.status.ToString(), HasSubstr("but this cluster is green"));
  Connect(follower, certificates_.Context(blue), other, same);
  EXPECT_TRUE(client_.codec->is_resumed());
  EXPECT_THAT(client_.status.ToString(), HasSubstr("but this cluster is green"));
}

TEST_F(TlsCodecTest, NeitherEndResumesAfterItsRootHasExpired) {
  for (const bool is_of_client : {true, false}) {
    const auto follower = certificates_.Context(certificates_.Node());
    const auto leader = certificates_.Context(certificates_.Node());
    const TlsRules relay{.wants_node = true};
    Connect(follower, leader, relay, relay);
    SSL_CTX* const context = (is_of_client ? follower : leader)->get();
    const Certificate root = TrustedIssuerOf(context, SSL_CTX_get0_certificate(context));
    X509_gmtime_adj(X509_getm_notAfter(root.get()), -60);
    Connect(follower, leader, relay, relay);
    EXPECT_THAT((is_of_client ? client_ : server_).status.ToString(), HasSubstr("has expired"));
  }
}

TEST_F(TlsCodecTest, TellsAPlainServer) {
  client_ = {TlsCodec::Connect(certificates_.Stranger(), {})};
  const absl::Status status =
      client_.codec->Feed(std::string("\x30\0\0\0frame", 9), &client_.received);
  EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
}

// ---- Hostile peers

TEST_F(TlsCodecTest, EndlessKeyUpdatesEndTheConnection) {
  // A codec never sends key updates, so the test uses a raw OpenSSL connection.
  const auto node = certificates_.Context(certificates_.Node());
  server_ = {TlsCodec::Accept(node, {})};
  SSL* const enemy = SSL_new(certificates_.Stranger()->get());
  BIO* const to_enemy = BIO_new(BIO_s_mem());
  BIO* const from_enemy = BIO_new(BIO_s_mem());
  SSL_set_bio(enemy, to_enemy, from_enemy);
  SSL_set_connect_state(enemy);
  const auto carry = [&] {
    char* bytes = nullptr;
    const long count = BIO_get_mem_data(from_enemy, &bytes);
    server_.status = server_.codec->Feed({bytes, static_cast<size_t>(count)}, &server_.received);
    BIO_reset(from_enemy);
    const std::string answer = server_.codec->TakeOutput();
    BIO_write(to_enemy, answer.data(), static_cast<int>(answer.size()));
  };
  for (int i = 0; i < 2; ++i) {
    SSL_do_handshake(enemy);
    carry();
  }
  ASSERT_TRUE(server_.codec->is_established()) << server_.status;
  for (int i = 0; i < 10; ++i) {
    SSL_key_update(enemy, SSL_KEY_UPDATE_REQUESTED);
    SSL_write(enemy, "x", 1);
    carry();
  }
  EXPECT_EQ(server_.received, std::string(10, 'x'));
  EXPECT_TRUE(server_.status.ok()) << server_.status;
  for (int i = 0; i < 1'000; ++i) {
    SSL_key_update(enemy, SSL_KEY_UPDATE_NOT_REQUESTED);
    SSL_do_handshake(enemy);
  }
  carry();
  EXPECT_THAT(server_.status.ToString(), HasSubstr("too many TLS control messages"));
  SSL_free(enemy);
}

TEST_F(TlsCodecTest, AHandshakeThatNeverEndsIsCutOff) {
  server_ = {TlsCodec::Accept(certificates_.Context(certificates_.Node()), {})};
  // The beginning of a message of 16 MiB, in records of 16 KiB.
  std::string record = std::string("\x16\x03\x01\x40\0\x01\xff\xff\xff", 9);
  record.resize(5 + 16 * 1024, 'x');
  absl::Status status;
  size_t fed = 0;
  while (status.ok() && fed <= TlsCodec::kHandshakeBytesMax) {
    status = server_.codec->Feed(record, &server_.received);
    fed += record.size();
  }
  EXPECT_FALSE(status.ok());
}

TEST(Recognize, TellsTlsFromFrames) {
  EXPECT_EQ(Recognize("\x16\x03\x01"), FirstBytes::kTls);
  EXPECT_EQ(Recognize("\x16\x03"), FirstBytes::kTooFew);
  EXPECT_EQ(Recognize(""), FirstBytes::kTooFew);
  EXPECT_EQ(Recognize("\x30"), FirstBytes::kOther);
  // A frame of 0x16 bytes, and one of 0x316.
  EXPECT_EQ(Recognize(absl::string_view("\x16\0\0\0", 4)), FirstBytes::kOther);
  EXPECT_EQ(Recognize(absl::string_view("\x16\x03\0\0", 4)), FirstBytes::kOther);
}

}  // namespace
}  // namespace lockd::tls
