package conformance

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/client/clientfile"
	"github.com/tidemark-io/tidemark/internal/security/tlsconf"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// matrixRow is a line of testdata/tls/matrix.txt, which explains the columns.
type matrixRow struct {
	line       string
	librdkafka bool
	theirs     bool   // it works in Kafka, or in librdkafka
	ours       string // "ok", or a part of the error
	host       string
	settings   map[string]string
}

// TestTLSMatrix: the keys, certificates, stores and lists that work in Kafka or librdkafka work for nodes and commands.
// A soak also asks those two whether the matrix tells the truth about them.
func TestTLSMatrix(t *testing.T) {
	testkit.NeedProgram(t, "openssl", "openssl")
	testkit.NeedProgram(t, "javac", "JDK 25")
	scripts, err := filepath.Abs("testdata/tls")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	runIn(t, dir, "bash", filepath.Join(scripts, "openssl.sh"))
	runIn(t, dir, "java", append(strings.Fields(testkit.ToolOpts),
		"--add-exports=java.base/sun.security.tools.keytool=ALL-UNNAMED", filepath.Join(scripts, "Keytool.java"))...)
	rows := readMatrix(t, filepath.Join(scripts, "matrix.txt"), dir)
	usual, err := listenerWith(parseSettings("", false, dir))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rows {
		for who, err := range r.onTidemark(t, usual) {
			if (err == nil) != (r.ours == "ok") || err != nil && !strings.Contains(err.Error(), r.ours) {
				t.Errorf("%s\n\t%s: %v", r.line, who, err)
			}
		}
	}
	if testkit.Soak() {
		askKafka(t, filepath.Join(scripts, "Handshakes.java"), rows)
		askLibrdkafka(t, usual, rows)
	}
}

func runIn(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "KAFKA_TOOL_OPTS="+testkit.ToolOpts)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
	return string(out)
}

func readMatrix(t *testing.T, path, dir string) (rows []matrixRow) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.SplitSeq(string(text), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		columns := strings.Split(line, " | ")
		r := matrixRow{line: line, librdkafka: strings.HasSuffix(columns[0], "librdkafka"), theirs: columns[1] == "ok", ours: columns[2]}
		if (r.theirs && r.ours != "ok") != (line[0] == '!') {
			t.Errorf("%s\n\tthe ! is for what works only there", line)
		}
		r.settings = parseSettings(columns[3], r.librdkafka, dir)
		r.host = cmp.Or(r.settings["ssl.host"], "localhost")
		delete(r.settings, "ssl.host")
		rows = append(rows, r)
	}
	return rows
}

// parseSettings spells out the last column, for files in dir.
func parseSettings(column string, librdkafka bool, dir string) map[string]string {
	short := map[string]string{"keys": "node.pem", "trust": "ca.crt"}
	for word := range strings.FieldsSeq(column) {
		key, value, _ := strings.Cut(word, "=")
		short[key] = value
	}
	if short["truststore.location"] != "" {
		delete(short, "trust")
	}
	long := map[string]string{}
	for word, store := range map[string]string{"keys": "keystore", "trust": "truststore"} {
		file := short[word]
		delete(short, word)
		kind := map[string]string{".p12": "PKCS12", ".pkcs12": "PKCS12", ".jks": "JKS", ".jceks": "JCEKS"}[filepath.Ext(file)]
		switch {
		case file == "":
		case librdkafka && word == "trust":
			long["ca.location"] = file
		case librdkafka && kind == "":
			long["key.location"] = file
			long["certificate.location"] = file
		default:
			long[store+".location"] = file
			if !librdkafka {
				long[store+".type"] = cmp.Or(kind, "PEM")
			}
			if kind != "" {
				long[store+".password"] = "secret1"
			}
		}
	}
	maps.Copy(long, short)
	settings := map[string]string{}
	for key, value := range long {
		if strings.HasSuffix(key, ".location") {
			value = filepath.Join(dir, value)
		}
		settings["ssl."+key] = value
	}
	return settings
}

// file writes the settings of a row as a client file.
func (r matrixRow) file(t *testing.T, more ...string) string {
	t.Helper()
	for key, value := range r.settings {
		more = append(more, key+"="+value)
	}
	return testkit.WriteProperties(t, append(more, "security.protocol=SSL")...)
}

// listenerWith returns the keys of a listener that demands certificates.
func listenerWith(settings map[string]string) (*tlsconf.Material, error) {
	s, err := tlsconf.ForServer(func(key string) (string, string, bool) {
		if key == "ssl.client.auth" {
			return "required", key, true
		}
		value, ok := settings[key]
		return value, key, ok
	})
	if err != nil {
		return nil, err
	}
	return tlsconf.Server(s, os.ReadFile, time.Now())
}

// onTidemark returns what happens to a command with the settings of a row, and to a node if they are Kafka's.
func (r matrixRow) onTidemark(t *testing.T, usual *tlsconf.Material) map[string]error {
	t.Helper()
	results := map[string]error{}
	listener := usual
	if !r.librdkafka {
		var err error
		if listener, err = listenerWith(r.settings); err != nil {
			return map[string]error{"a node": err}
		}
		results["a node"] = shakeHands(t, listener.Config, listener.ToPeers, r.host)
	}
	f, err := clientfile.Reading{Timeout: time.Minute}.Read(r.file(t))
	if err == nil {
		err = shakeHands(t, listener.Config, f.TLS, r.host)
	}
	results["a command"] = err
	return results
}

// acceptOne serves one handshake on loopback, and reads one byte after it.
func acceptOne(t *testing.T, conf *tls.Config) (port int, done <-chan error, stop func()) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	result := make(chan error, 1)
	go func() {
		c, err := ln.Accept()
		if err == nil {
			defer c.Close()
			_, err = io.ReadFull(tls.Server(c, conf), make([]byte, 1))
		}
		result <- err
	}()
	return ln.Addr().(*net.TCPAddr).Port, result, func() { ln.Close() }
}

func shakeHands(t *testing.T, server, client *tls.Config, host string) error {
	t.Helper()
	port, done, stop := acceptOne(t, server)
	defer stop()
	client = tlsconf.ForHost(client, host).Clone()
	client.ServerName = host
	c, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", port), client)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Write([]byte{0})
	return errors.Join(err, <-done)
}

func askKafka(t *testing.T, program string, all []matrixRow) {
	testkit.NeedJava(t)
	rows := slices.DeleteFunc(slices.Clone(all), func(r matrixRow) bool { return r.librdkafka })
	args := []string{testkit.PeerScript(), "run", program}
	for _, r := range rows {
		args = append(args, r.file(t, "host="+r.host))
	}
	var verdicts []string
	for line := range strings.Lines(runIn(t, "", "bash", args...)) {
		if verdict, ok := strings.CutPrefix(strings.TrimSpace(line), "verdict "); ok {
			verdicts = append(verdicts, verdict)
		}
	}
	if len(verdicts) != len(rows) {
		t.Fatalf("%d verdicts on %d rows", len(verdicts), len(rows))
	}
	for i, r := range rows {
		if (verdicts[i] == "ok") != r.theirs {
			t.Errorf("%s\n\tKafka: %s", r.line, verdicts[i])
		}
	}
}

// askLibrdkafka takes a row for working if kcat gets as far as its first request.
func askLibrdkafka(t *testing.T, usual *tlsconf.Material, rows []matrixRow) {
	testkit.NeedProgram(t, "kcat", "kcat")
	for _, r := range rows {
		if !r.librdkafka {
			continue
		}
		port, done, stop := acceptOne(t, usual.Config)
		ctx, cancel := context.WithCancel(t.Context())
		said := make(chan []byte, 1)
		kcat := exec.CommandContext(ctx, "kcat", "-F", r.file(t, "broker.address.family=v4"), "-L", "-m", "60", "-b", fmt.Sprint(r.host, ":", port))
		go func() {
			out, _ := kcat.CombinedOutput()
			stop()
			said <- out
		}()
		err := <-done
		cancel()
		if out := <-said; (err == nil) != r.theirs {
			t.Errorf("%s\n\tlibrdkafka: %v\n%s", r.line, err, out)
		}
	}
}
