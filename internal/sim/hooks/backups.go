package hooks

import "github.com/tidemark-io/tidemark/internal/node/metadata/image"

// WatchAttempts sets what a broker calls while it takes a restore point. It is nil without the overlay.
var WatchAttempts func(Attempts)

// Attempts are told of two steps of each attempt, which they know by the random number in the name of its point.
type Attempts struct {
	// AllHold is called when every broker has said that it holds its appends, and before any is released.
	AllHold func(attempt uint64, brokers []int32)
	// HasMetadata is called with the metadata of the point, before the uploads.
	HasMetadata func(attempt uint64, im *image.Image)
}
