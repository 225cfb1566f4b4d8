package registry

import (
	"errors"
	"fmt"
	"testing"
)

func TestADecisionEndsWhenItsRequestMayNotGoOn(t *testing.T) {
	p := newTopic(t)
	p.must(p.SetConfig("s", ConfigUpdate{Level: "FULL_TRANSITIVE"}))
	text := func(n int) string { return fmt.Sprintf(`{"type":"int","title":"%d"}`, n) }
	for n := range 3 {
		p.register("s", text(n))
	}
	over := errors.New("the time is over")
	after := func(versions int) *State {
		return p.Limited(func() error {
			if versions == 0 {
				return over
			}
			versions--
			return nil
		})
	}
	d := &Draft{Schema: Schema{Text: text(3)}}
	_, lookUp := after(2).Lookup("s", d, Live)
	_, test := after(2).Obstacle("s", ByLevel, d)
	_, _, register := after(5).Register("s", d, anybody)
	for what, err := range map[string]error{"a look-up": lookUp, "a test": test, "a registration": register} {
		if !errors.Is(err, over) {
			t.Errorf("%s ends with %v", what, err)
		}
	}
	if _, err := after(0).Lookup("s", &Draft{Schema: Schema{Text: text(0)}}, Live); err != nil {
		t.Errorf("a known text: %v", err)
	}
}

// asProducer returns the answer to a client that has Write on the subject, and no right on the cluster.
func (p *topic) asProducer(subject string) error {
	_, _, err := p.Register(subject, &Draft{Schema: Schema{Text: `"long"`}}, func(affectsAll bool) error {
		if affectsAll {
			return Refuse(Forbidden, "this needs more")
		}
		return nil
	})
	return err
}

func TestWriteOnOneTopicCannotUseUpTheContexts(t *testing.T) {
	p := newTopic(t)
	for n := range shareContexts {
		subject := fmt.Sprintf(":.c%d:t-key", n)
		p.must(nil, p.asProducer(subject))
		p.register(subject, `"int"`)
	}
	wantCode(t, "one more context", p.asProducer(":.new:t-value"), Forbidden)
	p.must(nil, p.asProducer("t-value"))
	p.must(nil, p.asProducer(":.new:other-value"))
	p.register(":.new:t-key", `"int"`) // with all rights
	p.must(nil, p.asProducer(":.new:t-value"))
}

func TestWriteOnOneTopicCannotFillTheRegistry(t *testing.T) {
	p := newTopic(t)
	for _, subject := range []string{"t", ":.c:t-key"} {
		p.must(nil, p.asProducer("t-value"))
		p.register(subject, `"int"`)
		p.version(subject, 1).sizeBytes = shareBytes / 2
	}
	wantCode(t, "one more version", p.asProducer("t-value"), Forbidden)
	p.must(nil, p.asProducer("other-value"))
	p.register("t-value", `"long"`) // with all rights
}

func TestAFlatFieldOfAvroIsRefusedUnlessItIsStoredOrImported(t *testing.T) {
	const form = `{"type":"record","name":"R","fields":[{"name":"f","type":%s}]}`
	flat := Schema{Text: fmt.Sprintf(form, `"array","items":"int"`)}
	p := newTopic(t)
	_, err := p.try("s", Draft{Schema: flat})
	wantCode(t, "a new schema", err, InvalidSchema)

	p.must(p.SetMode("s", Import, false))
	_, err = p.try("s", Draft{Schema: flat, ID: 7})
	p.must(nil, err)
	p.must(p.SetMode("s", ReadWrite, false))
	if v := p.register("s", flat.Text); v.ID != 7 {
		t.Errorf("the stored schema has id %d", v.ID)
	}
	p.register("s", fmt.Sprintf(form, `{"type":"array","items":"long"}`))
}

func TestAContextThatATopicHasEmptiedStillCountsForItsShare(t *testing.T) {
	p := newTopic(t)
	for n := range shareContexts {
		subject := fmt.Sprintf(":.c%d:t-key", n)
		p.must(nil, p.asProducer(subject))
		p.register(subject, `"int"`)
		p.deleteSubject(subject, false)
		p.deleteSubject(subject, true)
	}
	p.State = replayed(compacted(p.log, len(p.log), true))
	wantCode(t, "one more context", p.asProducer(":.new:t-value"), Forbidden)
	p.must(nil, p.asProducer(":.c0:t-value"))
	p.must(nil, p.asProducer(":.new:other-value"))
}

func TestConfigsAndModesCountForTheShareOfTheirTopic(t *testing.T) {
	p := newTopic(t)
	for n := range shareContexts {
		subject := fmt.Sprintf(":.c%d:t-value", n)
		if excess := p.SettingBeyondShare(subject, Options{}); excess != "" {
			t.Fatal(excess)
		}
		if n%2 == 0 {
			p.must(p.SetConfig(subject, ConfigUpdate{Level: "NONE"}))
		} else {
			p.must(p.SetMode(subject, ReadWrite, false))
		}
	}
	for scope, refused := range map[string]bool{
		":.new:t-value": true, ":.new:t-key": true, ":.c0:t-value": false, ":.c0:t-key": false, "t-value": false,
		":.new:other-value": false,
	} {
		if excess := p.SettingBeyondShare(scope, Options{}); (excess != "") != refused {
			t.Errorf("a setting for %s: %q", scope, excess)
		}
	}
	wantCode(t, "a schema in one more context", p.asProducer(":.new:t-value"), Forbidden)
	_, records, err := p.DeleteConfig(":.c0:t-value")
	p.must(records, err)
	p.must(nil, p.asProducer(":.new:t-value"))
}

func TestADraftIsParsedOnlyWithinTheLimitOfItsRequest(t *testing.T) {
	p := newTopic(t)
	stored := p.register("s", `"int"`)
	busy := errors.New("no place to parse")
	limited := p.Limited(func() error { return busy })
	_, test := limited.Obstacle("new", ByLevel, &Draft{Schema: Schema{Text: `"int"`}})
	_, serialize := limited.Serialized(stored)
	if !errors.Is(test, busy) || !errors.Is(serialize, busy) {
		t.Errorf("a test ends with %v, and format=serialized with %v", test, serialize)
	}
	if v, _, err := limited.Register("s", &Draft{Schema: Schema{Text: `"int"`}}, anybody); err != nil || v.ID != stored.ID {
		t.Errorf("a stored text needs no parser, and gets %v", err)
	}
}
