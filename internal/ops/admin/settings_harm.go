package admin

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
	"github.com/tidemark-io/tidemark/internal/extension/bookkeeping"
	"github.com/tidemark-io/tidemark/internal/extension/masking"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

const durabilitySetting = "durability"

// durabilities go from the weakest to the strongest.
var durabilities = []string{"relaxed", "replicated", "strict"}

// cleanerDefaults has, for a setting of brokers, the setting in sparedByCompaction whose default it is.
var cleanerDefaults = map[string]string{
	"log.cleaner.delete.retention.ms": "delete.retention.ms", "log.cleaner.min.compaction.lag.ms": "min.compaction.lag.ms",
}

// bucketState has the settings that the brokers store themselves, each with what a change to it risks.
var bucketState = map[string]string{
	backupreport.OwnerSetting: "They use it to recognize their own restore points, and may stop taking any.",
	bookkeeping.BucketMarker:  "They use it to recognize their own bucket, and may accept a wrong one.",
}

// MayHarm reports whether a change has a setting for which PlanSettings can require confirmation. Any other change is
// harmless, whatever the state of the cluster.
func MayHarm(of cluster.Resource, c cluster.Change) bool {
	return slices.ContainsFunc(slices.AppendSeq(slices.Clone(c.Unset), maps.Keys(c.Set)), func(name string) bool {
		if of.Type == kmsg.ConfigResourceTypeBroker {
			_, isExpiry := expiries[name]
			return isExpiry || holds[name] != "" || slices.Contains(losing, topicNames[name]) || slices.Contains(ofBackups, name) ||
				cleanerDefaults[name] != "" || name == durabilitySetting || controlsAccess(name) ||
				name == masking.Setting || name == minISRSetting || bucketState[name] != ""
		}
		endsMirror := name == mirroring.StateSetting && strings.TrimSpace(c.Set[name]) == ""
		return of.Type == kmsg.ConfigResourceTypeTopic && (slices.Contains(losing, name) || sparedByCompaction[name] != "" ||
			name == durabilitySetting || name == minISRSetting || endsMirror || isBucketPath(name, c.Set[name]))
	})
}

// controlsAccess reports whether a broker's setting decides who may connect, or what they may do. The broker's own key
// and certificate do not, so that their rotation just runs.
func controlsAccess(name string) bool {
	if _, rest, ofListener := strings.Cut(name, "listener.name."); ofListener {
		_, name, _ = strings.Cut(rest, ".")
	}
	if strings.HasPrefix(name, "ssl.key") {
		return false
	}
	return strings.HasSuffix(name, "sasl.jaas.config") || slices.ContainsFunc([]string{"ssl.", "sasl.", "authorizer.", "security."},
		func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// guaranteeConsequence tells how the edit of a setting weakens durability or security, or revokes access. It returns ""
// for any other edit.
func (e edit) guaranteeConsequence() string {
	before, after := strings.ToLower(strings.TrimSpace(e.before)), strings.ToLower(strings.TrimSpace(e.after))
	was, will, numeric := e.limits()
	switch {
	case before == after && e.before != (cluster.Setting{Sensitive: true}).Text(): // two secrets look alike
		return ""
	case e.name == durabilitySetting && after != "strict" && !(slices.Contains(durabilities, before) &&
		slices.Index(durabilities, after) > slices.Index(durabilities, before)):
		return "With durability " + e.after + ", a power failure may lose acknowledged records."
	case cleanerDefaults[e.name] != "" && (!numeric || will < was):
		return "Compaction may delete " + sparedByCompaction[cleanerDefaults[e.name]] + " sooner, even unread ones."
	case e.name == "authorizer.mode" && after == "observe":
		return "ACLs are not enforced: any client that can connect may read, write and delete topics."
	case e.name == "authorizer.mode" && after == "enforce":
		return "ACLs are enforced: a client that lacks one is denied."
	case e.name == minISRSetting && numeric && will < was && (will == 1 || was < math.MaxInt64):
		return "A record can be acknowledged with only " + words.Of(will, "replica") + ", so fewer failures can lose it."
	case e.name == masking.Setting:
		return e.unmasked()
	case e.name == mirroring.StateSetting && isMirrorState(before) && !isMirrorState(after):
		return "The topic accepts writes again, and they are not copied to the other cluster."
	case bucketState[e.name] != "":
		return "The brokers maintain " + e.name + ". " + bucketState[e.name]
	case controlsAccess(e.name):
		return e.name + " controls access. The change may lock clients out, or let others in."
	}
	return ""
}

func isMirrorState(value string) bool {
	return slices.Contains(mirroring.States(), mirroring.State(value))
}

// unmasked names the mask rules that the edit removes, or returns "". A new rule only hides more.
func (e edit) unmasked() string {
	rulesOf := func(list string) []string {
		if list == unknownDefault || list == (cluster.Setting{}).Text() || list == (cluster.Setting{Value: new("")}).Text() {
			return nil
		}
		return strings.Fields(strings.ReplaceAll(list, ",", " "))
	}
	kept := rulesOf(e.after)
	removed := slices.DeleteFunc(rulesOf(e.before), func(rule string) bool { return slices.Contains(kept, rule) })
	if len(removed) == 0 {
		return ""
	}
	return "The data that these rules hide becomes visible: " + strings.Join(removed, ", ") + "."
}

// judgeSettings adds the warnings that need no reading, and decides whether the plan is harmless. An edit that deletes
// records sooner needs confirmation even if none is due yet, so that a script behaves the same on every day.
func (p *Plan) judgeSettings(of cluster.Resource, edits []edit) {
	loses := false
	for _, e := range edits {
		if text := e.guaranteeConsequence(); text != "" {
			p.warn("%s", text)
		}
		if of.Type == kmsg.ConfigResourceTypeBroker {
			e.name = topicNames[e.name]
		}
		if why, editLoses := e.consequence(); editLoses {
			loses = true
			if i := slices.Index(p.Notes, why); i >= 0 { // it is the reason for the question
				p.Notes = slices.Delete(p.Notes, i, i+1)
				p.Warnings = slices.Insert(p.Warnings, 0, why)
			}
		}
	}
	p.Harmless = !loses && !p.Dangerous()
}
