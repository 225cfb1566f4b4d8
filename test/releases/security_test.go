package releases

import (
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// The last release may drop a line of the node's record that it does not know, but must start with it.
func TestASecuredNodeGoesToTheLastReleaseAndBack(t *testing.T) {
	t.Parallel()
	last := releases[len(releases)-1]
	dir, today := unpack(t, last.usersAndQueues()), testkit.Binary(t)
	for _, program := range []string{last.binary(t), today, last.binary(t), today} {
		s := openSite(t, program, dir, slices.Concat(withAuthorizer, withLogins)...)
		s.checkUser()
		s.server.Stop()
	}
	args := []string{"server", "--check", "--data-dir", "data", "--listen", "127.0.0.1:0", "--admin", "none"}
	for _, setting := range withLogins {
		args = append(args, "--set", setting)
	}
	if got := execute(t, dir, today, args...); got.code == 0 || !strings.Contains(got.out+got.complaints, "authorizer.class.name") {
		t.Errorf("the check without the authorizer: %+v", got)
	}
}
