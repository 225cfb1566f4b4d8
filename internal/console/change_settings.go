package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/change"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// changeTimeout bounds one change, with everything that has to be read for its preview.
const changeTimeout = 10 * time.Second

// changeSetting sets a setting of a topic, or removes it so that the cluster's value
// applies again.
func (v *viewer) changeSetting(r *http.Request, apply bool) (preview, error) {
	topic, name, value := r.PostFormValue("topic"), r.PostFormValue("setting"), strings.TrimSpace(r.PostFormValue("value"))
	back := link("/topic", "name", topic, "tab", "settings")
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	entries, err := v.reader.Settings(ctx, cluster.OfTopic(topic), name)
	if err != nil {
		return preview{}, err
	}
	i := slices.IndexFunc(entries, func(e cluster.Setting) bool { return e.Name == name })
	if i < 0 {
		return preview{}, wrong("Topics have no setting "+name+".", "Choose one from the list.")
	}
	before, edit := entries[i], cluster.Change{Set: map[string]string{name: value}}
	reset := r.PostFormValue("reset") != ""
	if reset {
		edit = cluster.Change{Unset: []string{name}}
		value = inherited(before)
	}
	if err := v.reader.Alter(ctx, cluster.OfTopic(topic), edit, !apply); err != nil {
		return preview{}, err
	}
	p := preview{
		Title: "Change " + name + " of " + topic, Back: back, Action: "/change/setting", Button: "Change it",
		Fields: [][2]string{{"topic", topic}, {"setting", name}, {"value", value}},
		Head:   []string{"", "Value", ""},
		Rows:   [][]string{{"Now", before.Text(), human(name, before.Text())}, {"Then", value, human(name, value)}},
		Notes:  append([]string{"The cluster accepts this value."}, consequences(name, before.Text(), value)...),
	}
	if reset {
		p.Fields = append(p.Fields, [2]string{"reset", "1"})
		p.Rows[1][0] = "Then, from the cluster"
	}
	if before.Text() == value && !reset {
		p.Blocked = "It has this value already."
	}
	switch {
	case apply:
	case name == "retention.ms", name == "retention.bytes":
		if p.Danger = value == unknownDefault; len(consequences(name, before.Text(), value)) > 0 {
			v.countRisks(r.Context(), &p, topic, map[string]string{name: value})
		}
	case name == "cleanup.policy":
		p.Danger = len(consequences(name, before.Text(), value)) > 0
	}
	return p, nil
}

// maxRisks bounds the groups that a preview names. The rest is counted.
const maxRisks = 20

// countRisks adds what a shorter retention may cost each group, as "tidemark change" counts it.
// The change is a danger unless it is known that no group loses a record.
func (v *viewer) countRisks(ctx context.Context, p *preview, topic string, settings map[string]string) {
	reading, err := change.PreviewRetention(ctx, v.client, cmp.Or(v.timeout, changeTimeout), topic, settings)
	if err != nil {
		reading = cover.Of([]staged.Risk(nil), cluster.GapOf("the groups", err))
	}
	verdict := cover.Judge(reading, func(risks []staged.Risk) bool { return len(risks) > 0 })
	if p.Danger = verdict.Outcome() != cover.Pass; !p.Danger {
		p.Notes = append(p.Notes, "No group would lose a record.")
	}
	risks, gaps := reading.Seen()
	for _, risk := range risks[:min(len(risks), maxRisks)] {
		p.Warnings = append(p.Warnings, risk.String()+".")
	}
	if len(risks) > maxRisks {
		p.Warnings = append(p.Warnings, words.Of(len(risks)-maxRisks, "more group")+" may lose records.")
	}
	if len(gaps) > 0 {
		p.Warnings = append(p.Warnings, "groups may lose records that are not counted here. Not seen: "+gaps.String()+".")
	}
}

// unknownDefault stands for an inherited value that the cluster does not tell.
const unknownDefault = "(the default)"

// inherited returns the value that a topic gets when its own is removed.
func inherited(e cluster.Setting) string {
	for _, s := range e.Synonyms {
		if s.Source != "DYNAMIC_TOPIC_CONFIG" && s.Value != nil {
			return *s.Value
		}
	}
	return unknownDefault
}

// consequences tells what a change does beyond the value, where it is easy to overlook.
func consequences(name, before, after string) []string {
	was, err := strconv.ParseInt(before, 10, 64)
	is, err2 := strconv.ParseInt(after, 10, 64)
	if err != nil || err2 != nil {
		if name == "cleanup.policy" && strings.Contains(after, "compact") && !strings.Contains(before, "compact") {
			return []string{"From now on only the newest record of each key is kept, and records without a key are refused."}
		}
		if name == "cleanup.policy" && strings.Contains(after, "delete") && !strings.Contains(before, "delete") {
			return []string{"From now on retention deletes old records, also the last one of a key and those that a group has not read yet."}
		}
		return nil
	}
	if was < 0 {
		was = 1<<63 - 1 // no limit
	}
	less := is >= 0 && is < was
	switch {
	case name == "retention.ms" && less:
		return []string{"Records older than " + words.Time(time.Duration(is)*time.Millisecond) + " will be deleted, also those that a group has not read yet."}
	case name == "retention.bytes" && less:
		return []string{"Each partition keeps about " + words.Bytes(is) + ". Older records will be deleted, also those that a group has not read yet."}
	case name == "max.message.bytes" && less:
		return []string{"Producers that send larger batches will get an error."}
	case name == "min.insync.replicas" && cmp.Compare(is, was) > 0:
		return []string{"Producers with acks=all get an error while fewer replicas are in sync."}
	}
	return nil
}
