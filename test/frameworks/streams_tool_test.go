package frameworks

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// streamsTool repeats a command of kafka-streams-groups until its output matches a pattern.
func (c *cluster) streamsTool(command, pattern string) {
	c.t.Helper()
	args := append([]string{"--bootstrap-server", c.Bootstrap(), "--command-config", c.ConfigOf(testkit.Superuser)}, strings.Fields(command)...)
	c.await("kafka-streams-groups "+command, func(context.Context) error {
		if out, err := testkit.KafkaTool(c.t, "streams-groups", args...); err != nil || !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("%v, want %s:\n%s", err, pattern, out)
		}
		return nil
	})
}

// manageWithKafkasTool looks at the running application, stops it, and resets and deletes its group.
func (p *program) manageWithKafkasTool() {
	const group = "--group join-and-count "
	p.streamsTool("--list --state", `join-and-count +Stable`)
	p.streamsTool(group+"--describe --members --verbose", `(?s)StreamThread-1.*ACTIVE: 0:\[0,1,2`)
	p.streamsTool(group+"--describe --verbose", `join-and-count +numbers +0 +\d+ `)
	p.kill()
	p.streamsTool(group+"--describe --state", `join-and-count .* Empty +0`)
	p.streamsTool(group+"--reset-offsets --input-topic numbers --to-offset 1 --execute", `join-and-count +numbers +0 +1\s`)
	p.streamsTool(group+"--delete-offsets --input-topic numbers:1", `numbers +1 +Successful`)
	p.streamsTool(group+"--delete --delete-all-internal-topics", `(?s)streams groups \('join-and-count'\) was successful.*internal topics.*was successful`)
	p.streamsTool("--list", `^\s*$`)
}
