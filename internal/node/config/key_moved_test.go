package config

import "testing"

// A warning at each start would make people remove the note, and "mirror run" would copy the topic again.
func TestTheNoteThatATopicHasMovedGivesNoWarning(t *testing.T) {
	k, known := Lookup(ScopeGroup, "mirror.moved.from")
	if warning := k.Warning("cluster:topic"); !known || warning != "" {
		t.Errorf("known: %v, warning: %q", known, warning)
	}
}
