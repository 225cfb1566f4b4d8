package handlers

import "github.com/twmb/franz-go/pkg/kmsg"

// hasTag reports whether a part of a request has a tagged field that Kafka does not know.
func hasTag(tags *kmsg.Tags, wanted uint32) (found bool) {
	tags.Each(func(tag uint32, _ []byte) { found = found || tag == wanted })
	return found
}
