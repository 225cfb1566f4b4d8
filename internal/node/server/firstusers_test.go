package server

import (
	"bytes"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/security/scram"
)

func TestUsersOfTheEnvironmentAreAmongTheFirstRecords(t *testing.T) {
	s := &base{cfg: &config.ServerConfig{FirstUsers: []config.NodeLogin{{Mechanism: "SCRAM-SHA-512", User: "shop", Password: "three"}}}}
	for _, r := range s.formatOptions(config.Format{}, 0).Bootstrap {
		if got, ok := r.(*recordschema.UserScramCredentialRecord); ok && got.Name == "shop" {
			want, err := scram.NewCredential(scram.SHA512, "shop", "three", got.Salt, int(got.Iterations))
			if err != nil || !bytes.Equal(got.StoredKey, want.StoredKey) {
				t.Errorf("the credential is not that of the password: %v", err)
			}
			return
		}
	}
	t.Error("no record has the user")
}
