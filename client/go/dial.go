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
)

var (
	errOtherCluster = errors.New("the node belongs to another cluster")
	errNoResponse   = errors.New("no response")
)

// A dialer connects to nodes. Any goroutine may use it.
type dialer struct {
	config                 *Config
	ca, certificate, token *credential
}

type dialResult struct {
	link        *link
	err         error
	isPermanent bool // A retry cannot fix err.
}

func newDialer(config *Config) (d *dialer, err error) {
	d = &dialer{config: config}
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
	slot      string
	limit     time.Duration
}

// dial connects to a node. Its certificate must have the host of the address. If only the cluster
// has named that host, the host of any endpoint is accepted too.
func (d *dialer) dial(ctx context.Context, to dial) dialResult {
	ctx, cancel := context.WithTimeout(ctx, to.limit)
	defer cancel()
	result := d.dialAs(ctx, to, hostOf(to.address))
	if host := d.otherHost(to.address, result.err); host != "" {
		return d.dialAs(ctx, to, host)
	}
	return result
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

// dialAs connects to a node whose certificate has this host.
func (d *dialer) dialAs(ctx context.Context, to dial, host string) dialResult {
	address := to.address
	used := identity{d.ca.choose(address), d.certificate.choose(address), d.token.choose(address)}
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if timeout := net.Error(nil); errors.As(err, &timeout) && timeout.Timeout() {
		return dialResult{err: errNoResponse}
	} else if err != nil {
		return dialResult{err: err}
	}
	l := &link{address: address, identity: used, socket: socket, stream: socket}
	done := make(chan dialResult, 1)
	go func() {
		isPermanent, err := d.greet(l, to, host)
		done <- dialResult{l, err, isPermanent}
	}()
	result := dialResult{err: errNoResponse}
	select {
	case result = <-done:
	case <-ctx.Done():
	}
	if result.err != nil {
		socket.Close()
		result.link = nil
	}
	return result
}

// greet performs the TLS handshake and exchanges the hellos.
func (d *dialer) greet(l *link, to dial, host string) (isPermanent bool, err error) {
	if config := l.identity.tlsConfig(d.config.TLS, host); config != nil {
		secure := tls.Client(l.socket, config)
		if err := secure.Handshake(); errors.As(err, new(tls.RecordHeaderError)) {
			return true, errors.New("the node does not use TLS")
		} else if d.otherHost(l.address, err) != "" {
			return false, err
		} else if err != nil {
			return !isBroken(err) && blame(l.identity.ca, l.address, err), err
		}
		l.stream = secure
	}
	hello := &pb.ClientHello{Magic: magic, VersionMin: 1, VersionMax: 1, ClusterId: to.clusterID,
		Features: featureMarks | featureDenials | featureRelay, ClientName: []byte("lockd-go")}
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
		// A longer time comes from a slow node or a paused process, and not from the network.
		l.roundTrip = clamp(time.Since(sent), 0, 600*time.Millisecond)
		return l.onHello(reply)
	case errors.Is(err, errProtocol):
		return true, err
	case !isBroken(err): // In TLS 1.3, a node checks the client's certificate after the handshake.
		return blame(l.identity.certificate, l.address, err), err
	case !errors.Is(err, net.ErrClosed): // A proxy can lose the node's TLS alert.
		l.identity.certificate.refuse(l.address, nil)
	}
	return false, err
}

func (l *link) onHello(reply frame) (isPermanent bool, err error) {
	if reason, ok := reply.message.(*pb.Reason); ok {
		if reason.Code == pb.ErrorCode_ERROR_CODE_WRONG_CLUSTER {
			return false, fmt.Errorf("%w (%s)", errOtherCluster, reason.Message)
		}
		return reason.Code == pb.ErrorCode_ERROR_CODE_PROTOCOL, errors.New(string(reason.Message))
	}
	hello, _ := reply.message.(*pb.ServerHello)
	if hello.GetMagic() != magic || hello.GetVersion() != 1 {
		return true, errors.New("this is not the client port of a lockd node")
	}
	if hello.ClusterId == 0 {
		return false, errors.New("the cluster has not formed yet")
	}
	l.clusterID = hello.ClusterId
	l.leaderID = hello.Leader.GetNodeId()
	l.isLeader = l.leaderID == hello.NodeId
	l.canRelay = hello.Features&featureRelay != 0
	if !l.isLeader {
		l.leader = addressOf(hello.Leader)
	}
	return false, nil
}

// addressOf returns the address in a pb.LeaderHint or pb.MemberRecord, or "" if it has none.
func addressOf(node interface{ GetClientAddress() []byte }) string {
	return parseAddress(string(node.GetClientAddress()))
}

// blame records that a credential has failed, and reports whether there is no other one to try.
func blame(v *version, address string, reason error) bool {
	v.refuse(address, reason)
	_, hasOther := v.status()
	return !hasOther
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
