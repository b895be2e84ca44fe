// Prints the result of a TLS handshake for each CA_FILE NAME PORT on the command line.

import java.io.FileInputStream;
import java.net.Socket;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;

public class Handshake {
  static void handshake(String caFile, String name, int port) throws Exception {
    var roots = KeyStore.getInstance(KeyStore.getDefaultType());
    roots.load(null);
    try (var pem = new FileInputStream(caFile)) {
      for (var root : CertificateFactory.getInstance("X.509").generateCertificates(pem)) {
        roots.setCertificateEntry("root" + roots.size(), root);
      }
    }
    var trust = TrustManagerFactory.getInstance("PKIX");
    trust.init(roots);
    var context = SSLContext.getInstance("TLS");
    context.init(null, trust.getTrustManagers(), null);
    var plain = new Socket("127.0.0.1", port);
    try (var socket = (SSLSocket) context.getSocketFactory().createSocket(plain, name, port, true)) {
      var parameters = socket.getSSLParameters();
      parameters.setEndpointIdentificationAlgorithm("HTTPS");
      socket.setSSLParameters(parameters);
      socket.startHandshake();
    }
  }

  public static void main(String[] args) throws Exception {
    for (var index = 0; index < args.length; index += 3) {
      try {
        handshake(args[index], args[index + 1], Integer.parseInt(args[index + 2]));
        System.out.println("accepted");
      } catch (SSLException error) {
        System.out.println("rejected: " + error.getMessage());
      }
    }
  }
}
