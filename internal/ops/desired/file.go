package desired

import (
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/bookkeeping"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// File is what a cluster shall have. Topics, users and ACLs are sorted.
type File struct {
	// Name is for messages.
	Name   string
	Topics []Topic
	Users  []User
	ACLs   []acl.Entry
	Quotas []admin.Quota

	// quotaLines has the line of each quota, by its entity.
	quotaLines map[string]int
}

// Topic is a topic with the settings that it does not inherit. A number that is 0 is left to the cluster.
type Topic struct {
	Name       string
	Partitions int32
	Replicas   int16
	Settings   map[string]string

	line int
	// lines has the line of each setting.
	lines map[string]int
}

// User is a SCRAM user. It has at most one source of its password. Without one, its password is left as it is.
type User struct {
	Name                      string
	PasswordFile, PasswordEnv string

	line int
}

func (u User) hasPassword() bool { return u.PasswordFile != "" || u.PasswordEnv != "" }

// isClustersTopic reports whether a topic holds the state of the cluster, or of its schema registry.
func isClustersTopic(name string) bool {
	return admin.IsStateTopic(name) || name == "_schemas"
}

// isClustersSetting reports whether the cluster, a mirror or a move of replicas keeps a setting of topics for itself.
func isClustersSetting(name string) bool {
	return bookkeeping.IsKey(name) || strings.HasPrefix(name, "mirror.") || strings.HasSuffix(name, ".throttled.replicas")
}
