package testkit

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// CA is a certificate authority for one test.
type CA struct {
	*rig.Authority
	T testing.TB
}

// Issued is a certificate and its private key.
type Issued = rig.Issued

// Leaf describes a certificate to issue. The defaults describe a server on loopback.
type Leaf = rig.Leaf

// NewCA creates a certificate authority.
func NewCA(t testing.TB) *CA {
	t.Helper()
	authority, err := rig.NewAuthority()
	must(t, err)
	return &CA{Authority: authority, T: t}
}

// Issue issues a certificate for a server or a client.
func (ca *CA) Issue(l Leaf) Issued {
	ca.T.Helper()
	issued, err := ca.Authority.Issue(l)
	must(ca.T, err)
	return issued
}

// WriteFile writes data to a new file, which is removed after the test, and returns its
// path.
func WriteFile(t testing.TB, name string, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
