"""Prints the result of a TLS handshake for each CA_FILE NAME PORT on the command line."""

import socket
import ssl
import sys

arguments = iter(sys.argv[1:])
for ca_file, name, port in zip(arguments, arguments, arguments):
    context = ssl.create_default_context(cafile=ca_file)
    # The default since Python 3.13.
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    try:
        with socket.create_connection(("127.0.0.1", int(port))) as plain:
            context.wrap_socket(plain, server_hostname=name).close()
        print("accepted")
    except ssl.SSLCertVerificationError as error:
        print("rejected:", error.verify_message)
