package lockd

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	fileBytesMax  = 1 << 20
	refusalMemory = 10 * time.Second
)

// A credential is the CA file, the certificate with its key, or the access token. A new file that
// loads may still be wrong, and only a node can tell. So the credential also keeps the last version
// that worked.
type credential struct {
	kind   string
	paths  []string
	parse  func(files [][]byte) (any, error)
	config *Config

	mu              sync.Mutex // guards the fields below, and those of the versions
	newest, working *version
	loadError       string // the last one that was reported
}

// A version is one content of a credential's files. It is nil if the credential is not configured.
type version struct {
	of         *credential
	files      [][]byte
	value      any
	refusedAt  map[string]time.Time // by the address of the node
	refusal    string               // the last one with a known reason
	isReported bool
}

// newCredential returns nil if the first path is empty.
func newCredential(config *Config, kind string, parse func([][]byte) (any, error), paths ...string) (*credential, error) {
	if paths[0] == "" {
		return nil, nil
	}
	c := &credential{kind: kind, parse: parse, config: config}
	for _, path := range paths {
		// The program may change its directory. Symbolic links stay, because Kubernetes replaces them.
		if absolute, err := filepath.Abs(path); err == nil {
			path = absolute
		}
		c.paths = appendNew(c.paths, path)
	}
	first, err := c.load()
	if err != nil {
		return nil, fail(ErrInvalid, "cannot load the %s %s: %v", kind, paths[0], err).because(err)
	}
	c.newest, c.working = first, first
	return c, nil
}

// first returns the version that newCredential has loaded. Call it before any dial.
func (c *credential) first() *version {
	if c == nil {
		return nil
	}
	return c.newest
}

func (c *credential) load() (v *version, err error) {
	v = &version{of: c, refusedAt: map[string]time.Time{}}
	for _, path := range c.paths {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		content, err := io.ReadAll(io.LimitReader(file, fileBytesMax+1))
		file.Close()
		if err != nil {
			return nil, err
		}
		if len(content) > fileBytesMax {
			return nil, fmt.Errorf("%s is larger than 1 MiB", path)
		}
		v.files = append(v.files, content)
	}
	v.value, err = c.parse(v.files)
	return v, err
}

// reload reads the files again, unless one is a pipe or the like, which could block. It returns
// the newest version. Here and below, isQuiet is set for a spare, which leaves warnings to the next dial.
func (c *credential) reload(isQuiet bool) *version {
	if c == nil {
		return nil
	}
	isSpecial := some(c.paths, func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && !info.Mode().IsRegular()
	})
	if !isSpecial {
		loaded, err := c.load()
		c.onLoaded(loaded, err, isQuiet)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.newest
}

func (c *credential) onLoaded(loaded *version, err error, isQuiet bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		if err.Error() != c.loadError && !isQuiet {
			c.loadError = err.Error()
			c.config.warn("cannot reload the %s %s, so the previous one stays in use: %v", c.kind, c.paths[0], err)
		}
		return
	}
	c.loadError = ""
	if reflect.DeepEqual(loaded.files, c.working.files) {
		c.newest = c.working
	} else if !reflect.DeepEqual(loaded.files, c.newest.files) {
		c.newest = loaded
	}
}

// choose returns the version for a dial: the newest, unless it is the one that this node has just
// refused.
func (c *credential) choose(address string, isQuiet bool) *version {
	if c == nil {
		return nil
	}
	c.reload(isQuiet)
	c.mu.Lock()
	defer c.mu.Unlock()
	if at := c.newest.refusedAt[address]; time.Since(at) < refusalMemory && at.After(c.working.refusedAt[address]) {
		c.newest.reportRefusal(isQuiet)
		return c.working
	}
	return c.newest
}

// refuse records that the version has failed at a node. If reason is nil, the failure may have had
// another cause, and is not reported.
func (v *version) refuse(address string, reason error, isQuiet bool) {
	if v == nil {
		return
	}
	c := v.of
	c.mu.Lock()
	defer c.mu.Unlock()
	for node, at := range v.refusedAt {
		if time.Since(at) > refusalMemory {
			delete(v.refusedAt, node)
		}
	}
	v.refusedAt[address] = time.Now()
	if reason != nil {
		v.refusal = fmt.Sprintf("%s: %v", address, reason)
		v.reportRefusal(isQuiet)
	}
}

// reportRefusal warns once for each new version. The caller holds credential.mu.
func (v *version) reportRefusal(isQuiet bool) {
	if c := v.of; v.refusal != "" && v != c.working && !v.isReported && !isQuiet {
		v.isReported = true
		c.config.warn("the new %s %s does not work, so the client falls back to the previous one: %s", c.kind, c.paths[0], v.refusal)
	}
}

// accept records that the cluster has served a connection with this version.
func (v *version) accept() {
	if v == nil {
		return
	}
	v.of.mu.Lock()
	defer v.of.mu.Unlock()
	if v == v.of.newest {
		v.of.working = v
	}
}

// status reports whether the version has never worked, and whether there is another one to try.
func (v *version) status() (isUnproven, hasOther bool) {
	if v == nil {
		return false, false
	}
	v.of.mu.Lock()
	defer v.of.mu.Unlock()
	return v != v.of.working, v != v.of.working || v != v.of.newest
}

func withoutMark(pem []byte) []byte { return bytes.TrimPrefix(pem, []byte("\uFEFF")) }

func parseCA(files [][]byte) (any, error) {
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(withoutMark(files[0])) {
		return nil, errors.New("it contains no PEM certificate")
	}
	return pool, nil
}

func parseCertificate(files [][]byte) (any, error) {
	key := files[len(files)-1]
	certificate, err := tls.X509KeyPair(withoutMark(files[0]), withoutMark(key))
	if err != nil && bytes.Contains(key, []byte("ENCRYPTED")) {
		err = errors.New("the key needs a passphrase; decrypt it, or set Config.TLS")
	} else if err != nil && strings.Contains(err.Error(), "does not match") { // crypto/tls has no type for it.
		err = fmt.Errorf("%w; the key's certificate must be the first in the file", err)
	}
	return &certificate, err
}

var (
	// ASCII text in UTF-8, UTF-16LE or UTF-16BE. In any other file, dropping bytes could
	// leave a different token.
	asciiText = regexp.MustCompile(`^((\xEF\xBB\xBF)?[\t-\r -~]*|(\xFF\xFE)?([\t-\r -~]\x00)*|(\xFE\xFF)?(\x00[\t-\r -~])*)$`)
	// Windows PowerShell writes UTF-16.
	zerosAndMarks = strings.NewReplacer("\x00", "", "\xEF\xBB\xBF", "", "\xFE", "", "\xFF", "")
)

func parseToken(files [][]byte) (any, error) {
	latin1 := make([]rune, len(files[0])) // A regexp matches runes, not bytes.
	for i, each := range files[0] {
		latin1[i] = rune(each)
	}
	token := strings.TrimSpace(zerosAndMarks.Replace(string(files[0])))
	if !asciiText.MatchString(string(latin1)) || len(token) < 16 || len(token) > 256 {
		return nil, errors.New("an access token has 16 to 256 ASCII characters, saved as UTF-8 or UTF-16")
	}
	return []byte(token), nil
}

// An identity has the versions that one connection uses.
type identity struct{ ca, certificate, token *version }

// principal returns the version from which the cluster derives the client's principal.
func (i identity) principal() *version {
	if i.token != nil {
		return i.token
	}
	return i.certificate
}

// tlsConfig returns nil for plain TCP.
func (i identity) tlsConfig(custom *tls.Config, host string) *tls.Config {
	config := custom.Clone()
	if i.ca != nil {
		config = &tls.Config{RootCAs: i.ca.value.(*x509.CertPool)}
	}
	if config == nil {
		return nil
	}
	if i.certificate != nil {
		// With Config.Certificates, Go would send nothing to a node that does not list the issuer,
		// and the client would silently be anonymous.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return i.certificate.value.(*tls.Certificate), nil
		}
	}
	setDefault(&config.ServerName, host)
	config.MinVersion = tls.VersionTLS13
	return config
}
