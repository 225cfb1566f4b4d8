package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/ops/groups"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// maxMoves bounds the rows of a preview. The rest is counted.
const maxMoves = 200

// resetOffsets moves the commits of a group that has no members.
func (v *viewer) resetOffsets(r *http.Request, apply bool) (preview, error) {
	group, topic, to, value := r.PostFormValue("group"), r.PostFormValue("topic"), r.PostFormValue("to"), r.PostFormValue("value")
	target := to
	if to == "offset" || to == "time" || to == "shift" {
		target = value
	}
	where, err := groups.ParseTarget(target, time.Now())
	if err != nil {
		return preview{}, wrong("This is not a place to move to: "+err.Error()+".", "Write an offset such as 1200, +100 or -100, a time such as 2026-12-01T12:00:00Z, or an age such as 90m.")
	}
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	p := preview{
		Title: "Move the offsets of " + group, Back: link("/group", "name", group), Action: "/change/offsets", Button: "Move them",
		Fields: [][2]string{{"group", group}, {"topic", topic}, {"to", to}, {"value", value}},
	}
	return v.moveCommits(ctx, r, p, group, apply, func(view groups.View) ([]groups.Move, []string, error) {
		moves, err := groups.Plan(ctx, v.reader, view, strings.Fields(topic), where)
		return moves, []string{"Understood as: " + where.String() + "."}, err
	})
}

// moveCommits adds the moves and notes of a plan to a preview. With apply it makes those that were shown.
func (v *viewer) moveCommits(ctx context.Context, r *http.Request, p preview, group string, apply bool, plan func(groups.View) ([]groups.Move, []string, error)) (preview, error) {
	view, err := groups.Load(ctx, v.reader, group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return preview{}, err
	}
	view.Group = group
	moves, notes, err := plan(view)
	if err != nil {
		return preview{}, err
	}
	p.Danger, p.Notes, p.Head = true, notes, []string{"Partition", "Now", "Then", "What the group will do"}
	if view.Active() {
		p.Blocked = "The group has " + words.Of(len(view.Members), "member") + ". Stop its consumers first: they would overwrite the change with their next commit, so the cluster refuses it."
	}
	if view.Type == groups.Share {
		p.Notes = append(p.Notes, "This is a share group: all records from the new start on are delivered, also those that are finished. The list of those that were given up is dropped.")
	}
	p.moves(moves)
	if apply && p.Blocked != "" {
		return preview{}, &problem{http.StatusConflict, "Nothing was changed. " + p.Blocked, "Then repeat it."}
	}
	if !apply {
		p.Fields = append(p.Fields, [2]string{"shown", groups.Shown(moves)})
		return p, nil
	}
	if shown := r.PostFormValue("shown"); shown != "" {
		if moves, err = groups.AsShown(moves, shown); err != nil {
			return preview{}, errMovedOn
		}
	}
	return p, groups.Reset(ctx, v.reader, view, moves)
}

// moves adds a row for every partition, with a bar for before and after.
func (p *preview) moves(moves []groups.Move) {
	again, skipped := int64(0), int64(0)
	for i, m := range moves {
		before := m.LogStart
		now := "none"
		if m.Before != nil {
			before, now = *m.Before, fmt.Sprint(*m.Before)
		}
		again, skipped = again+max(0, before-m.After)+m.FinishedAhead, skipped+max(0, m.After-before)
		if i >= maxMoves {
			continue
		}
		p.Rows = append(p.Rows, []string{fmt.Sprintf("%s/%d", m.Topic, m.Partition), now, fmt.Sprint(m.After), m.Effect()})
		p.Bars = append(p.Bars, [2][]segment{split(m, before), split(m, m.After)})
	}
	if len(moves) > maxMoves {
		p.Notes = append(p.Notes, fmt.Sprintf("and %s more", words.Of(len(moves)-maxMoves, "partition")))
	}
	if again > 0 {
		p.Notes = append(p.Notes, "At most "+words.Of(again, "record")+" will be read again. If that is not harmless, the consumers must recognize them.")
	}
	if skipped > 0 {
		p.Notes = append(p.Notes, "At most "+words.Of(skipped, "record")+" will never be read by this group.")
	}
}

// split divides the log of a partition at an offset.
func split(m groups.Move, offset int64) []segment {
	length := float64(m.LogEnd - m.LogStart)
	if length <= 0 {
		return nil
	}
	x := 100 * float64(min(max(offset, m.LogStart), m.LogEnd)-m.LogStart) / length
	return []segment{{"committed", 0, x}, {"waiting", x, 100 - x}}
}
