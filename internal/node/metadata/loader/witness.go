package loader

import (
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// Witness sees each record of the log before any publisher acts on it. A publisher sees only the sum of some batches,
// and each node adds up other ones. A witness sees nothing of a snapshot.
type Witness interface {
	// See gets the metadata without the record, which is valid only during the call.
	See(rec recordschema.MetadataRecord, offset, timeMs int64, before *image.Image)
	// EndBatch follows each batch that leaves no transaction open.
	EndBatch(lastOffset, timeMs int64)
}

// SetWitness must come before Start.
func (l *Loader) SetWitness(w Witness) { l.work.witness = w }
