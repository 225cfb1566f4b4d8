package staged

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/evidence"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// DualPublish moves senders and consumers to a new topic.
const DualPublish Kind = "dual-publish"

func dualPublishRules() Rules {
	return Rules{
		Kind:    DualPublish,
		Summary: "to a new topic, while senders publish to both",
		Subject: OfTopic,
		Flags:   []string{"new"},
		steps: []step{
			{name: Publish, judge: (*Plan).publish, needs: NeedNewTopic, hint: "let the senders publish to both topics"},
			stopStep(),
			drainStep(),
			{name: Reconcile, judge: (*Plan).paired, needs: NeedNewTopic},
		},
		undo:          (*Plan).undoDualPublish,
		validate:      (*Plan).validateDualPublish,
		advise:        (*Plan).adviseNewTopic,
		harmsGroups:   always,
		sendersSwitch: true,
	}
}

func (p *Plan) validateDualPublish() error {
	if p.New == "" || p.New == p.Topic {
		return errors.New("the new topic is missing: --new")
	}
	return nil
}

func (p *Plan) undoDualPublish() string {
	return fmt.Sprintf("the senders can go back to %[1]s, but consumers there miss what \"tidemark reconcile %[1]s --pair %[2]s\" "+
		"lists as ONLY NEW", p.Topic, p.New)
}

func (p *Plan) adviseNewTopic(*State, string, time.Time) Advice {
	return Advice{Now: "start the senders again, and let them publish only to " + p.New}
}

// HasRecords reports whether a record was ever written to a topic.
func HasRecords(e *evidence.Evidence, topic string) bool {
	return slices.ContainsFunc(e.PartitionsOf(topic), func(at *evidence.Partition) bool {
		end, _ := at.HighWatermark.Get()
		return end > 0
	})
}

// publish waits until the new topic gets everything that the old one gets.
func (p *Plan) publish(_ *State, r *Reading) Decision {
	for _, at := range r.Now.PartitionsOf(p.New) {
		if !at.HighWatermark.Present() {
			return unseen(at.Place().String(), "its end is not known")
		}
	}
	switch {
	case !HasRecords(r.Now, p.New):
		return is(Waits, "let the senders publish to %s and %s", p.Topic, p.New)
	case !r.Compared:
		return unseen("the events of "+p.New, "they were not compared with those of %s yet", p.Topic)
	case r.Missing > 0:
		return is(Waits, "%s lacks %s: publish them again", p.New, words.Of(r.Missing, "event"))
	}
	d := is(Holds, "%s has every event since it began", p.New)
	d.NewTopicID = r.Now.Topic(p.New).ID
	return d
}

// paired compares the two topics for the last time.
func (p *Plan) paired(s *State, r *Reading) Decision {
	if r.Missing > 0 {
		return is(Halt, "%s lacks %s", p.New, words.Of(r.Missing, "event"))
	}
	d := p.reconciled(s, r)
	if d.Word == Holds {
		d.Text += fmt.Sprintf("; going back to %s would lose %s", p.Topic, words.Of(r.Extra, "event"))
	}
	return d
}
