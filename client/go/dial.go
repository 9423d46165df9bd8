package lockd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"lockd/internal/pb"
)

const (
	magic          = 0x314C43444B434F4C // "LOCKDCL1"
	featureMarks   = 2
	featureDenials = 4
	featureRelay   = 16
	featurePoll    = 32
	// A longer time comes from a slow node or a paused process, and not from the network.
	roundTripMax = 600 * time.Millisecond
)

var errOtherCluster = errors.New("the node belongs to another cluster")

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

// A dial lasts from the connect to the node's hello.
type dial struct {
	address   string
	clusterID uint64 // 0 accepts any cluster
	turn      int    // selects the first IP address to try
	slot      string
	limit     time.Duration
	kept      *link // If it is set, the dial is a poll on this connection.
	// onHandshake reports the node's part of the TLS handshake. It returns whether the limit starts over.
	onHandshake func() bool
}

// dial connects to a node. Its certificate must have the host of the address. If only the cluster
// has named that host, the host of any endpoint is accepted too.
func (d *dialer) dial(ctx context.Context, to dial) (*link, error) {
	if to.kept != nil {
		return poll(to.kept, to.limit)
	}
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(to.limit, cancel)
	defer timer.Stop()
	onHandshake := func() {
		if to.onHandshake != nil && to.onHandshake() {
			timer.Reset(clamp(to.limit, dialTimeout, never))
		}
	}
	l, err := d.dialAs(limited, to, hostOf(to.address), onHandshake)
	if host := d.otherHost(to.address, err); host != "" {
		l, err = d.dialAs(limited, to, host, onHandshake)
	}
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		err = context.DeadlineExceeded
	}
	return l, err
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
	}
	return socket, err
}

// dialAs connects to a node whose certificate has this host.
func (d *dialer) dialAs(ctx context.Context, to dial, host string, onHandshake func()) (*link, error) {
	used := identity{d.ca.choose(to.address), d.certificate.choose(to.address), d.token.choose(to.address)}
	socket, err := d.connect(ctx, to)
	if err != nil {
		return nil, err
	}
	l, done := &link{address: to.address, identity: used, socket: socket, stream: socket}, make(chan error, 1)
	go func() { done <- d.greet(l, to, host, onHandshake) }()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		socket.Close()
		return nil, err
	}
	return l, nil
}

// greet performs the TLS handshake and exchanges the hellos.
func (d *dialer) greet(l *link, to dial, host string, onHandshake func()) error {
	if config := l.identity.tlsConfig(d.config.TLS, host); config != nil {
		secure := tls.Client(l.socket, config)
		if err := secure.Handshake(); errors.As(err, new(tls.RecordHeaderError)) {
			return permanentError{errors.New("the node does not use TLS")}
		} else if isBroken(err) || d.otherHost(l.address, err) != "" {
			return err
		} else if err != nil {
			return blame(l.identity.ca, l.address, err)
		}
		l.stream = secure
		onHandshake()
	}
	hello := &pb.ClientHello{Magic: magic, VersionMin: 1, VersionMax: 1, ClusterId: to.clusterID,
		Features: featureMarks | featureDenials | featureRelay | featurePoll, ClientName: []byte("lockd-go")}
	if token := l.identity.token; token != nil {
		hello.Token = token.value.([]byte)
	}
	l.reader = newFrameReader(l.stream)
	sent := time.Now()
	_, writeError := l.stream.Write(appendFrame(nil, opHello, 0, 0, hello))
	// After a failed write, the read returns at once, and often with the node's reason.
	reply, err := l.reader.next()
	if err == nil {
		err = writeError
	}
	switch {
	case err == nil:
		l.roundTrip = clamp(time.Since(sent), 0, roundTripMax)
		return l.onHello(reply)
	case errors.Is(err, errProtocol):
		return permanentError{err}
	case !isBroken(err): // In TLS 1.3, a node checks the client's certificate after the handshake.
		return blame(l.identity.certificate, l.address, err)
	case !errors.Is(err, net.ErrClosed): // A proxy can lose the node's TLS alert.
		l.identity.certificate.refuse(l.address, nil)
	}
	return err
}

// poll repeats the hello on a kept connection, and returns a link without history for it. To cancel
// it, close the socket.
func poll(kept *link, limit time.Duration) (*link, error) {
	l := &link{address: kept.address, identity: kept.identity, socket: kept.socket, stream: kept.stream,
		reader: kept.reader, roundTrip: kept.roundTrip, wasKept: true}
	l.socket.SetDeadline(time.Now().Add(limit))
	defer l.socket.SetDeadline(time.Time{})
	kept.writer.Wait() // No request of the earlier use may follow the hello.
	_, err := l.stream.Write(appendFrame(nil, opHello, 0, 0, &pb.ClientHello{}))
	var reply frame
	for err == nil && reply.op != opHello && reply.op != opReason {
		reply, err = l.reader.next()
	}
	if err != nil {
		return nil, err
	}
	return l, l.onHello(reply)
}

func (l *link) onHello(reply frame) error {
	reason, _ := reply.message.(*pb.Reason)
	hello, _ := reply.message.(*pb.ServerHello)
	switch {
	case reason.GetCode() == pb.ErrorCode_ERROR_CODE_WRONG_CLUSTER:
		return fmt.Errorf("%w (%s)", errOtherCluster, reason.Message)
	case reason.GetCode() == pb.ErrorCode_ERROR_CODE_PROTOCOL:
		return permanentError{errors.New(string(reason.Message))}
	case reason != nil:
		return errors.New(string(reason.Message))
	case hello.GetMagic() != magic || hello.GetVersion() != 1:
		return permanentError{errors.New("this is not the client port of a lockd node")}
	case hello.ClusterId == 0:
		return errors.New("the cluster has not formed yet, or the node is not part of it")
	}
	if l.hello = hello; !l.isLeader() {
		l.leader = addressOf(hello.Leader)
	}
	return nil
}

// addressOf returns the address in a pb.LeaderHint or pb.MemberRecord, or "" if it has none.
func addressOf(node interface{ GetClientAddress() []byte }) string {
	return parseAddress(string(node.GetClientAddress()))
}

// blame records that a credential has failed. The error is permanent if there is no other one to try.
func blame(v *version, address string, reason error) error {
	v.refuse(address, reason)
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
