package world

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// auditor compares the start offset of the share group of jobs.go with what its workers have done.
type auditor struct {
	*caller
	jobs *jobs
	// hasLetter has the offsets that the dead letters below lettersRead name.
	hasLetter   map[int64]bool
	lettersRead int64
	// checked is the highest start offset whose records are accounted for.
	checked int64
}

func (js *jobs) audit() {
	a := &auditor{caller: js.newCaller("auditor", jobLogs), jobs: js, hasLetter: map[int64]bool{}}
	js.checkInTheEnd(promise.QueueGetsAll, func(context.Context) error {
		if a.checked < js.end && !a.isExcused() {
			return fmt.Errorf("group %s has finished the offsets below %d of %d", jobsGroup, a.checked, js.end)
		}
		return nil
	})
	for ; !js.isJudged; time.Sleep(js.UpTo(2 * time.Second)) {
		if start, err := a.startOffsetOf(jobsGroup); err == nil && start > a.checked && a.readLetters() {
			a.account(start)
		}
	}
}

// readLetters reports whether it has read all that were written before its call.
func (a *auditor) readLetters() bool {
	end, err := a.listOffset(lettersTopic, latestOffset)
	if err != nil || !a.isBinding {
		return false
	}
	for a.lettersRead < end {
		letters, next, err := a.fetch(a.onlyPartitionOf(lettersTopic).topic, a.lettersRead)
		if err != nil || next <= a.lettersRead {
			return false
		}
		a.lettersRead = next
		for _, letter := range letters {
			a.count("dead letters")
			for _, header := range letter.Headers {
				if offset, err := strconv.ParseInt(string(header.Value), 10, 64); err == nil && header.Key == "__dlq.errors.offset" {
					a.hasLetter[offset] = true
				}
			}
		}
	}
	return true
}

// account goes by queues.md: a record stays unfinished until it is accepted, or its dead letter is written.
func (a *auditor) account(start int64) {
	for ; a.checked < start; a.checked++ {
		if j := a.jobs.at[a.checked]; !a.hasLetter[a.checked] && (j == nil || !j.mayBeAccepted) {
			a.broken(promise.GivenUpHasLetter, "the group starts at %d, but nobody has accepted offset %d, and it has no dead letter", start, a.checked)
		}
	}
}

// startOffsetOf returns the first unfinished offset of a share group in jobsTopic, or -1.
func (c *caller) startOffsetOf(group string) (int64, error) {
	request := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: group, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: jobsTopic, Partitions: []int32{0}}},
	}}}
	answer, err := ask[*kmsg.DescribeShareGroupOffsetsResponse](c, offsetsLog, request, "of group "+group)
	if err != nil {
		return -1, err
	}
	return answer.Groups[0].Topics[0].Partitions[0].StartOffset, nil
}

// reset moves and deletes the start offset of share groups without members. It takes a new group after each failure,
// because that request may take effect at any later time.
func (js *jobs) reset() {
	c := js.newCaller("resetter", jobLogs)
	for i := 0; !js.isOver; i++ {
		group := fmt.Sprint("reset-", i)
		for start := int64(-1); !js.isOver; {
			js.pause(3 * time.Second)
			if start < 0 && js.Chance(30) {
				js.handOverAndBackAtReset()
			}
			var err error
			if start, err = c.resetStart(group, start); err != nil {
				break
			}
			js.pause(2 * time.Second)
			c.requireStart(group, start)
		}
	}
}

func (c *caller) resetStart(group string, start int64) (int64, error) {
	if start >= 0 && c.Chance(30) {
		request := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: jobsTopic}}}
		return -1, c.confirm(offsetsLog, request, "of group "+group)
	}
	start = pick(c.world, slices.DeleteFunc([]int64{0, 1, 2, 3}, func(other int64) bool { return other == start })...)
	request := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: jobsTopic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: start}},
	}}}
	return start, c.confirm(offsetsLog, request, fmt.Sprintf("of group %s to %d", group, start))
}

// requireStart believes an answer only if every node knows the share coordinator, which the group's coordinator asks.
func (c *caller) requireStart(group string, want int64) {
	epoch := leaderEpochOf(c.metadata, shareStateLog)
	knowsCoordinator := func(im *image.Image) bool { return leaderEpochOf(im, shareStateLog) == epoch }
	if !c.holdsEverywhere(knowsCoordinator) {
		return
	}
	if start, err := c.startOffsetOf(group); err == nil && c.isBinding && start != want && c.holdsEverywhere(knowsCoordinator) {
		c.broken(promise.ResetStays, "group %s was reset to %d, and starts at %d", group, want, start)
	}
}
