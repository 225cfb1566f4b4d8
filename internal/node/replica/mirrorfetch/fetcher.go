package mirrorfetch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirror"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

const (
	// maxWait is how long a fetch waits at the source for records.
	maxWait = 500 * time.Millisecond
	// While a partition waits for a commit, the fetcher looks at it again after a time that grows from minNap to maxNap.
	minNap = time.Millisecond
	maxNap = 100 * time.Millisecond
	// probeBytes is what a partition asks for if it is unlikely to append it.
	probeBytes = 64 << 10
	// minEmptyRound is the least time that a fetch without records takes, unless it was not meant to wait so long.
	minEmptyRound = 20 * time.Millisecond
	// maxThrottle limits the pause that a source can ask for at once.
	maxThrottle = time.Minute
	// pausePerPartition follows a response that was not full. Each request names all partitions, so a few records in
	// one of many must not cause thousands of requests a second.
	pausePerPartition = 20 * time.Microsecond
)

// errReconnected ends a fetcher whose client has opened a new connection. Another process may be at the address now.
var errReconnected = errors.New("the connection is new")

// fetchersPerBroker is how many fetchers share the partitions that one broker of a source leads. A fetcher waits for
// a response and then appends it, so with only one, each cluster would be idle while the other works.
const fetchersPerBroker = 2

// fetcherID is the address of a broker of the source, and the number of a fetcher among those for that broker.
type fetcherID struct {
	address string
	number  int
}

// fetcher copies some of the partitions that one broker of a source leads.
type fetcher struct {
	fetcherID
	link *link
	wake chan struct{}
	// added are the tasks that it has not taken yet, and given counts all that it ever got. link.mu guards both.
	added []*task
	given int

	// Only the goroutine of the fetcher uses the rest.
	client Client
	// tasks are in the order in which they are asked for. One that got records goes to the end, since only the first is
	// sure to get a batch.
	tasks     []*task
	nap       time.Duration
	connected bool
}

// asked is a partition of a request.
type asked struct {
	*task
	mirror.Question
}

func (f *fetcher) run(ctx context.Context) {
	f.link.s.fetchers.Add(1)
	defer f.link.s.fetchers.Add(-1)
	var err error
	if f.client, err = f.link.s.open(f.link.source); err != nil {
		f.end(mirroring.LinkNoClientFile, err)
		return
	}
	defer f.client.Close()
	for ctx.Err() == nil && f.collect() {
		if err := f.round(ctx); err != nil && ctx.Err() == nil {
			f.end(f.client.Link(err), err)
			return
		}
	}
}

// collect takes the tasks that the link has added, and drops those that have ended. If none is left, it removes the
// fetcher from the link and returns false.
func (f *fetcher) collect() bool {
	f.link.mu.Lock()
	defer f.link.mu.Unlock()
	f.tasks = slices.DeleteFunc(append(f.tasks, f.added...), func(t *task) bool { return t.ended.Load() })
	f.added = nil
	if len(f.tasks) == 0 {
		delete(f.link.fetchers, f.fetcherID)
	}
	return len(f.tasks) > 0
}

// end gives all tasks back to the link.
func (f *fetcher) end(state mirroring.Link, err error) {
	f.link.mu.Lock()
	delete(f.link.fetchers, f.fetcherID)
	tasks := slices.Concat(f.tasks, f.added)
	f.link.mu.Unlock()
	if !errors.Is(err, errReconnected) {
		failAll(tasks, state, err)
	}
	f.link.add(tasks)
}

// round fetches once. After an error the connection is of no use.
func (f *fetcher) round(ctx context.Context) error {
	maxBytes, pause := f.link.s.allowance()
	if maxBytes == 0 {
		sleep(ctx, pause, nil)
		return nil
	}
	parts, wait := f.plan()
	if len(parts) == 0 {
		sleep(ctx, wait, f.wake)
		return nil
	}
	began := time.Now()
	answer, connected, err := f.client.Request(ctx, f.address, fetchRequest(parts, maxBytes, wait))
	if err != nil {
		return err
	}
	if connected && f.connected {
		return errReconnected
	}
	f.connected = true
	resp := answer.(*kmsg.FetchResponse)
	unbounded, bytes := f.take(parts, resp)
	f.link.s.pay(f.link.source, int64(bytes))
	throttle := min(time.Duration(resp.ThrottleMillis)*time.Millisecond, maxThrottle)
	sleep(ctx, max(throttle, pauseAfter(len(parts), bytes, maxBytes, wait, time.Since(began))), nil)
	return f.askBounds(ctx, unbounded)
}

// pauseAfter returns the pause after a fetch that got so many bytes, was allowed to wait so long, and took so long.
func pauseAfter(partitions, bytes, maxBytes int, wait, took time.Duration) (pause time.Duration) {
	if bytes < maxBytes/2 && partitions > int(minNap/pausePerPartition) {
		pause = time.Duration(partitions) * pausePerPartition
	}
	if bytes == 0 { // a source does not wait if one partition has an error, or if it names another replica to read from
		pause = max(pause, min(wait, minEmptyRound)-took)
	}
	return pause
}

// plan returns what to ask, and how long the fetch may wait.
func (f *fetcher) plan() (parts []asked, wait time.Duration) {
	wait = maxWait
	napping := false
	for _, t := range f.tasks {
		switch q, why := t.next(); why {
		case mirror.NoWait:
			parts = append(parts, asked{t, q})
		case mirror.ForCommit:
			napping = true
		case mirror.ForPause:
			if left := t.pauseLeft(); left > 0 {
				wait = min(wait, left)
			} else {
				wait = min(wait, maxNap) // the pause has just ended, or the task is about to
			}
		}
	}
	if !napping {
		f.nap = 0
		return parts, wait
	}
	f.nap = min(max(2*f.nap, minNap), maxNap)
	return parts, min(wait, f.nap)
}

// take hands the answers of a response to their tasks. It returns those that need the bounds of the source's log, and
// the size of the records.
func (f *fetcher) take(parts []asked, resp *kmsg.FetchResponse) (unbounded []*task, bytes int) {
	answers := answersOf(resp)
	served := map[*task]bool{}
	var lost []*task
	for _, p := range parts {
		a, ok := answers.of(p.task)
		if resp.ErrorCode != 0 {
			a = mirror.Answer{Code: kerrors.Code(resp.ErrorCode)}
		} else if !ok && resp.ThrottleMillis > 0 {
			continue // a quota leaves the response empty
		} else if !ok {
			a = mirror.Answer{Code: kerrors.UnknownTopicOrPartition}
		}
		a.First = bytes == 0
		bytes += len(a.Records)
		switch p.fetched(p.Question, a) {
		case mirror.AskBounds:
			unbounded = append(unbounded, p.task)
		case mirror.LookUp:
			lost = append(lost, p.task)
		case mirror.Append:
			f.nap = 0
		case mirror.Nothing, mirror.StartAgain:
		}
		served[p.task] = beginsWithBatch(a.Records)
	}
	var first, last []*task
	for _, t := range f.tasks {
		if served[t] {
			last = append(last, t)
		} else {
			first = append(first, t)
		}
	}
	f.tasks = append(first, last...)
	f.giveBack(lost)
	return unbounded, bytes
}

// giveBack has tasks looked up again.
func (f *fetcher) giveBack(tasks []*task) {
	if len(tasks) == 0 {
		return
	}
	gone := map[*task]bool{}
	for _, t := range tasks {
		gone[t] = true
	}
	f.tasks = slices.DeleteFunc(f.tasks, func(t *task) bool { return gone[t] })
	f.link.add(tasks)
}

// askBounds asks for the log start and the high watermark of partitions.
func (f *fetcher) askBounds(ctx context.Context, tasks []*task) error {
	if len(tasks) == 0 {
		return nil
	}
	starts, err := f.listOffsets(ctx, tasks, earliest)
	if err != nil {
		return err
	}
	ends, err := f.listOffsets(ctx, tasks, latest)
	if err != nil {
		return err
	}
	var lost []*task
	for _, t := range tasks {
		start, code := starts.of(t)
		end, endCode := ends.of(t)
		if code == kerrors.None {
			code = endCode
		}
		if code == kerrors.None && start <= end {
			t.bounded(start, end)
			continue
		}
		if code == kerrors.None { // the source contradicts itself
			code = kerrors.OffsetNotAvailable
		}
		t.with(func(c *mirror.Copy, nowMs int64) { c.Refused(nowMs, code) })
		lost = append(lost, t)
	}
	f.giveBack(lost)
	return nil
}

func (f *fetcher) listOffsets(ctx context.Context, tasks []*task, timestamp int64) (offsets, error) {
	resp, _, err := f.client.Request(ctx, f.address, listOffsetsRequest(tasks, timestamp))
	if err != nil {
		return nil, err
	}
	return offsetsOf(resp.(*kmsg.ListOffsetsResponse)), nil
}
