package registry

import (
	"cmp"
	"fmt"
	"strings"
)

// The share of a topic is what the right to write to it may take of the registry. That right covers up to three
// subjects in every context, so a limit for each subject would not do.
const (
	shareBytes = MaxBytes / 16
	// A topic that has used shareContexts contexts begins no further one. It may still join those that exist.
	shareContexts = 10
)

// setting is the config or the mode of a scope.
type setting struct {
	topic      string // of the scope, or "" for a whole context
	scope      string
	recordType string // configRecord or modeRecord
	sizeBytes  int
}

func compareSettings(a, b setting) int {
	return cmp.Or(strings.Compare(a.topic, b.topic), strings.Compare(a.scope, b.scope),
		strings.Compare(a.recordType, b.recordType))
}

func settingBytes(scope string) int { return len(scope) + entryBytes }

func (s *State) countSetting(recordType, scope string, optionsBytes int) {
	sizeBytes := settingBytes(scope) + optionsBytes
	s.settings.Set(setting{TopicOf(scope), scope, recordType, sizeBytes})
	s.sizeBytes += sizeBytes
}

func (s *State) uncountSetting(recordType, scope string) {
	counted, _ := s.settings.Delete(setting{topic: TopicOf(scope), scope: scope, recordType: recordType})
	s.sizeBytes -= counted.sizeBytes
}

// SettingBeyondShare says how a config or a mode for a subject would exceed the share of its topic, or returns "".
// A subject that has schemas or a setting may always get one, or a topic at its limit could not leave READONLY.
// That exception is not for the options of a config, which may be large.
func (s *State) SettingBeyondShare(scope string, options Options) string {
	_, hasConfig := s.configs.Get(scope)
	_, hasMode := s.modes.Get(scope)
	exists := hasConfig || hasMode || First(s.ofSubject(scope)) != nil
	if IsContext(scope) || exists && options.SizeBytes() == 0 {
		return ""
	}
	return s.beyondShare(scope, settingBytes(scope)+options.SizeBytes())
}

// beyondShare says how some more bytes under a subject exceed the share of its topic, or returns "".
func (s *State) beyondShare(subject string, moreBytes int) string {
	topic := TopicOf(subject)
	context := ContextOf(subject)
	sizeBytes, contexts := s.usageOf(topic)
	delete(contexts, context)
	isNew := context != DefaultContext && s.HighestID(context) == 0
	switch {
	case sizeBytes+moreBytes > shareBytes:
		return fmt.Sprintf("the subjects of topic %.300q would have more than %d MiB", topic, shareBytes>>20)
	case isNew && len(contexts) >= shareContexts:
		return fmt.Sprintf("context %.300q is new, and topic %.300q has used %d others", context, topic, len(contexts))
	}
	return ""
}

// usageOf returns the size of a topic's versions and settings, and the contexts that it has used. A context that the
// topic has emptied still counts, because the registry keeps the highest id of that context for ever.
func (s *State) usageOf(topic string) (sizeBytes int, contexts map[string]bool) {
	contexts = map[string]bool{}
	for context := range s.highest.Scan {
		usedBytes := s.bytesOfTopic(context, topic)
		sizeBytes += usedBytes
		if emptier, _ := s.emptiedBy.Get(context); usedBytes > 0 || emptier == topic {
			contexts[context] = true
		}
	}
	for set := range run(s.settings, setting{topic: topic}, func(set setting) bool { return set.topic == topic }) {
		sizeBytes += set.sizeBytes
		contexts[ContextOf(set.scope)] = true
	}
	return sizeBytes, contexts
}

// historyWithout returns the history as it will be when some versions of one subject are permanently deleted.
func (s *State) historyWithout(deleted []*Version) noopValue {
	history := s.history()
	context := deleted[0].context
	if context == DefaultContext || history.EmptiedBy[context] != "" {
		return history
	}
	versions := 0
	for range s.inScope(Qualify(context, "")) {
		versions++
	}
	if versions == len(deleted) {
		history.EmptiedBy[context] = TopicOf(deleted[0].Subject)
	}
	return history
}

// bytesOfTopic returns the size of those versions in a context that have the ACLs of a topic.
func (s *State) bytesOfTopic(context, topic string) (sizeBytes int) {
	for _, name := range []string{topic, topic + "-key", topic + "-value"} {
		if TopicOf(name) != topic {
			continue
		}
		for v := range s.ofSubject(Qualify(context, name)) {
			sizeBytes += v.sizeBytes
		}
	}
	return sizeBytes
}
