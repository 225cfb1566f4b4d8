package consume

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/client/clientfile"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/client/logread"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/ops/records/messages"
	"github.com/tidemark-io/tidemark/internal/ops/records/messages/payload"
	"github.com/tidemark-io/tidemark/internal/text/moment"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// idleLimit bounds the wait for a record below the log end. A longer --timeout replaces it.
const idleLimit = 10 * time.Second

// pollLimit bounds a poll with --exit-at-end. No record tells a member that the partitions
// it was given are at their ends already.
const pollLimit = 200 * time.Millisecond

// quietWait is how long an open transaction may block the command before that is worth a note.
const quietWait = 500 * time.Millisecond

func run(ctx context.Context, a *app.App, topics []string, o options) error {
	if err := o.check(a); err != nil {
		return err
	}
	from, err := parseFrom(o.from, time.Now())
	if err != nil {
		return app.Usage("--from is %q: %v", o.from, err)
	}
	if from.Kind == moment.Time && a.Watched {
		a.Note("from %s", from.Describe(time.Now()))
	}
	registry, err := a.Registry(o.registry)
	if err != nil {
		return err
	}
	if o.like != "" && !a.Terminal && len(o.registry) == 0 && o.keyAs+o.valueAs == "" {
		registry = nil // those tools print the stored bytes, even if the client file names a registry
	}
	lens := messages.Lens{Decoder: payload.New(registry), KeyAs: o.keyAs, ValueAs: o.valueAs}
	if _, err := a.OwnMasks(o.masks); err != nil {
		return err
	}
	out, err := newPrinter(a, o, o.regex || len(topics) > 1)
	if err != nil {
		return err
	}
	brokers, err := a.Reader(ctx)
	if err != nil {
		return err
	}
	todo, err := spans(ctx, a, brokers, topics, o, from)
	var gaps coverage.Gaps
	if err == nil && o.export {
		asking, cancel := a.Request(ctx)
		gaps = brokers.Unconfirmed(asking)
		cancel()
	}
	if err == nil && from.Kind == moment.Shift {
		err = keepLast(ctx, a, brokers.Client(), todo, -from.N, o.isolationLevel())
	}
	if err == nil {
		lens.Masks, err = a.Masks(ctx, brokers, o.masks...)
	}
	brokers.Close()
	if err != nil {
		return err
	}
	r := &reader{a: a, o: o, out: out, lens: lens, spans: todo, next: map[partition]int64{}}
	r.scan, r.transactions.hidesAborted = messages.NewScan(&o.filter), o.isolation == "read_committed"
	if from.Kind != moment.Shift { // or else spans has waited
		r.patience = a.Timeout
	}
	r.notePastEnd()
	if out.isForPeople() {
		r.lens = lens.ForPeople()
	}
	if registry == nil && len(o.registry) == 0 && (out.isForPeople() || asksForSchema(o.keyAs) || asksForSchema(o.valueAs)) {
		r.ownDecoder = a.OwnDecoder(ctx)
	}
	defer app.Streaming()()
	err = r.readAll(ctx, gaps)
	return cmp.Or(err, out.endExport(err == nil))
}

// readAll prints the records, and returns an error unless those were all that the command was to print.
func (r *reader) readAll(ctx context.Context, gaps coverage.Gaps) error {
	o := r.o
	if err := cmp.Or(r.read(ctx), r.out.flush()); err != nil {
		return err
	}
	r.noteNoMatch("")
	r.noteTransactions(r.transactions.summary()...)
	if o.export {
		if err := r.endExport(ctx); err != nil {
			return err
		}
	}
	if o.export && r.doubted > 0 {
		gaps = append(gaps, coverage.Gap{
			Cause: coverage.NotRead, What: words.Of(r.doubted, "record") + " that the export leaves out", Why: "a condition could not be compared",
		})
	}
	if o.exitAtEnd && !r.enough() && ctx.Err() != nil {
		return ctx.Err()
	}
	if err := r.blocked(); err != nil {
		return err
	}
	if len(gaps) > 0 {
		return app.Undecided(gaps)
	}
	return nil
}

// blocked returns an error if open transactions have hidden records that the command was to read.
func (r *reader) blocked() error {
	var hidden []partition
	for p, start := range r.finished {
		if max(start, r.next[p]) < r.spans[p].limit() {
			hidden = append(hidden, p)
		}
	}
	if len(hidden) == 0 {
		return nil
	}
	p := slices.MinFunc(hidden, partition.compare)
	unread, others := &logbounds.BlockedError{First: max(r.finished[p], r.next[p]), End: r.spans[p].limit()}, ""
	if len(hidden) > 1 {
		others = ", and records in " + words.Of(len(hidden)-1, "other partition")
	}
	return app.Inconclusive("incomplete: %v of %s/%d%s", unread, p.topic, p.id, others).
		Fix("retry with a longer --timeout, or see \"tidemark txn list --topic %s\"", p.topic)
}

// notePastEnd explains why --exit-at-end skips partitions. Without that flag, the fetch fails instead.
func (r *reader) notePastEnd() {
	var past []partition
	for p, s := range r.spans {
		if s.start > s.limit() {
			past = append(past, p)
		}
	}
	if len(past) == 0 || !r.o.exitAtEnd || r.o.group != "" {
		return
	}
	p := slices.MinFunc(past, partition.compare)
	s, others := r.spans[p], ""
	if len(past) > 1 {
		others = " and of " + words.Of(len(past)-1, "other partition")
	}
	r.a.Note("note: offset %d is past the end of %s/%d (log end %d)%s; for the last 10 records, use --from -10", s.start, p.topic, p.id, s.limit(), others)
}

func asksForSchema(f payload.Format) bool { return f != "" && f.UsesSchema() }

// endExport tells what an export lacks.
func (r *reader) endExport(ctx context.Context) error {
	if ctx.Err() != nil {
		return app.Failed("the export was interrupted after %s, and is incomplete", words.Of(r.printed, "record"))
	}
	if r.masked > 0 && len(r.o.masks) == 0 { // mask.rules can change under a backup job
		return app.Failed("mask.rules hide parts of %s, so this export cannot be imported", words.Of(r.masked, "record")).
			Fix("add --unmasked for a backup, or use --exit-at-end --json for masked records")
	}
	if r.masked > 0 {
		r.a.Note("note: masks apply to %s, so this export cannot be imported", words.Of(r.masked, "record"))
	}
	if r.a.Watched {
		r.a.Note("exported %s", words.Of(r.printed, "record"))
	}
	return nil
}

// reader prints records until it has enough, reaches the end or is interrupted.
type reader struct {
	a    *app.App
	o    options
	out  *printer
	lens messages.Lens
	// ownDecoder is nil unless records are decoded with the cluster's own registry. It is called for the first record
	// that names a schema, so other topics cause no requests.
	ownDecoder func() *payload.Decoder
	spans      map[partition]span // never changed
	patience   time.Duration      // for an open transaction, once nothing else is left to read
	// assigned is nil while the group rebalances. The client's goroutines replace it.
	assigned atomic.Pointer[assignment]
	finished assignment          // what --exit-at-end has read to its end
	next     map[partition]int64 // the offset after the last record that arrived
	progress *app.Progress
	printed  int64
	masked   int64    // of those
	doubted  int64    // records that are left out, although a condition could not be compared
	warned   bool     // about a record that could not be decoded
	fenced   bool     // since the last commit
	noted    []string // the notes that are printed only once

	message      messages.Message // of the present record
	scan         *messages.Scan
	transactions transactions
}

func (r *reader) read(ctx context.Context) error {
	if r.o.share != "" {
		return r.work(ctx)
	}
	assign := r.alone
	if r.o.group != "" {
		assign = r.member
	}
	opts := append(assign(),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.KeepControlRecords(), // they move the position past the end of a transaction
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.FetchMaxBytes(r.o.fetchBytes()),
		kgo.FetchIsolationLevel(r.o.isolationLevel()),
	)
	tuning, err := r.a.Tuning(clientfile.Consumer)
	if err != nil {
		return err
	}
	cl, err := r.a.Client(ctx, append(opts, tuning...)...)
	if err != nil {
		return err
	}
	defer cl.CloseAllowingRebalance()
	if err := r.loop(ctx, cl); err != nil || r.o.like != consoleConsumer {
		return err
	}
	return r.commitIdle(ctx, cl)
}

// fetchBytes is small for a look at a few records, which would otherwise wait for megabytes that it never prints.
func (o options) fetchBytes() int32 {
	if o.count > 0 && o.count <= 100 && !o.searches() {
		return 256 << 10
	}
	return 8 << 20
}

func (r *reader) loop(ctx context.Context, cl *kgo.Client) error {
	total, _ := r.left(r.assigned.Load())
	r.progress = r.a.Progress("offsets searched", total)
	defer r.progress.End()
	lastLeft := total
	for active := time.Now(); ctx.Err() == nil && !r.enough(); {
		if assigned := r.assigned.Load(); assigned == nil {
			active = time.Now()
		} else if r.o.exitAtEnd {
			left, p := r.left(assigned)
			if left != lastLeft { // newer records in other partitions are no progress
				lastLeft, active = left, time.Now()
			}
			onlyBlocked := p == partition{}
			switch idle := time.Since(active); {
			case left == 0, onlyBlocked && idle >= r.patience:
				r.finished = *assigned
				return nil
			case onlyBlocked:
				if idle > quietWait && r.isNew("waiting") {
					r.progress.End()
					noteWaiting(r.a)
				}
			case idle > max(idleLimit, r.a.Timeout):
				return r.stuck(ctx, cl, p, max((*assigned)[p], r.next[p]))
			case idle > quietWait:
				r.passEmptyTails(ctx, cl, *assigned)
			case r.o.searches():
				r.progress.Done(total - left)
			}
		} else if r.foundNothing() && r.scan.Scanned > 0 {
			if left, _ := r.left(assigned); left == 0 {
				r.noteNoMatch("; waiting for new records")
			}
		}
		fetches, err := r.poll(ctx, cl)
		if err != nil {
			return err
		}
		if err := r.take(ctx, cl, fetches); err != nil {
			return err
		}
		cl.AllowRebalance()
	}
	return nil
}

// passEmptyTails finishes the partitions that have offsets left but no records, as after compaction. The client
// passes such offsets without a word, so their leaders are asked directly. What is still open after an error is tried again.
func (r *reader) passEmptyTails(ctx context.Context, cl *kgo.Client, assigned assignment) {
	ctx, cancel := context.WithTimeout(ctx, idleLimit/2)
	defer cancel()
	tails := logread.Spans{}
	for p, start := range assigned {
		tails.Put(p.topic, p.id, logread.Span{First: max(start, r.next[p]), End: r.spans[p].end})
	}
	log := logread.New(cl, tails, r.o.isolationLevel())
	hasRecords := map[partition]bool{}
	for len(log.Left) > 0 {
		records, err := log.Next(ctx)
		if err != nil {
			return
		}
		for _, rec := range records {
			hasRecords[partition{rec.Topic, rec.Partition}] = true
			log.Left.Drop(rec.Topic, rec.Partition)
		}
	}
	for p := range assigned {
		if _, expired := log.Removed[p.topic][p.id]; !expired && !hasRecords[p] {
			r.next[p] = max(r.next[p], r.spans[p].end)
		}
	}
}

func (r *reader) enough() bool { return r.o.count > 0 && r.printed >= r.o.count }

// left counts the offsets up to the ends, and returns a partition that has some that were never blocked, if any does.
func (r *reader) left(assigned *assignment) (n int64, unfinished partition) {
	if assigned == nil {
		return 0, unfinished
	}
	for p, start := range *assigned {
		s, at := r.spans[p], max(start, r.next[p])
		n += max(0, s.limit()-at)
		if at < s.end {
			unfinished = p
		}
	}
	return n, unfinished
}

func (r *reader) poll(ctx context.Context, cl *kgo.Client) (kgo.Fetches, error) {
	if r.o.exitAtEnd {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, pollLimit)
		defer cancel()
	}
	fetches := cl.PollFetches(ctx)
	for _, e := range fetches.Errors() {
		if r.o.group != "" && isFenced(e.Err) {
			if err := r.rejoin(ctx, e.Err); err != nil {
				return nil, err
			}
		} else if !errors.Is(e.Err, ctx.Err()) {
			return nil, r.explain(e)
		}
	}
	return fetches, nil
}

func (r *reader) explain(e kgo.FetchError) error {
	p := partition{e.Topic, e.Partition}
	switch {
	case errors.Is(e.Err, kerr.InconsistentGroupProtocol):
		return app.Failed("the members of group %s use neither the range nor the roundrobin assignor", r.o.group).Fix("use another group, or read without --group")
	case e.Topic == "" && r.o.group != "":
		return app.Explain(e.Err, "", "read as a member of group %s", r.o.group)
	case r.o.share != "":
		return app.Explain(e.Err, "", "read as a member of share group %s", r.o.share)
	case !errors.Is(e.Err, kerr.OffsetOutOfRange):
		return app.Explain(e.Err, "", "read %s", e.Topic)
	case r.o.group != "":
		return app.Explain(e.Err, "", "read %s-%d for group %s", p.topic, p.id, r.o.group).
			Fix("see what is missing with \"tidemark lag %[1]s\", and skip it with \"tidemark group reset %[1]s\"", r.o.group)
	}
	return app.Explain(e.Err, "", "read %s-%d from offset %d", p.topic, p.id, max(r.spans[p].start, r.next[p]))
}

// take prints the records that are wanted, and then commits them.
func (r *reader) take(ctx context.Context, cl *kgo.Client, fetches kgo.Fetches) (err error) {
	var taken []*kgo.Record // the last one of each partition
	fetches.EachPartition(func(fetched kgo.FetchTopicPartition) {
		if err != nil {
			return
		}
		var last *kgo.Record
		if last, err = r.takeOf(ctx, partition{fetched.Topic, fetched.Partition}, fetched.Records); last != nil {
			taken = append(taken, last)
		}
	})
	if err != nil {
		return err
	}
	if err := r.out.flush(); err != nil {
		return err
	}
	r.noteTransactions(r.transactions.news())
	return r.commit(ctx, cl, taken)
}

// takeOf shows the records of one partition, and returns the last that it has shown, or nil.
func (r *reader) takeOf(ctx context.Context, p partition, records []*kgo.Record) (last *kgo.Record, err error) {
	limit, seen := r.spans[p].limit(), 0
	for ; seen < len(records) && err == nil && !r.enough() && ctx.Err() == nil; seen++ {
		if rec := records[seen]; !r.o.exitAtEnd || rec.Offset < limit {
			last, err = rec, r.show(ctx, rec)
		}
	}
	if seen > 0 {
		r.next[p] = records[seen-1].Offset + 1
	}
	return last, err
}

// needsSchema reports whether a record is to be decoded with a schema.
func (r *reader) needsSchema(rec *kgo.Record) bool {
	return r.lens.KeyAs.UsesSchema() && payload.KeyOf(rec).NamesSchema() || r.lens.ValueAs.UsesSchema() && payload.ValueOf(rec).NamesSchema()
}

// show decodes a record, and prints it unless the search leaves it out.
func (r *reader) show(ctx context.Context, rec *kgo.Record) error {
	if rec.Attrs.IsControl() {
		r.transactions.ended(rec)
		return nil
	}
	if r.ownDecoder != nil && r.needsSchema(rec) {
		r.lens.Decoder = r.ownDecoder()
	}
	m := &r.message
	r.lens.Fill(ctx, m, rec)
	if m.Unread && r.o.export && r.o.searches() {
		return app.Failed("the export may be missing records: %s-%d, offset %d: %w", rec.Topic, rec.Partition, rec.Offset, m.Undecoded)
	}
	if err := m.Undecoded; err != nil && !r.warned && (!r.o.export || r.o.searches()) {
		r.warned = true
		r.progress.End()
		r.a.Note("note: %s-%d, offset %d: %v; records that cannot be decoded are printed as stored", rec.Topic, rec.Partition, rec.Offset, err)
	}
	passes, doubts := r.scan.Match(m)
	for _, doubt := range doubts {
		if r.isNew(doubt) {
			r.progress.End()
			r.a.Note("note: first at %s-%d, offset %d: %s", rec.Topic, rec.Partition, rec.Offset, doubt)
		}
	}
	if !passes {
		if len(doubts) > 0 {
			r.doubted++
		}
		return nil
	}
	r.progress.End()
	r.noteStoredForms(m)
	r.transactions.printed(rec)
	if r.printed++; m.Masked() {
		// A program that reads the output may not know about the rules of the file.
		if r.masked++; r.masked == 1 && len(r.o.masks) == 0 && !r.a.Terminal && !r.o.export {
			r.a.Note("note: mask.rules hide parts of these records; --unmasked prints them in full")
		}
	}
	return r.out.print(m)
}

const noMatchNote = "no match"

// foundNothing reports whether a search is still without a match, and has not said so.
func (r *reader) foundNothing() bool {
	return r.o.searches() && r.scan.Passed == 0 && !slices.Contains(r.noted, noMatchNote)
}

// noteNoMatch says once how much a search has scanned in vain, and why that may be.
func (r *reader) noteNoMatch(next string) {
	if !r.foundNothing() {
		return
	}
	r.noted = append(r.noted, noMatchNote)
	r.progress.End()
	r.a.Note("no match in %s%s", words.Of(r.scan.Scanned, "scanned record"), next)
	for _, hint := range r.scan.Hints(func(c messages.Criterion) string { return "--" + c.Flag }) {
		r.a.Note("hint: %s", hint)
	}
	if r.scan.Encoded > 0 {
		r.a.Note("hint: add --value-as schema to decode %s that may have a schema; only the stored bytes were searched", words.Of(r.scan.Encoded, "value"))
	}
}

// noteTransactions is silent where the user has no choice of isolation level, and where another tool is imitated.
func (r *reader) noteTransactions(notes ...string) {
	if r.o.export || r.o.share != "" || r.o.like != "" {
		return
	}
	for _, note := range notes {
		if note != "" {
			r.progress.End()
			r.a.Note("note: %s", note)
		}
	}
}

// isNew is true once for each note. There are only a few for each condition.
func (r *reader) isNew(note string) bool {
	if slices.Contains(r.noted, note) {
		return false
	}
	r.noted = append(r.noted, note)
	return true
}

// noteStoredForms tells a person who reads the output for programs how to get readable decimals and times.
func (r *reader) noteStoredForms(m *messages.Message) {
	const note = "note: decimals and times are printed as stored; %s schema makes them readable"
	inKey, inValue := m.HasStoredForms()
	if inKey && r.lens.KeyAs == "" && r.out.printsKeys() && r.isNew("--key-as") {
		r.a.Note(note, "--key-as")
	}
	if inValue && r.lens.ValueAs == "" && !r.o.export && r.isNew("--value-as") {
		r.a.Note(note, "--value-as")
	}
}

func (r *reader) stuck(ctx context.Context, cl *kgo.Client, p partition, next int64) error {
	ctx, cancel := r.a.Request(ctx)
	defer cancel()
	localStart, err := logread.LocalStart(ctx, cl, p.topic, p.id)
	if logbounds.LeaderMissing(err) {
		return app.Inconclusive("%s-%d was not read to its end, because its leader is unreachable: %v", p.topic, p.id, err).
			Fix("see \"tidemark topic describe %s\", or raise --timeout", p.topic)
	}
	if err == nil && next < localStart {
		return app.Inconclusive("%s-%d was not read to its end: %v", p.topic, p.id, logread.NotLoaded(next)).
			Fix("see \"tidemark topic describe %s\", or raise --timeout", p.topic)
	}
	return app.Inconclusive("%s-%d has no more readable records before its end offset %d", p.topic, p.id, r.spans[p].end).
		Fix("run \"tidemark offsets %s --read-committed\"; the tail may be in an open transaction", p.topic)
}
