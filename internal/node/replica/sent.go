package replica

import (
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
)

const (
	// crowdedMs is how recent the last fetch of a dropped run must be to show that the partition has too many consumers.
	crowdedMs = 10_000
	// A run that has ended stays for keepEndedMs, and after that while it is among the newest maxOldRuns. Those show
	// how far the consumers of a stopped group had got.
	keepEndedMs = 5 * 60_000
	maxOldRuns  = 24
)

// sentLog remembers which offsets this replica has sent to consumers, as a leader or as a follower. The rule on lost
// records compares them with the commits. Its times are by Options.SteadyMs.
//
// It is on the path of every Fetch, so it allocates only for a new run.
type sentLog struct {
	mu   sync.Mutex
	runs []sentRun // at most readerreport.MaxRuns
	// own says how far back runs is complete. alone says since when no other replica has served consumers.
	own, alone readerreport.Horizon
	replicas   []int32
	reign      int32
	crowdedMs  int64
}

type sentRun struct {
	readerreport.Run
	conn  uint64
	gone  <-chan struct{}
	asked int64 // the offset of the last fetch
}

// response is what one read of a partition has for a consumer.
type response struct {
	from, to, nowMs int64
	// cut is true if to is an estimate. again is true if the same request was read before, and has waited since.
	cut, again bool
}

// takeRole is called with each registration of the partition.
func (s *sentLog) takeRole(st *partition.State, v *partition.View, nowMs, logEnd int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	replicas := slices.Sorted(slices.Values(st.Replicas))
	switch {
	case s.replicas == nil && st.PartitionEpoch == 0:
		s.own = readerreport.Horizon{Offset: logEnd, SinceMs: nowMs}
	case !slices.Equal(s.replicas, replicas): // an earlier process, or a replica that is gone, may have sent anything
		s.own = readerreport.Horizon{Offset: readerreport.Never.Offset, SinceMs: nowMs}
	}
	switch {
	case v.Role != partition.RoleLeader:
		s.alone, s.reign = readerreport.Never, -1
	case s.replicas == nil || s.reign != v.Reign:
		s.alone, s.reign = readerreport.Horizon{Offset: logEnd, SinceMs: nowMs}, v.Reign
	}
	s.replicas = replicas
}

// noteRedirect is called when a consumer may go on with a follower.
func (s *sentLog) noteRedirect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.alone = readerreport.Never
}

// note remembers a response. A fetch that outlasts its connection gets none.
func (s *sentLog) note(c *Client, got response) {
	if c.Unlisted || got.again && c.isGone() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.current(c.Conn)
	switch {
	case r == nil:
		r = s.begin(c, got)
	case got.again:
	case got.from > r.asked && got.from <= r.To:
		if r.Cut { // the consumer knows where the last response really ended
			r.To, r.Cut = got.from, false
		}
	case got.from == r.To:
	case got.from == r.From: // a loop of retries must not push out other runs
		r.BeganMs, r.Cut = got.nowMs, false
	default:
		r.Open = false
		r = s.begin(c, got)
	}
	if !got.again {
		r.asked, r.LastMs = got.from, got.nowMs
	}
	if got.to > r.To {
		r.To, r.Cut = got.to, got.cut
	}
}

func (s *sentLog) current(conn uint64) *sentRun {
	for i := len(s.runs) - 1; i >= 0; i-- {
		if s.runs[i].conn == conn && s.runs[i].Open {
			return &s.runs[i]
		}
	}
	return nil
}

// begin adds a run.
func (s *sentLog) begin(c *Client, got response) *sentRun {
	s.trim(got.nowMs)
	if len(s.runs) == readerreport.MaxRuns {
		if dropped := s.dropOldest(func(*sentRun) bool { return true }); dropped.isOpen() && got.nowMs-dropped.LastMs < crowdedMs {
			s.crowdedMs = got.nowMs
		}
	}
	run := readerreport.Run{
		Client: readerreport.ClientHash(c.ID, c.Host), From: got.from, To: got.from, BeganMs: got.nowMs, LastMs: got.nowMs, Open: true,
	}
	s.runs = append(s.runs, sentRun{run, c.Conn, c.Gone, got.from})
	return &s.runs[len(s.runs)-1]
}

func (s *sentLog) trim(nowMs int64) {
	isOld := func(r *sentRun) bool { return nowMs-r.LastMs > keepEndedMs && !r.isOpen() }
	excess := -maxOldRuns
	for i := range s.runs {
		if isOld(&s.runs[i]) {
			excess++
		}
	}
	for range excess {
		s.dropOldest(isOld)
	}
}

// dropOldest forgets, among some runs, the one with the oldest fetch.
func (s *sentLog) dropOldest(among func(*sentRun) bool) sentRun {
	oldest := -1
	for i := range s.runs {
		if among(&s.runs[i]) && (oldest < 0 || s.runs[i].LastMs < s.runs[oldest].LastMs) {
			oldest = i
		}
	}
	dropped := s.runs[oldest]
	forgotten := readerreport.Horizon{Offset: dropped.To, SinceMs: dropped.LastMs + 1}
	s.own, s.alone = s.own.Both(forgotten), s.alone.Both(forgotten)
	s.runs = slices.Delete(s.runs, oldest, oldest+1)
	return dropped
}

func (r *sentRun) isOpen() bool { return r.Open && !(&Client{Gone: r.gone}).isGone() }

// report returns a copy whose times count from now. followersServe is true if a follower is known to have consumers.
func (s *sentLog) report(nowMs int64, followersServe bool) *readerreport.Sent {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trim(nowMs)
	sent := &readerreport.Sent{Own: s.own, All: s.alone, Crowded: s.crowdedMs > 0 && nowMs-s.crowdedMs < crowdedMs}
	if followersServe {
		sent.All = readerreport.Never
	}
	sent.Runs = make([]readerreport.Run, len(s.runs))
	for i := range s.runs {
		sent.Runs[i] = s.runs[i].Run
		sent.Runs[i].Open = s.runs[i].isOpen()
	}
	sent.Shift(-nowMs)
	return sent
}
