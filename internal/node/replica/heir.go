package replica

import (
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/wire"
)

// delivery says that the heir of a leader (partition.View.Heir) has the records below end, or that they are in
// the socket to it. The kernel delivers them even if this process stands still from now on.
type delivery struct {
	heir, leaderEpoch int32
	end               int64
}

// deliveredEnd returns the offset below which the records are on their way to the heir of v.
func (p *Partition) deliveredEnd(v *view) int64 {
	if d := p.delivered.Load(); d != nil && d.heir == v.Heir && d.leaderEpoch == v.LeaderEpoch {
		return d.end
	}
	return 0
}

// trackDelivery makes the answer to a fetch of the heir report when it is sent. It costs nothing on a partition
// that has never had acks=1.
func (p *Partition) trackDelivery(v *view, in *FetchInput, fp *FetchPartition, res *FetchResult, maxBytes int) {
	if in.ReplicaID != v.Heir || v.Heir == partition.NoLeader || p.acksOneEnd.Load() == 0 {
		return
	}
	if fp.FetchOffset > p.deliveredEnd(v) { // after an answer whose end was not known
		p.noteDelivery(&delivery{v.Heir, v.LeaderEpoch, fp.FetchOffset})
	}
	end := res.next(fp, maxBytes)
	if end == fp.FetchOffset {
		return
	}
	var tracked wire.Payload
	for c := range res.Records.Chunks() { // a read gives one range of a file
		c.Range.File = &trackedFile{c.Range.File, p, delivery{v.Heir, v.LeaderEpoch, end}}
		tracked.AppendRange(c.Range)
	}
	res.Records = tracked
}

// trackedFile is the file of records in a response. The network releases it when it has written them.
type trackedFile struct {
	wire.RangeFile
	p *Partition
	delivery
}

// Release implements wire.RangeFile.
func (f *trackedFile) Release() {
	f.RangeFile.Release()
	f.p.noteDelivery(&f.delivery)
}

func (p *Partition) noteDelivery(d *delivery) {
	p.delivered.Store(d)
	p.m.waker.wake(p)
}
