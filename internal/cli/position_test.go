package cli

import (
	"context"
	"fmt"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestGroupDescribeShowsThePositionOfAMemberThatReportsNone(t *testing.T) {
	t.Parallel()
	s := shellOnNode(t, nil)
	s.says(0, "a\nb\nc\n", "produce orders --partition 0")
	s.says(0, "", "group reset billing --topic orders --to 1 --yes")
	member, err := kgo.NewClient(kgo.SeedBrokers(s.bootstrap), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	if err := member.PollFetches(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile(`orders +0 +0 +1 +3 +3 +2 `) // partition, start, committed, position, end, uncommitted
	testkit.Await(t, "the position 3", func(context.Context) error {
		if got := s.run(0, nil, "group describe billing"); !row.MatchString(got) {
			return fmt.Errorf("group describe prints\n%s", got)
		}
		return nil
	})
}
