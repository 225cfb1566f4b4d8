package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/security/scram"
)

// Limits of SCRAM credentials. Every node keeps all of them in memory.
const (
	maxCredentials    = 200_000
	maxCredentialPart = 1024 // bytes of a name, a salt or a salted password
)

// userChange is what one request does to one user.
type userChange struct {
	user   string
	record recordschema.MetadataRecord
	err    *kerrors.Error
}

// AlterUserSCRAMCredentials sets and removes passwords (KIP-554, ScramControlManager). A request
// may name each user once. A user with an error stays as it is, and the others are changed
// together.
//
// Unlike in Apache Kafka, a user who loses the last credential also loses the delegation tokens
// that the user owns or asked for. They would otherwise let a deleted user in for days.
func (c *Core) AlterUserSCRAMCredentials(req *kmsg.AlterUserSCRAMCredentialsRequest) Result[*kmsg.AlterUserSCRAMCredentialsResponse] {
	changes := c.userChanges(req)
	var records []recordschema.MetadataRecord
	gone := map[string]bool{}
	for _, ch := range changes {
		if ch.err != nil {
			continue
		}
		records = append(records, ch.record)
		if r, ok := ch.record.(*recordschema.RemoveUserScramCredentialRecord); ok && c.credentialsOf(r.Name) == 1 {
			gone[userPrefix+r.Name] = true
		}
	}
	records = append(records, c.removeTokensOf(gone)...)
	tooMany := len(records) > maxRecordsPerUserOp
	if tooMany {
		records = nil
	}
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	resp.Version = req.Version
	for _, ch := range changes {
		if tooMany && ch.err == nil {
			ch.err = kerrors.New(kerrors.PolicyViolation, errExcessivelyLargeBatch)
		}
		out := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		out.User, out.ErrorCode, out.ErrorMessage = ch.user, errCode(ch.err), messagePtr(ch.err)
		resp.Results = append(resp.Results, out)
	}
	return Result[*kmsg.AlterUserSCRAMCredentialsResponse]{Records: records, Response: resp, Atomic: true}
}

// userChanges returns one change for each user of the request. The first error of a user counts.
func (c *Core) userChanges(req *kmsg.AlterUserSCRAMCredentialsRequest) []userChange {
	var changes []userChange
	at := map[string]int{}
	add := func(ch userChange) {
		first, twice := at[ch.user]
		switch {
		case !twice:
			at[ch.user] = len(changes)
			changes = append(changes, ch)
		case changes[first].err == nil:
			changes[first].err = kerrors.New(kerrors.DuplicateResource, "A user credential cannot be altered twice in the same request")
		}
	}
	for _, d := range req.Deletions {
		ch := userChange{d.Name, &recordschema.RemoveUserScramCredentialRecord{Name: d.Name, Mechanism: d.Mechanism}, checkUser(d.Name, d.Mechanism)}
		if _, ok := c.now().Scram.Get(d.Mechanism, d.Name); !ok && ch.err == nil {
			ch.err = kerrors.New(kerrors.ResourceNotFound, "Attempt to delete a user credential that does not exist")
		}
		add(ch)
	}
	room := maxCredentials - c.now().Scram.Len()
	for _, u := range req.Upsertions {
		ch := userChange{user: u.Name, err: checkUpsertion(u)}
		if _, replaces := c.now().Scram.Get(u.Mechanism, u.Name); ch.err == nil && !replaces {
			if room--; room < 0 {
				ch.err = kerrors.New(kerrors.PolicyViolation, "A cluster holds at most %d SCRAM credentials.", maxCredentials)
			}
		}
		if ch.err == nil {
			cred := scram.Credential{Mechanism: scram.Mechanism(u.Mechanism), User: u.Name, Salt: u.Salt, Iterations: int(u.Iterations)}
			cred.StoredKey, cred.ServerKey = cred.Mechanism.Keys(u.SaltedPassword)
			ch.record = credentialRecord(cred)
		}
		add(ch)
	}
	return changes
}

func (c *Core) credentialsOf(user string) (n int) {
	for _, m := range scram.Mechanisms {
		if _, ok := c.now().Scram.Get(int8(m), user); ok {
			n++
		}
	}
	return n
}

func checkUser(name string, mechanism int8) *kerrors.Error {
	switch {
	case name == "":
		return kerrors.New(kerrors.UnacceptableCredential, "Username must not be empty")
	case !scram.Mechanism(mechanism).Known():
		return kerrors.New(kerrors.UnsupportedSASLMechanism, "Unknown SCRAM mechanism")
	}
	return nil
}

func checkUpsertion(u kmsg.AlterUserSCRAMCredentialsRequestUpsertion) *kerrors.Error {
	if err := checkUser(u.Name, u.Mechanism); err != nil {
		return err
	}
	switch {
	case u.Iterations < scram.MinIterations:
		return kerrors.New(kerrors.UnacceptableCredential, "Too few iterations")
	case u.Iterations > scram.MaxIterations:
		return kerrors.New(kerrors.UnacceptableCredential, "Too many iterations")
	case len(u.Salt) == 0 || len(u.SaltedPassword) == 0:
		return kerrors.New(kerrors.UnacceptableCredential, "The salt and the salted password must not be empty")
	case max(len(u.Name), len(u.Salt), len(u.SaltedPassword)) > maxCredentialPart:
		return kerrors.New(kerrors.UnacceptableCredential, "The name, the salt and the salted password may have %d bytes each", maxCredentialPart)
	}
	return nil
}

// credentialRecord copies the salt, which may be a slice of a request's frame.
func credentialRecord(c scram.Credential) *recordschema.UserScramCredentialRecord {
	return &recordschema.UserScramCredentialRecord{
		Name: c.User, Mechanism: int8(c.Mechanism), Salt: append([]byte(nil), c.Salt...),
		StoredKey: c.StoredKey, ServerKey: c.ServerKey, Iterations: int32(c.Iterations),
	}
}
