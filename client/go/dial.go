package lockd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"

	"lockd/internal/pb"
)

const (
	magic          = 0x314C43444B434F4C // "LOCKDCL1"
	featureMarks   = 2
	featureDenials = 4
	featureRelay   = 16
	featurePoll    = 32
	featureSpare   = 64
)

// A permanentError is the failure of a dial that a retry cannot fix.
type permanentError struct{ error }

// A dialer connects to nodes. Any goroutine may use it.
type dialer struct {
	resolver
	config                 *Config
	ca, certificate, token *credential
}

func newDialer(config *Config) (d *dialer, err error) {
	d = &dialer{config: config, resolver: resolver{lookUp: net.DefaultResolver.LookupHost, hosts: map[string]*hostQuery{}}}
	if d.ca, err = newCredential(config, "CA file", parseCA, config.CAFile); err != nil {
		return nil, err
	}
	if d.certificate, err = newCredential(config, "certificate", parseCertificate, config.CertFile, config.KeyFile); err != nil {
		return nil, err
	}
	d.token, err = newCredential(config, "token file", parseToken, config.TokenFile)
	return d, err
}

// reloadQuietly reads the credential files again, and returns their newest versions.
func (d *dialer) reloadQuietly() identity {
	return identity{d.ca.reload(true), d.certificate.reload(true), d.token.reload(true)}
}

// A dial lasts from the connect to the node's first frame.
type dial struct {
	address   string
	clusterID uint64 // 0 accepts any cluster
	turn      int    // selects the first IP address to try
	isQuiet   bool   // It is for a spare, so its failures are not logged.

	onShortage  func() // The process has few descriptors left.
	onConnected func()
	onHandshake func() // The node has sent its part of the TLS handshake.
}

// A transport is the result of a dial.
type transport struct {
	identity identity
	socket   net.Conn // closed instead of stream, because closing a TLS connection can block
	stream   net.Conn
	reader   frameReader
}

// dial connects to a node, and returns its reply to the hello. Its certificate must have the host of
// the address. If only the cluster has named that host, the host of any endpoint is accepted too.
func (d *dialer) dial(ctx context.Context, to dial) (transport, frame, error) {
	t, reply, err := d.dialAs(ctx, to, hostOf(to.address))
	if host := d.otherHost(to.address, err); host != "" {
		return d.dialAs(ctx, to, host)
	}
	return t, reply, err
}

// otherHost returns the endpoint's host under which a rejected certificate may pass, or "".
func (d *dialer) otherHost(address string, err error) (host string) {
	var mismatch x509.HostnameError
	if !errors.As(err, &mismatch) {
		return ""
	}
	for _, endpoint := range d.config.Endpoints {
		if hostOf(endpoint) == hostOf(address) {
			return ""
		}
		if mismatch.Certificate.VerifyHostname(hostOf(endpoint)) == nil {
			host = hostOf(endpoint)
		}
	}
	return host
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// connect opens a socket to the first IP address of the host that accepts it.
func (d *dialer) connect(ctx context.Context, to dial) (socket net.Conn, err error) {
	host, port, _ := net.SplitHostPort(to.address)
	ips, err := d.resolve(ctx, host)
	for i := 0; i < len(ips) && socket == nil; i++ {
		socket, err = new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(ips[(to.turn+i)%len(ips)], port))
		if lacksDescriptors(socket, err) {
			to.onShortage()
		}
	}
	return socket, err
}

// dialAs connects to a node whose certificate has this host.
func (d *dialer) dialAs(ctx context.Context, to dial, host string) (transport, frame, error) {
	used := identity{d.ca.choose(to.address, to.isQuiet), d.certificate.choose(to.address, to.isQuiet), d.token.choose(to.address, to.isQuiet)}
	socket, err := d.connect(ctx, to)
	if err != nil {
		return transport{}, frame{}, err
	}
	to.onConnected()
	t, reply, done := transport{identity: used, socket: socket, stream: socket}, frame{}, make(chan error, 1)
	go func() { // A callback in Config.TLS can block.
		var err error
		reply, err = d.greet(&t, to, host)
		done <- err
	}()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		socket.Close()
		return transport{}, frame{}, err
	}
	return t, reply, nil
}

// greet performs the TLS handshake and exchanges the hellos.
func (d *dialer) greet(t *transport, to dial, host string) (frame, error) {
	if config := t.identity.tlsConfig(d.config.TLS, host); config != nil {
		probeWhileIdle(t.socket)
		secure := tls.Client(t.socket, config)
		if err := secure.Handshake(); errors.As(err, new(tls.RecordHeaderError)) {
			return frame{}, permanentError{errors.New("the node does not use TLS")}
		} else if isBroken(err) || d.otherHost(to.address, err) != "" {
			return frame{}, err
		} else if err != nil {
			return frame{}, blame(t.identity.ca, to, err)
		}
		t.stream = secure
		to.onHandshake()
	}
	hello := &pb.ClientHello{Magic: magic, VersionMin: 1, VersionMax: 1, ClusterId: to.clusterID,
		Features: featureMarks | featureDenials | featureRelay | featurePoll | featureSpare, ClientName: []byte("lockd-go")}
	if token := t.identity.token; token != nil {
		hello.Token = token.value.([]byte)
	}
	t.reader = newFrameReader(t.stream)
	_, writeError := t.stream.Write(appendFrame(nil, opHello, 0, 0, hello))
	// After a failed write, the read returns at once, and often with the node's reason.
	reply, err := t.reader.next()
	if err == nil {
		err = writeError
	}
	switch {
	case err == nil:
	case errors.Is(err, errProtocol):
		err = permanentError{err}
	case !isBroken(err): // In TLS 1.3, a node checks the client's certificate after the handshake.
		err = blame(t.identity.certificate, to, err)
	case !errors.Is(err, net.ErrClosed): // A proxy can lose the node's TLS alert.
		t.identity.certificate.refuse(to.address, nil, to.isQuiet)
	}
	return reply, err
}

// blame records that a credential has failed. The error is permanent if there is no other one to try.
func blame(v *version, to dial, reason error) error {
	v.refuse(to.address, reason, to.isQuiet)
	if _, hasOther := v.status(); hasOther {
		return reason
	}
	return permanentError{reason}
}

// isBroken reports whether err comes from the connection, and not from TLS.
func isBroken(err error) bool {
	var network *net.OpError
	if errors.As(err, &network) {
		return network.Op == "read" || network.Op == "write" // TLS alerts have other names.
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

func describeNetworkError(err error) string {
	if errors.Is(err, io.EOF) {
		return "the node closed the connection"
	}
	return err.Error()
}
