package registry

import "fmt"

// The share of a topic is what the right to write to it may take of the registry. That right covers up to three
// subjects in every context, so a limit for each subject would not do.
const (
	shareBytes = MaxBytes / 16
	// A topic that has subjects in shareContexts contexts begins no further one. It may still join those that exist.
	shareContexts = 10
)

// beyondShare says how a new version exceeds the share of its topic, or returns "".
func (s *State) beyondShare(v *Version) string {
	topic := TopicOf(v.Subject)
	sizeBytes := v.sizeBytes
	contexts := 0
	for context := range s.highest.Scan {
		if used := s.bytesOfTopic(context, topic); used > 0 {
			sizeBytes += used
			contexts++
		}
	}
	switch {
	case sizeBytes > shareBytes:
		return fmt.Sprintf("the subjects of topic %.300q would have more than %d MiB", topic, shareBytes>>20)
	case contexts >= shareContexts && v.context != DefaultContext && s.HighestID(v.context) == 0:
		return fmt.Sprintf("context %q is new, and topic %.300q has subjects in %d others", v.context, topic, contexts)
	}
	return ""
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
