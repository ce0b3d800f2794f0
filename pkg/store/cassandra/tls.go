package cassandra

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/gocql/gocql"
)

// tlsDialer replaces the driver's dialer, which has two drawbacks. It requires a discovered node's certificate
// to list the node's IP address, and it waits forever for the handshake of a hung node.
type tlsDialer struct{ Config }

func (d tlsDialer) DialHost(ctx context.Context, host *gocql.HostInfo) (*gocql.DialedHost, error) {
	if d.RenewTLS != nil {
		renewed := d.RenewTLS()
		d.TLS = d.TLS.Clone() // d is this call's copy
		d.TLS.RootCAs, d.TLS.Certificates = renewed.RootCAs, renewed.Certificates
	}
	config := d.TLS.Clone()
	if config.ServerName == "" || strings.HasPrefix(config.ServerName, "*.") {
		config.ServerName, _, _ = net.SplitHostPort(host.HostnameAndPort()) // for SNI
	}
	if !config.InsecureSkipVerify {
		config.InsecureSkipVerify = true // d.verify checks the certificate instead
		config.VerifyConnection = func(s tls.ConnectionState) error {
			if err := d.verify(s.PeerCertificates, host.ConnectAddress()); err != nil || d.TLS.VerifyConnection == nil {
				return err
			}
			return d.TLS.VerifyConnection(s)
		}
	}
	conn, err := (&tls.Dialer{NetDialer: &net.Dialer{Timeout: d.Timeout}, Config: config}).DialContext(ctx, "tcp", host.ConnectAddressAndPort())
	if err != nil {
		return nil, err
	}
	return &gocql.DialedHost{Conn: conn, DisableCoalesce: true}, nil
}

// verify accepts a trusted certificate for the server name. If no server name is configured, the certificate
// must be for the node's address or for a host in Addrs.
func (d tlsDialer) verify(chain []*x509.Certificate, ip net.IP) error {
	leaf, options := chain[0], x509.VerifyOptions{Roots: d.TLS.RootCAs, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	if _, err := leaf.Verify(options); err != nil {
		return err
	}
	names := []string{d.TLS.ServerName}
	if d.TLS.ServerName == "" {
		names[0] = ip.String()
		for _, addr := range d.Addrs {
			if host, _, err := net.SplitHostPort(addr); err == nil {
				addr = host
			}
			names = append(names, addr)
		}
	}
	inDomain := func(name string) bool {
		_, domain, _ := strings.Cut(name, ".")
		return domain != "" && strings.EqualFold("*."+domain, d.TLS.ServerName)
	}
	if slices.ContainsFunc(leaf.DNSNames, inDomain) || slices.ContainsFunc(names, func(name string) bool { return leaf.VerifyHostname(name) == nil }) {
		return nil
	}
	return fmt.Errorf("x509: the certificate of node %v is for %v %v, and for none of %v", ip, leaf.DNSNames, leaf.IPAddresses, names)
}
