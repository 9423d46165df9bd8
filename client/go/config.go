package lockd

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"net"
	"net/netip"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Config configures a Client. Every field is optional. The environment variables are those of
// lockctl.
type Config struct {
	// Endpoints are the client addresses of the nodes, such as "node-a:7420". Give several, or a
	// load balancer. The default is LOCKD_ENDPOINTS, or else 127.0.0.1:7420.
	Endpoints []string
	// TTL is how long the locks of a dead or disconnected process stay held. The default is 10 s.
	TTL time.Duration
	// Grace frees the locks this long after the connection has closed, as in a crash, if that is
	// sooner than the TTL. An outage of this length also loses them. By default it is off, and a
	// cluster requires at least 3 s.
	Grace time.Duration
	// Timeout limits TryLock, Unlock, Read, Election.Leader and Close. The default is 10 s.
	Timeout time.Duration
	// Owner is the name that other clients see. The default is the host name and the process id.
	Owner string

	// CAFile turns TLS on, and has the CA certificates (PEM) that verify the nodes. CertFile and
	// KeyFile identify the client. The client reads the files again before each dial. The defaults
	// are LOCKD_AUTHORITY, LOCKD_CERTIFICATE and LOCKD_KEY.
	CAFile, CertFile, KeyFile string
	// TLS turns TLS on with your own settings, instead of the three files.
	TLS *tls.Config
	// TokenFile has an access token, and needs TLS. The client reads it again before each dial.
	// The default is LOCKD_TOKEN_FILE.
	TokenFile string

	// Logf receives warnings, each in its own goroutine. The default is log.Printf.
	Logf func(format string, args ...any)
}

const ownerBytesMax = 256

// complete fills in the defaults and checks the values.
func (c *Config) complete() error {
	if c.TTL == 0 {
		c.TTL = 10 * time.Second
	}
	if c.Timeout == 0 {
		c.Timeout = 10 * time.Second
	}
	if c.Owner == "" {
		host, _ := os.Hostname()
		c.Owner = fmt.Sprintf("%.200s:%d", host, os.Getpid())
	}
	if c.Logf == nil {
		c.Logf = log.Printf
	}
	if c.TLS == nil {
		setDefault(&c.CAFile, os.Getenv("LOCKD_AUTHORITY"))
	}
	if c.TLS == nil && c.CertFile == "" && c.KeyFile == "" {
		c.CertFile, c.KeyFile = os.Getenv("LOCKD_CERTIFICATE"), os.Getenv("LOCKD_KEY")
	}
	setDefault(&c.KeyFile, c.CertFile)
	setDefault(&c.TokenFile, os.Getenv("LOCKD_TOKEN_FILE"))
	switch {
	case c.TTL < time.Second:
		return fail(ErrInvalid, "Config.TTL must be at least 1s, as in 10*time.Second, not %v", c.TTL)
	case c.Grace != 0 && c.Grace < time.Millisecond:
		return fail(ErrInvalid, "Config.Grace must be 0 or at least 1ms, as in 3*time.Second, not %v", c.Grace)
	case c.Timeout < time.Millisecond:
		return fail(ErrInvalid, "Config.Timeout must be at least 1ms, as in 10*time.Second, not %v", c.Timeout)
	case len(c.Owner) > ownerBytesMax:
		return fail(ErrInvalid, "Config.Owner must have at most %d bytes, not %d", ownerBytesMax, len(c.Owner))
	case strings.Contains(c.CAFile+c.CertFile+c.KeyFile, "-----BEGIN"):
		return fail(ErrInvalid, "a CA, certificate or key must be a path, not the content of the file")
	case c.TLS != nil && c.CAFile+c.KeyFile != "":
		return fail(ErrInvalid, "Config.TLS cannot be combined with CAFile, CertFile or KeyFile")
	case c.KeyFile != "" && c.CertFile == "":
		return fail(ErrInvalid, "the key needs its certificate: set Config.CertFile or LOCKD_CERTIFICATE")
	case c.TLS == nil && c.CAFile == "" && c.CertFile+c.TokenFile != "":
		return fail(ErrInvalid, "a certificate or an access token needs TLS: set Config.CAFile or LOCKD_AUTHORITY")
	}
	c.TTL, c.Grace = c.TTL.Truncate(time.Millisecond), c.Grace.Truncate(time.Millisecond)
	if err := c.checkSecretPaths(); err != nil {
		return err
	}
	return c.completeEndpoints()
}

// checkSecretPaths omits the value from its error: if there is no such file, it may be the secret itself.
func (c *Config) checkSecretPaths() error {
	key := "Config.KeyFile or LOCKD_KEY"
	if c.KeyFile == c.CertFile {
		key = "Config.CertFile or LOCKD_CERTIFICATE"
	}
	for _, each := range [][2]string{{key, c.KeyFile}, {"Config.TokenFile or LOCKD_TOKEN_FILE", c.TokenFile}} {
		var cause *os.PathError
		if _, err := os.Stat(each[1]); each[1] != "" && errors.As(err, &cause) {
			cause.Path = each[0]
			return fail(ErrInvalid, "cannot load %s, which must be a path: %v", each[0], cause.Err).because(cause)
		}
	}
	return nil
}

// outageMax returns the length of an outage that ends a session.
func (c *Config) outageMax() time.Duration {
	if c.Grace > 0 && c.Grace < c.TTL {
		return c.Grace
	}
	return c.TTL
}

func (c *Config) pingInterval() time.Duration {
	return clamp(c.outageMax()/10, 100*time.Millisecond, 500*time.Millisecond)
}

func (c *Config) completeEndpoints() error {
	texts := entries(strings.Join(c.Endpoints, ","))
	if len(c.Endpoints) == 0 {
		if texts = entries(os.Getenv("LOCKD_ENDPOINTS")); len(texts) == 0 {
			texts = []string{"127.0.0.1"}
		}
	}
	if strings.Contains(strings.Join(texts, ","), "@") { // A password can contain commas.
		return fail(ErrInvalid, "an endpoint cannot contain a user name or password; use a token file or a certificate")
	}
	c.Endpoints = nil
	for _, text := range texts {
		if portPattern.MatchString(text) {
			c.warn("skipping the endpoint %s, which is a port without a host; write HOST:%s", text, text)
			continue
		}
		address := parseAddress(text)
		if address == "" {
			return fail(ErrInvalid, "the endpoint %q is not an address such as node-a:7420 or [::1]:7420", text)
		}
		c.Endpoints = appendNew(c.Endpoints, address)
	}
	if len(c.Endpoints) == 0 {
		return fail(ErrInvalid, "Config.Endpoints must not be empty: give the address of at least one node")
	}
	return nil
}

// entries splits a comma-separated list, and skips its empty entries.
func entries(list string) (texts []string) {
	for _, text := range strings.Split(list, ",") {
		texts = appendNew(texts, strings.TrimSpace(text))
	}
	return texts
}

var portPattern = regexp.MustCompile(`^[1-9][0-9]{0,4}$`)
var addressPattern = regexp.MustCompile(`^(?:\[([\w.:%-]+)\]|([\w.-]+))(?::([0-9]{1,5}))?$`)

// parseAddress returns host:port, or "" if text is not an address.
func parseAddress(text string) string {
	match := addressPattern.FindStringSubmatch(text)
	if match == nil {
		return ""
	}
	host, port := match[1]+match[2], match[3]
	setDefault(&port, "7420")
	if _, err := netip.ParseAddr(host); strings.Contains(host, ":") && err != nil {
		return ""
	}
	if number, _ := strconv.Atoi(port); number < 1 || number > 65535 {
		return ""
	}
	return net.JoinHostPort(host, port)
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// appendNew appends the value unless it is "" or the list contains it.
func appendNew(list []string, value string) []string {
	if value == "" || contains(list, value) {
		return list
	}
	return append(list, value)
}

// warn logs without blocking, so that a slow logger cannot delay a renewal. It returns a channel
// that is closed when the logger has returned.
func (c *Config) warn(format string, args ...any) <-chan struct{} {
	logged := make(chan struct{})
	go func() {
		defer close(logged)
		c.Logf("lockd: "+format, args...)
	}()
	return logged
}

// awaitDone waits briefly for something that is prompt unless the application's code or a file
// system hangs, such as a warning that would be lost if the program exited first.
func awaitDone(done <-chan struct{}) {
	select {
	case <-done:
	case <-time.After(doneWaitMax):
	}
}
