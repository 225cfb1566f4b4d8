package consume

import (
	"cmp"
	"strings"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// consoleConsumer is the value of --like for Kafka's script.
const consoleConsumer = "kafka-console-consumer"

// applyDefaults sets what no flag has set: from the client file, or else as the tool of --like does.
func (o *options) applyDefaults(a *app.App, given func(flag string) bool) error {
	if err := o.like.Check(consoleConsumer); err != nil {
		return err
	}
	if o.like == app.Kcat && !given("isolation") {
		o.isolation = cmp.Or(a.File.Value("isolation.level"), "read_committed") // librdkafka's default
	}
	if o.export && !given("isolation") {
		o.isolation = "read_committed" // written back, aborted records would count
	}
	_, commits := a.File.Setting("enable.auto.commit")
	o.noCommits = o.like == consoleConsumer && strings.EqualFold(commits, "false")
	if _, group := a.File.Setting("group.id"); o.noCommits && o.scriptJoins() {
		o.group = cmp.Or(o.group, group)
	}
	return cmp.Or(o.applyReset(a), o.reportUnsupported(a))
}

// applyReset sets the start offset of a command without --from.
func (o *options) applyReset(a *app.App) error {
	if o.fromGiven || o.share != "" {
		return nil
	}
	if o.like == consoleConsumer && len(o.partitions) > 0 { // then the script seeks, whatever the file says
		o.from = "end"
		return nil
	}
	key, reset := a.File.Setting("auto.offset.reset")
	if o.like == app.Kcat {
		key, reset = a.File.Setting("auto.offset.reset", "topic.auto.offset.reset")
	}
	from := a.File.Reset()
	switch strings.ToLower(reset) {
	case "earliest", "smallest", "beginning":
		from = "start"
	case "latest", "largest", "end":
		from = "end"
	}
	switch resets := o.group != "" || o.like == consoleConsumer; {
	case !resets && o.like == "" && reset != "" && from != "start":
		return a.Unsupported("", key, "without --group, the command reads from the start", "")
	case !resets:
	case from != "":
		o.from = from
	case reset != "":
		return a.Unsupported(o.like, key+"="+reset, "a partition without a committed offset is read from the start", "add --from start or --from end")
	case o.like != "":
		o.from = "end"
	}
	return nil
}

// reportUnsupported reports the settings of the client file that the command does not apply.
func (o *options) reportUnsupported(a *app.App) (err error) {
	const useTheTool = "remove that setting, or run the original tool"
	report := func(like app.Like, key, effect, fix string) { err = cmp.Or(err, a.Unsupported(like, key, effect, fix)) }
	if key, classes := a.File.Setting("interceptor.classes"); classes != "" && o.like != app.Kcat {
		report(o.like, key, "no interceptor runs", useTheTool)
	}
	groupKey, group := a.File.Setting("group.id")
	if key, id := a.File.Setting("group.instance.id"); id != "" && (o.group != "" || group != "" && o.scriptJoins()) {
		report(o.like, key, "the command joins as a dynamic member", useTheTool)
	}
	// A file alone must not make the command take an application's records, so a group that commits has to be named.
	switch {
	case group == "" || group == cmp.Or(o.group, o.share) || o.like == app.Kcat:
	case len(o.partitions) == 0:
		report(o.like, groupKey, "only --group joins a group", "to join it and commit offsets, add --group "+words.Shell(group))
	case !o.noCommits:
		report(o.like, groupKey, "--partition commits no offsets", useTheTool)
	}
	if key, commits := a.File.Setting("enable.auto.commit"); strings.EqualFold(commits, "false") && o.group != "" && !o.noCommits {
		report(o.like, key+"=false", "--group commits each record that it prints", useTheTool)
	}
	return err
}

// scriptJoins reports whether Kafka's script would join the group of the client file.
func (o *options) scriptJoins() bool {
	return o.like == consoleConsumer && o.share == "" && len(o.partitions) == 0
}
