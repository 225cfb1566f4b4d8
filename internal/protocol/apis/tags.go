package apis

import "github.com/twmb/franz-go/pkg/kmsg"

// FindTag returns the content of a tagged field that Apache Kafka does not know. The content may be empty, and it
// shares its bytes with the message.
func FindTag(tags *kmsg.Tags, tag uint32) (content []byte, found bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == tag {
			content = value
			found = true
		}
	})
	return content, found
}

// HasTag reports whether FindTag finds the field.
func HasTag(tags *kmsg.Tags, tag uint32) bool {
	_, found := FindTag(tags, tag)
	return found
}
