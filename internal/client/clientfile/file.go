package clientfile

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

// maxFileBytes leaves room for certificates within the file.
const maxFileBytes = 1 << 20

var errTooLarge = errors.New("it is larger than the limit of 1 MiB")

// File is a client file that has been checked. The zero value is an empty file.
type File struct {
	// Bootstrap has the addresses of brokers as the file writes them, or is empty.
	Bootstrap string
	// NoBrokers says why Bootstrap is empty although the file may be meant for a certain cluster. The caller must then
	// get the brokers from the user, and not from a default.
	NoBrokers error
	// TLS is nil for plaintext.
	TLS *tls.Config
	// Login is nil without SASL.
	Login sasl.Mechanism
	// Who names the login for messages, such as "user ann with PLAIN".
	Who string
	// Notes tell about settings that do not do what the user may expect.
	Notes []string

	path         string
	s            settings
	password     *url.Userinfo // see Password
	withoutLogin bool
	getenv       func(string) string // nil if the options for Java do not count
	numbers      map[string]int64
	bad          map[string]error // see Check
}

// Reading says how a file is read.
type Reading struct {
	// Timeout bounds a request for a token or for credentials.
	Timeout time.Duration
	// WithoutLogin is for a command that brings its own credentials. The file needs none, and Login is nil.
	WithoutLogin bool
	// Getenv, unless nil, gives the options for Java from which Kafka's scripts take what the file lacks.
	Getenv func(name string) string
}

// Read reads and checks a file, and the keys and certificates that it names. Errors begin with the path.
func (r Reading) Read(path string) (*File, error) {
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	f, err := (&File{path: path, withoutLogin: r.WithoutLogin, getenv: r.Getenv}).parse(text, r.Timeout)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

func (f *File) parse(text []byte, timeout time.Duration) (*File, error) {
	if len(text) > maxFileBytes {
		return nil, errTooLarge
	}
	keys, err := f.load(text)
	if err != nil {
		return nil, err
	}
	if err := checkMasksOnce(text); err != nil {
		return nil, err
	}
	s, namesBrokers := f.s, f.s.get(bootstrapKeys...) != ""
	if err := f.checkKeys(keys); err != nil {
		return nil, err
	}
	if err := s.expand(keys); err != nil {
		return nil, err
	}
	f.readNumbers()
	f.checkChoices()
	if err := f.CheckRole(Any); err != nil {
		return nil, err
	}
	f.Bootstrap = s.get(bootstrapKeys...)
	if f.Bootstrap == "" && namesBrokers {
		f.NoBrokers = errors.New("its config provider gives an empty value for bootstrap.servers")
	}
	if f.Bootstrap == "" && s["bootstrap.controllers"] != "" {
		f.note("bootstrap.controllers is passed over: the commands talk to brokers")
	}
	return f, f.secure(keys, timeout)
}

// secure sets up what security.protocol asks for.
func (f *File) secure(keys []string, timeout time.Duration) (err error) {
	protocol := strings.ToUpper(cmp.Or(f.s["security.protocol"], "PLAINTEXT"))
	usesTLS, usesSASL := strings.HasSuffix(protocol, "SSL"), strings.HasPrefix(protocol, "SASL_")
	if !regexp.MustCompile(`^(SASL_)?(PLAINTEXT|SSL)$`).MatchString(protocol) {
		return fmt.Errorf("%s: must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", f.s.shown("security.protocol"))
	}
	for _, k := range keys {
		if strings.HasPrefix(k, "ssl.") && !usesTLS && f.s[k] != "" || strings.HasPrefix(k, "sasl.") && !usesSASL {
			f.note("%s has no effect, because security.protocol is %s", k, protocol)
			break
		}
	}
	if usesTLS {
		f.addJavasTrustStore()
		if f.TLS, err = f.tlsOf(f.s, ""); err != nil {
			return err
		}
	}
	if usesSASL && !f.withoutLogin {
		return f.logIn(timeout)
	}
	return nil
}

// word is a value that is too short and plain to hide a secret that slipped into its line.
var word = pattern.Lazy(`^["']?[\w.-]{0,24}["']?$`)

// shown writes a setting that takes a word or a number, for an error.
func (s settings) shown(key string) string {
	switch value := s[key]; {
	case word().MatchString(value):
		return key + "=" + value
	case strings.Contains(value, "#"):
		return key + " (a comment needs a line of its own)"
	}
	return key
}

func (f *File) note(format string, args ...any) {
	f.Notes = append(f.Notes, fmt.Sprintf(format, args...))
}

// hostPort is a host with an optional port, a port of this machine, or an IPv6 address with or without brackets.
var hostPort = pattern.Lazy(`^([\pL\d._-]+|\[[\w:.%-]+\])(:\d{1,5})?$|^:\d{1,5}$|^[\da-fA-F]*:[\da-fA-F]*:[\da-fA-F:.]*$`)

// Seeds returns the addresses of a list of brokers. As in Kafka, the name of a protocol or a
// listener may stand before each, and means nothing.
func Seeds(list string) ([]string, error) {
	seeds := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
	for i, seed := range seeds {
		if _, rest, ok := strings.Cut(seed, "://"); ok {
			seeds[i] = rest
		}
		switch {
		case strings.Contains(list, "@"):
			return nil, errors.New("an address has no user or password; put them into the file of --command-config")
		case seed[0] == '#':
			return nil, errors.New("a comment needs a line of its own")
		case !hostPort().MatchString(seeds[i]):
			return nil, fmt.Errorf("%q is not HOST:PORT", seed)
		case !portInRange(seeds[i]):
			return nil, fmt.Errorf("the port of %q must be from 1 to 65535", seed)
		}
	}
	if len(seeds) == 0 {
		return nil, errors.New("no broker is named; write HOST:PORT")
	}
	return seeds, nil
}

// portInRange reports whether an address has no port, or one that can be dialed.
func portInRange(address string) bool {
	_, text, err := net.SplitHostPort(address)
	if err != nil {
		return true
	}
	port, err := strconv.ParseUint(text, 10, 16)
	return err == nil && port > 0
}
