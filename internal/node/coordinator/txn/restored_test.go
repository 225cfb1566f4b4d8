package txn

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const firstIDAfterRestore = 1000

// restore loads the shard in a cluster that was restored from the present state.
func (r *rig) restore() {
	r.publish(image.FirstProducerIDRecord(firstIDAfterRestore))
	r.lastID = firstIDAfterRestore - 1
	r.sent = nil
	r.load()
}

func TestTxnTrapAProducerThatOutlivesARestoreCannotCommitWhatThePointLacks(t *testing.T) {
	r := newRig(t)
	old := r.begin()
	r.restore()
	want(r, "the open transaction", r.status(), PrepareAbort)
	r.answerAll()
	want(r, "the reason", r.events[0].Kind, CutByRestore)
	later := record.Producer{ID: old.ID, Epoch: old.Epoch + 1} // the old cluster has given that after the point
	for _, p := range []record.Producer{old, later, {ID: firstIDAfterRestore - 1}} {
		want(r, "add", r.add(p), kerrors.ProducerFenced)
		want(r, "a new epoch", r.init(p).Code, kerrors.ProducerFenced)
		want(r, "whether it commits", r.end(p, true, EpochPerTransaction).Code == kerrors.None, false)
	}
	want(r, "the next instance", r.begin(), record.Producer{ID: firstIDAfterRestore})
}

func TestACommitThatARestorePointHasIsCarriedOut(t *testing.T) {
	r := newRig(t)
	want(r, "commit", r.end(r.begin(), true, EpochPerTransaction).Code, kerrors.None)
	r.restore()
	r.answerAll()
	want(r, "the transaction", r.status(), CompleteCommit)
}
