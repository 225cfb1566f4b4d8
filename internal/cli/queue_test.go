package cli

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// comesTo repeats a command until it has this exit code and output.
func (s shell) comesTo(code int, command, pattern string) {
	s.t.Helper()
	testkit.Await(s.t, command, func(ctx context.Context) error {
		var out bytes.Buffer
		got := Main(ctx, append(strings.Fields(command), "-b", s.bootstrap), Streams{Out: &out, Err: &out}, nil)
		if got != code || !regexp.MustCompile(pattern).Match(out.Bytes()) {
			return fmt.Errorf("exit code %d, want %d and %s:\n%s", got, code, pattern, &out)
		}
		return nil
	})
}

func TestAQueueIsDescribedResetAndDeleted(t *testing.T) {
	testkit.OnBoth(t, func(t *testing.T, bootstrap string) {
		s := shell{t, bootstrap}
		s.run(0, nil, "topic create jobs --partitions 1")
		s.run(0, strings.NewReader("0\n1\n2\n3\n4\n5\n"), "produce jobs")
		s.comesTo(0, "queue reset workers --topic jobs --to 2", "nothing was changed")
		s.comesTo(1, "queue describe workers", "GROUP_ID_NOT_FOUND")
		s.comesTo(0, "queue reset workers --topic jobs --to 2 --yes", `jobs +0 .* 2 `)
		s.comesTo(0, "queue describe workers", `(?s)0 workers.*jobs +0 +2 +6 +4`)

		worker := testkit.ClientOf(t, bootstrap, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.ClientID("resizer"))
		for r := range worker.PollFetches(t.Context()).RecordsAll() {
			if r.Offset > 2 {
				r.Ack(kgo.AckAccept)
			}
		}
		s.comesTo(0, "queue describe workers", `(?s)1 worker.*jobs +0 +2 +6 +1\b.*resizer`)
		s.run(4, nil, "queue reset workers --all-topics --to start --yes")
		s.run(4, nil, "queue delete workers --yes")
		worker.Close()

		s.comesTo(0, "queue reset workers --all-topics --to start --yes", "2 records read again")
		s.comesTo(4, "queue delete workers", `(?s)jobs +0 +0 +6 +6.*needs a yes`)
		s.run(0, nil, "queue delete workers --topic jobs --yes")
		s.comesTo(0, "queue describe workers --format json", `"partitions": \[\]`)
		s.run(0, nil, "queue delete workers --yes")
		s.comesTo(1, "queue describe workers", "GROUP_ID_NOT_FOUND")

		s.comesTo(0, "group reset readers --topic jobs --to start --yes", "jobs")
		s.run(1, nil, "queue delete readers --yes")
		s.run(1, nil, "queue reset readers --topic jobs --to end --yes")
		s.run(0, nil, "group describe readers")
		s.comesTo(1, "queue describe readers", "(?s)commits offsets.*tidemark group describe readers")
		s.comesTo(1, "consume jobs --share readers", "commits offsets")
		s.comesTo(1, "consume jobs --share workers --from end", "tidemark queue reset workers")
		s.comesTo(1, "consume jobs --share workers --key-has a", "would lose the records")
	})
	t.Run("a hidden topic", func(t *testing.T) {
		s := shell{t, testkit.StartServer(t, "", "--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"--set", "allow.everyone.if.no.acl.found=true", "--set", "share.coordinator.state.topic.num.partitions=1").Bootstrap()}
		s.run(0, nil, "topic create jobs --partitions 1")
		s.comesTo(0, "queue reset workers --topic jobs --to start --yes", "jobs")
		s.comesTo(0, "queue describe workers", "jobs")
		onlyAnother := kadm.NewACLs().Topics("jobs").Allow("User:another").AllowHosts().Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)
		if _, err := kadm.NewClient(testkit.ClientOf(t, s.bootstrap)).CreateACLs(t.Context(), onlyAnother); err != nil {
			t.Fatal(err)
		}
		s.comesTo(3, "queue describe workers", "UNDECIDED")
	})
}
