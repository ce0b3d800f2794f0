package fileio

import (
	"crypto/tls"
	"crypto/x509"
	"sync/atomic"

	"likectl/pkg/likes"
)

// ClientTLS returns a TLS configuration that trusts the certificate authorities in the file ca. If ca is "", it trusts the
// system's authorities. If cert and key are set, it also presents a client certificate. Errors are ErrInvalid, and
// begin with the name of the setting, such as ca_file.
func ClientTLS(ca, cert, key string) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		text, err := ReadText(ca)
		if err != nil {
			return nil, likes.Errorf(likes.ErrInvalid, "ca_file: %w", err)
		}
		if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM(text) {
			return nil, likes.Errorf(likes.ErrInvalid, "ca_file: %s holds no certificate in PEM (-----BEGIN CERTIFICATE-----); "+
				"convert DER, PKCS #12 or a Java trust store first", ca)
		}
	}
	switch {
	case cert == "" && key == "":
	case cert == "" || key == "":
		return nil, likes.Errorf(likes.ErrInvalid, "cert_file and key_file: want both or neither")
	default:
		pair, err := loadPair(cert, key)
		if err != nil {
			return nil, likes.Errorf(likes.ErrInvalid, "cert_file and key_file: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

func loadPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadText(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadText(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// RenewingTLS is like [ClientTLS], but returns a function that reads the files again, for each new connection. While they are
// unusable, as in the middle of a renewal, it returns the last good configuration. The caller may change each result.
func RenewingTLS(ca, cert, key string) (func() *tls.Config, error) {
	first, err := ClientTLS(ca, cert, key)
	if err != nil {
		return nil, err
	}
	var last atomic.Pointer[tls.Config]
	last.Store(first)
	return func() *tls.Config {
		if renewed, err := ClientTLS(ca, cert, key); err == nil {
			last.Store(renewed)
		}
		return last.Load().Clone()
	}, nil
}
