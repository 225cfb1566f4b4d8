package image

import (
	"iter"

	"github.com/tidemark-io/tidemark/internal/node/sorted"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// ProducerIDs holds the next free producer id, or -1 before the first block.
type ProducerIDs struct{ Next int64 }

// ACL is one access control entry.
type ACL struct {
	ID             types.UUID
	ResourceType   int8
	ResourceName   string
	PatternType    int8
	Principal      string
	Host           string
	Operation      int8
	PermissionType int8
}

// ACLs are all access control entries.
type ACLs struct {
	byID  sorted.Map[string, *ACL]
	index acl.Index
}

// Index returns the entries in the form that decisions need.
func (a *ACLs) Index() *acl.Index { return &a.index }

func (a *ACLs) add(e *ACL) {
	a.remove(e.ID)
	a.byID.Set(uuidKey(e.ID), e)
	a.index = a.index.With(e.ID, e.entry())
}

func (a *ACLs) remove(id types.UUID) bool {
	old, ok := a.Get(id)
	if ok {
		a.byID.Delete(uuidKey(id))
		a.index = a.index.Without(id, old.entry())
	}
	return ok
}

func (a *ACL) entry() acl.Entry {
	return acl.Entry{
		Name: a.ResourceName, Principal: a.Principal, Host: a.Host, Type: acl.ResourceType(a.ResourceType),
		Pattern: acl.Pattern(a.PatternType), Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.PermissionType),
	}
}

// All yields the entries in id order.
func (a *ACLs) All() iter.Seq[*ACL] { return values(a.byID) }

// Get returns the entry with an id.
func (a *ACLs) Get(id types.UUID) (*ACL, bool) { return a.byID.Get(uuidKey(id)) }

// Len returns the number of entries.
func (a *ACLs) Len() int { return a.byID.Len() }

// ScramCredential is the stored credential of one SCRAM user. Mechanism is 1 for
// SCRAM-SHA-256 and 2 for SCRAM-SHA-512.
type ScramCredential struct {
	Mechanism  int8
	User       string
	Salt       []byte
	StoredKey  []byte
	ServerKey  []byte
	Iterations int32
}

// Scram are all SCRAM credentials.
type Scram struct {
	byUser sorted.Map[string, *ScramCredential]
}

// Get returns the credential of a user for one mechanism.
func (s Scram) Get(mechanism int8, user string) (*ScramCredential, bool) {
	return s.byUser.Get(scramKey(mechanism, user))
}

// All yields the credentials, ordered by mechanism and user.
func (s Scram) All() iter.Seq[*ScramCredential] { return values(s.byUser) }

// Len returns the number of credentials.
func (s Scram) Len() int { return s.byUser.Len() }

func scramKey(mechanism int8, user string) string { return string([]byte{byte(mechanism)}) + user }

// Token is one delegation token (KIP-48). Times are in ms since 1970.
type Token struct {
	ID           string
	Owner        string
	Requester    string
	Renewers     []string
	IssueMs      int64
	MaxMs        int64
	ExpirationMs int64
}

// Expired reports whether the token is no longer valid at a time.
func (t *Token) Expired(wallMs int64) bool { return min(t.MaxMs, t.ExpirationMs) < wallMs }

// Tokens are all delegation tokens.
type Tokens struct{ byID sorted.Map[string, *Token] }

// Get returns the token with an id.
func (t Tokens) Get(id string) (*Token, bool) { return t.byID.Get(id) }

// All yields the tokens in id order.
func (t Tokens) All() iter.Seq[*Token] { return values(t.byID) }

// Len returns the number of tokens.
func (t Tokens) Len() int { return t.byID.Len() }
