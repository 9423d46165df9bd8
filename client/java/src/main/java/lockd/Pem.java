package lockd;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedKeyManager;
import javax.net.ssl.X509TrustManager;

/** Makes a TLS context from the text of PEM files. */
final class Pem {
  private static final String SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
  private static final String ANY_USAGE = "2.5.29.37.0";
  private static final String MISMATCH =
      "does not belong to the certificate; the key's certificate must be the first in the file";

  private Pem() {}

  /** {@code certificate} and {@code key} are null for a client without a certificate. */
  static SSLContext context(String authority, String certificate, String key)
      throws GeneralSecurityException, IOException {
    KeyStore anchors = KeyStore.getInstance("PKCS12");
    anchors.load(null, null);
    for (X509Certificate each : certificates(authority, "CA")) {
      if (isForServers(each)) anchors.setCertificateEntry("ca" + anchors.size(), each);
    }
    if (anchors.size() == 0) throw new GeneralSecurityException("no certificate in the CA file is valid for servers");
    TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
    trust.init(anchors);
    KeyManager[] keys = {};
    if (certificate != null) {
      X509Certificate[] chain = certificates(certificate, "certificate");
      keys = new KeyManager[] {new OneKey(chain, privateKey(key, chain[0].getPublicKey()))};
    }
    SSLContext context = SSLContext.getInstance("TLSv1.3");
    context.init(keys, new TrustManager[] {new ServerTrust((X509TrustManager) trust.getTrustManagers()[0])}, null);
    return context;
  }

  private static boolean isForServers(X509Certificate certificate) throws CertificateException {
    List<String> usages = certificate.getExtendedKeyUsage();
    return usages == null || usages.contains(SERVER_AUTH) || usages.contains(ANY_USAGE);
  }

  private static List<byte[]> blocks(String text, String label) {
    List<byte[]> blocks = new ArrayList<>();
    Matcher match = Pattern.compile("-----BEGIN " + label + "-----([A-Za-z0-9+/=\\s]*)-----END").matcher(text);
    while (match.find()) blocks.add(Base64.getMimeDecoder().decode(match.group(1)));
    return blocks;
  }

  private static X509Certificate[] certificates(String text, String file) throws GeneralSecurityException {
    List<X509Certificate> all = new ArrayList<>();
    for (byte[] block : blocks(text, "CERTIFICATE")) {
      all.add((X509Certificate) CertificateFactory.getInstance("X.509")
          .generateCertificate(new ByteArrayInputStream(block)));
    }
    if (all.isEmpty()) throw new GeneralSecurityException("the " + file + " file has no certificate in PEM format");
    return all.toArray(new X509Certificate[0]);
  }

  private static PrivateKey privateKey(String text, PublicKey owner) throws GeneralSecurityException {
    List<byte[]> keys = blocks(text, "PRIVATE KEY");
    for (byte[] traditional : blocks(text, "(?:RSA|EC) PRIVATE KEY")) keys.add(toPkcs8(traditional, owner));
    if (keys.isEmpty()) {
      throw new GeneralSecurityException(text.contains("ENCRYPTED")
          ? "the key needs a passphrase; decrypt it, or pass an SSLContext"
          : "the key file has no private key in PEM format");
    }
    String algorithm = owner.getAlgorithm();
    PrivateKey key;
    try {
      key = KeyFactory.getInstance(algorithm).generatePrivate(new PKCS8EncodedKeySpec(keys.get(0)));
    } catch (InvalidKeySpecException e) {
      throw new GeneralSecurityException("the key is damaged, or " + MISMATCH, e);
    }
    if (algorithm.equals("RSASSA-PSS")) return key; // Its signatures need parameters, so only the handshake checks it.
    Signature signature = Signature.getInstance(
        algorithm.equals("RSA") ? "SHA256withRSA" : algorithm.equals("EC") ? "SHA256withECDSA" : algorithm);
    signature.initSign(key);
    signature.update((byte) 0);
    byte[] signed = signature.sign();
    signature.initVerify(owner);
    signature.update((byte) 0);
    if (!signature.verify(signed)) throw new GeneralSecurityException("the key " + MISMATCH);
    return key;
  }

  /** Java reads only PKCS #8: SEQUENCE { version 0, algorithm, OCTET STRING key }. The public key has the algorithm. */
  private static byte[] toPkcs8(byte[] key, PublicKey owner) {
    byte[] info = owner.getEncoded(); // SEQUENCE { algorithm, BIT STRING key }
    int start = 2 + (info[1] < 0 ? info[1] & 0x7F : 0);
    byte[] algorithm = Arrays.copyOfRange(info, start, start + 2 + info[start + 1]);
    return der(0x30, der(0x02, new byte[1]), algorithm, der(0x04, key));
  }

  private static byte[] der(int tag, byte[]... parts) {
    ByteArrayOutputStream content = new ByteArrayOutputStream();
    for (byte[] part : parts) content.writeBytes(part);
    int size = content.size();
    ByteBuffer out = ByteBuffer.allocate(4 + size).put((byte) tag);
    if (size > 0xFF) {
      out.put((byte) 0x82).put((byte) (size >> 8));
    } else if (size > 0x7F) {
      out.put((byte) 0x81);
    }
    out.put((byte) size).put(content.toByteArray());
    return Arrays.copyOf(out.array(), out.position());
  }

  /** Ignores intermediates that are not valid for servers. The JDK checks only the usages of the server's certificate. */
  private record ServerTrust(X509TrustManager jdk) implements X509TrustManager {
    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType) throws CertificateException {
      List<X509Certificate> usable = new ArrayList<>();
      for (X509Certificate each : chain) if (usable.isEmpty() || isForServers(each)) usable.add(each);
      jdk.checkServerTrusted(usable.toArray(new X509Certificate[0]), authType);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType) throws CertificateException {
      jdk.checkClientTrusted(chain, authType);
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
      return jdk.getAcceptedIssuers();
    }
  }

  /** Always presents its certificate. The JDK's managers omit one from a CA that the node has not listed. */
  private static final class OneKey extends X509ExtendedKeyManager {
    private final X509Certificate[] chain;
    private final PrivateKey key;

    OneKey(X509Certificate[] chain, PrivateKey key) {
      this.chain = chain;
      this.key = key;
    }

    @Override
    public String chooseClientAlias(String[] keyTypes, Principal[] issuers, Socket socket) {
      return Arrays.asList(keyTypes).contains(key.getAlgorithm()) ? "client" : null;
    }

    @Override
    public X509Certificate[] getCertificateChain(String alias) {
      return chain.clone();
    }

    @Override
    public PrivateKey getPrivateKey(String alias) {
      return key;
    }

    @Override
    public String[] getClientAliases(String keyType, Principal[] issuers) {
      return new String[] {"client"};
    }

    @Override
    public String[] getServerAliases(String keyType, Principal[] issuers) {
      return null;
    }

    @Override
    public String chooseServerAlias(String keyType, Principal[] issuers, Socket socket) {
      return null;
    }
  }
}
