package testkit

import (
	"fmt"
	"testing"
)

// StartServerWithRegistry is like StartServer, for a server that also runs the schema registry. It returns the
// registry's URL, which stays the same across restarts. For a cluster, set rig.Spec.Registry.
func StartServerWithRegistry(t testing.TB, dir string, args ...string) (s *Server, url string) {
	t.Helper()
	address := fmt.Sprintf("127.0.0.1:%d", FreePort(t))
	return StartServer(t, dir, append([]string{"--set", "schema.registry.listener=" + address}, args...)...), "http://" + address
}
