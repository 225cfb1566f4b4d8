package mirror

import (
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// DeletesMissing is the word for a compacted copy that may lack tombstones or markers.
const DeletesMissing = "DELETES MISSING"

// Trouble is why the copy of a partition does not go on, or cannot be trusted.
type Trouble struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Word is a hold with its number, the state of a link in capitals, or DeletesMissing.
	Word string `json:"word"`
	// Why is a sentence on the cause, and Fix one on what to do.
	Why string `json:"why"`
	Fix string `json:"fix"`
}

// Place returns the partition.
func (t Trouble) Place() cluster.TopicPartition {
	return cluster.TopicPartition{Topic: t.Topic, Partition: t.Partition}
}

// patienceMs is how long a partition of the source may be unavailable before that is a trouble. Elections take less.
const patienceMs = 30_000

// troublesOf returns the troubles that a leader reports.
func troublesOf(at cluster.TopicPartition, r mirroring.Report) []Trouble {
	var found []Trouble
	add := func(word, why, fix string) {
		found = append(found, Trouble{Topic: at.Topic, Partition: at.Partition, Word: word, Why: why, Fix: fix})
	}
	linkWhy, linkFix := explainLink(r)
	if r.Hold != "" {
		why, fix := explainHold(at.Topic, r)
		add(r.HoldText(), why, fix)
	}
	if linkWhy != "" {
		add(strings.ToUpper(string(r.Link)), linkWhy, linkFix)
	}
	if len(found) > 0 && r.Detail != "" {
		found[len(found)-1].Why += " (" + strings.TrimSuffix(r.Detail, ".") + ")"
	}
	return found
}

func explainHold(topic string, r mirroring.Report) (why, fix string) {
	topic = words.Shell(topic)
	recopy := fmt.Sprintf("run \"tidemark topic delete %s\", and \"mirror run\" will recopy it", topic)
	save := fmt.Sprintf("List the records with \"tidemark mirror verify %s %s\" and export them. Then %s.", r.Source, topic, recopy)
	switch r.Hold {
	case mirroring.Ahead:
		return "the source has lost records that the mirror still has", save
	case mirroring.Diverged:
		return "the source has different records at the same offsets", save
	case mirroring.Gone:
		return "the source deleted records before they were copied",
			fmt.Sprintf("To continue without them, run \"tidemark mirror skip %s %s\". It shows a preview first.", r.Source, topic)
	case mirroring.OtherTopic:
		if strings.Contains(r.Detail, mirroring.RestoredSource) {
			return "the source has been restored as a new cluster",
				"If " + mirroring.ClientFile(r.Source) + " should point there, \"tidemark mirror run " + r.Source + "\" compares the logs and resumes."
		}
		return "the source is a different cluster, or no longer has this topic or partition",
			"Check " + mirroring.ClientFile(r.Source) + " on the brokers. If the source topic was recreated, " + recopy +
				". If it has fewer partitions than the mirror, add them there."
	case mirroring.Unreadable:
		if strings.Contains(r.Detail, record.ErrMagic.Error()) {
			return "the source has messages in a pre-0.11 format", oldFormatFix
		}
		return "the source returns a corrupt batch, or one in a pre-0.11 format",
			"Make a healthy replica the leader on the source. Or delete its records up to that offset, and use \"tidemark mirror skip\"."
	}
	return "the partition is on hold for a reason that this release does not know", "Use the same release as the brokers."
}

// explainLink returns nothing for a link that works, or will in a moment.
func explainLink(r mirroring.Report) (why, fix string) {
	file := mirroring.ClientFile(r.Source)
	switch r.Link {
	case mirroring.LinkNoClientFile:
		return "the leader has no usable client file for the source", "Copy " + file + " to " + mirroring.SourcesDirSetting + " on every broker."
	case mirroring.LinkSilent:
		return "the source is unreachable from the leader",
			"Check that the source is up, and that the brokers can reach the addresses in " + file + " and its advertised listeners."
	case mirroring.LinkLoginRefused:
		return "authentication to the source failed, or a certificate is not trusted", "Correct " + file + " on every broker."
	case mirroring.LinkDenied:
		return "the source denies access to the topic", "On the source, allow the user in " + file + " Read and Describe on the topic."
	case mirroring.LinkBlocked:
		if strings.Contains(r.Detail, backupreport.HoldSetting) {
			return "a restore has paused all mirrors",
				"Once you have checked the restored cluster, run \"tidemark config unset --cluster " + backupreport.HoldSetting + "\"."
		}
		return "the partition is below min.insync.replicas here, or the disk is full", "See \"tidemark cluster health\"."
	case mirroring.LinkUnavailable:
		if r.AnswerAgeMs >= patienceMs {
			return "the partition is offline on the source", "See \"tidemark cluster health --context " + r.Source + "\"."
		}
	}
	return "", ""
}

func deletesMissing(at cluster.TopicPartition, source string) Trouble {
	return Trouble{
		Topic: at.Topic, Partition: at.Partition, Word: DeletesMissing,
		Why: "the mirror was behind for longer than " + deleteRetentionMs + ", so it may have missed tombstones and transaction markers",
		Fix: fmt.Sprintf("Run \"tidemark mirror verify %s %s\". If it passes, this warning clears.", source, words.Shell(at.Topic)),
	}
}

// SharedTrouble is a trouble that some partitions have alike.
type SharedTrouble struct {
	Trouble
	Places string
}

// Alike joins troubles that differ only in their partitions. A source that is down is that of them all.
func Alike(troubles []Trouble) []SharedTrouble {
	var joined []SharedTrouble
	counts := map[[3]string]int{}
	key := func(t Trouble) [3]string { return [3]string{t.Word, t.Why, t.Fix} }
	for _, t := range troubles {
		counts[key(t)]++
		if counts[key(t)] == 1 {
			joined = append(joined, SharedTrouble{Trouble: t, Places: t.Place().String()})
		}
	}
	for i, t := range joined {
		if more := counts[key(t.Trouble)] - 1; more > 0 {
			joined[i].Places += fmt.Sprintf(" and %d more", more)
		}
	}
	return joined
}
