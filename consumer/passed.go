package consumer

import "github.com/tidemark-io/tidemark/consumer/beacon"

// passed counts the records of a partition that the commit has passed although they are not done. It
// travels from owner to owner in the beacon, because no offset shows them afterwards.
type passed struct {
	expired  beacon.Tally
	setAside beacon.Tally
}

// expire notes offsets that retention deleted before the group had finished them.
func (p *part) expire(n int64) {
	p.expired += n
	p.passed.expired = p.passed.expired.Add(n, wallMs())
}

// lost returns how many offsets between the commit and the log start the group has neither finished
// nor counted as expired before.
func (bg *begin) lost() int64 {
	if bg.committed == Absent && bg.younger { // the group was due to read it from offset 0
		return max(0, bg.logStart)
	}
	n := bg.d.Expired
	was := bg.before
	if n == 0 || !bg.hasBeacon || was.Effect != bg.committed || bg.otherTopic() {
		return n
	}
	for _, r := range was.Done {
		n -= max(0, min(r.Last+1, bg.logStart)-r.First)
	}
	if was.Expired.Count > 0 { // what it had skipped below its position is counted already
		n = min(n, int64(was.Running+was.Waiting())+max(0, bg.logStart-was.Position))
	}
	return n
}
