package cli

import (
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func idsAreFoundInAvroValues(s shell, registry string) {
	file := " --command-config " + testkit.WriteProperties(s.t, "schema.registry.url="+registry)
	s.run(0, nil, "topic create avro-ids")
	s.says(0, `{"id":41}`+"\n"+`{"id":42}`, "produce avro-ids --value-schema sales-value"+file)
	const lines = `{"id":41,"partition":0,"offset":0}` + "\n" + `{"id":42,"partition":0,"offset":1}` + "\n"
	sent := " --id json:id --sent " + testkit.WriteFile(s.t, "sent.jsonl", []byte(lines))
	more := " --id json:id --sent " + testkit.WriteFile(s.t, "more.jsonl", []byte(lines+`{"id":43,"partition":0,"offset":2}`+"\n"))

	s.says(3, "", "reconcile avro-ids"+sent, "--schema-registry")
	s.says(0, "", "reconcile avro-ids --schema-registry "+registry+sent)
	s.says(2, "", "reconcile avro-ids"+more+file, "LOST", "43: acknowledged")

	plan := "change plan retention avro-ids --set retention.ms=-1 --why test --loss none --dir "
	s.says(4, "", plan+filepath.Join(s.t.TempDir(), "without")+sent, "has no id", "schema.registry.url")
	s.says(0, "", plan+filepath.Join(s.t.TempDir(), "with")+sent+file)
}
