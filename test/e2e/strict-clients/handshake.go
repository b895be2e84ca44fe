// Prints the result of a TLS handshake for each CA_FILE NAME PORT on the command line.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
)

func handshake(caFile, name, port string) error {
	pem, err := os.ReadFile(caFile)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	connection, err := tls.Dial("tcp", "127.0.0.1:"+port, &tls.Config{RootCAs: roots, ServerName: name})
	if err == nil {
		connection.Close()
	}
	return err
}

func main() {
	for args := os.Args[1:]; len(args) > 0; args = args[3:] {
		if err := handshake(args[0], args[1], args[2]); err != nil {
			fmt.Println("rejected:", err)
		} else {
			fmt.Println("accepted")
		}
	}
}
