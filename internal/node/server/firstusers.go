package server

import (
	"crypto/rand"

	"github.com/tidemark-io/tidemark/internal/security/scram"
)

// firstUsers returns the credentials with which a new cluster begins: those of the environment, and then those of
// the command that formats, which win.
func (s *base) firstUsers(ofCommand []scram.Credential) []scram.Credential {
	var all []scram.Credential
	for _, u := range s.cfg.FirstUsers {
		mechanism, _ := scram.ByName(u.Mechanism) // the configuration has only those of SCRAM there
		c, err := scram.NewCredential(mechanism, u.User, u.Password, []byte(rand.Text()), scram.MinIterations)
		if err != nil {
			s.log.Error("a user of the environment cannot be stored", "user", u.User, "error", err)
			continue
		}
		all = append(all, c)
	}
	return append(all, ofCommand...)
}
