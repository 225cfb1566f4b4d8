package slips

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// pairSlip is the name of the cells in which node 1 and other replicas have slipped, each at other offsets.
const pairSlip = "pair"

// pairTopics have several sealed segments, of which no bucket has a copy.
var pairTopics = []string{plain, compacted, transactional, mirrored, queue, longKept}

// segmentHarms happen to one sealed segment.
var segmentHarms = []fileSlip{
	{name: "removed", apply: removeSegment},
	{name: "bit-flipped", apply: flipLastBit},
}

func removeSegment(files tree, segment string, _ *template) (changed []string) {
	for _, name := range files.subtree(path.Dir(segment)).paths() {
		if strings.HasPrefix(name, strings.TrimSuffix(segment, "log")) {
			changed = append(changed, remove(files, name, nil)...)
		}
	}
	return changed
}

// flipLastBit does damage that only the CRC shows.
func flipLastBit(files tree, segment string, _ *template) []string {
	data := slices.Clone(files[segment].data)
	data[len(data)-1] ^= 1
	files[segment] = entry{data: data}
	return []string{segment}
}

// pair harms the oldest segment of each topic on some nodes, and a later one on others. If those are all three nodes, no
// replica is whole, and one has the last copy of some records.
type pair struct {
	oldest, later fileSlip
	// oldestOn and laterOn have the ids of the nodes as digits.
	oldestOn, laterOn string
}

func pairCells(tpl *template) (cells []cell) {
	for _, on := range [][2]string{{"1", "2"}, {"1", "23"}, {"23", "1"}} {
		for _, oldest := range segmentHarms {
			for _, later := range segmentHarms {
				p := pair{oldest: oldest, later: later, oldestOn: on[0], laterOn: on[1]}
				kind := fmt.Sprintf("oldest-%s-on-%s:later-%s-on-%s", oldest.name, p.oldestOn, later.name, p.laterOn)
				cells = append(cells, cellOfNodeOne(tpl, fileSlip{name: pairSlip, apply: p.apply}, kind))
			}
		}
	}
	return cells
}

// apply is fileSlip.apply. Each replica may have begun its segments at other offsets.
func (p pair) apply(files tree, _ string, tpl *template) (changed []string) {
	for _, topic := range pairTopics {
		var harmedBelow int64
		for _, id := range p.oldestOn {
			if name, end, found := tpl.files.sealedSegment(string(id), topic, 0); found {
				changed = append(changed, p.oldest.apply(files, name, tpl)...)
				harmedBelow = max(harmedBelow, end)
			}
		}
		for _, id := range p.laterOn {
			if name, _, found := tpl.files.sealedSegment(string(id), topic, harmedBelow); found {
				changed = append(changed, p.later.apply(files, name, tpl)...)
			}
		}
	}
	return changed
}

// sealedSegment returns the first one of a replica that has batches and begins at or above from.
func (t tree) sealedSegment(home, topic string, from int64) (name string, end int64, found bool) {
	segments := map[int64]string{}
	for name := range t.subtree(home) {
		var base int64
		if _, err := fmt.Sscanf(path.Base(name), "%d", &base); err == nil && partitionOf(name) == topic+"-0" && !isNoSegment(t, name) {
			segments[base] = name
		}
	}
	bases := slices.Sorted(maps.Keys(segments))
	for i := range len(bases) - 1 {
		if name := segments[bases[i]]; bases[i] >= from && len(t[name].data) > 0 {
			return name, bases[i+1], true
		}
	}
	return "", 0, false
}

// awaitAllMended reads every replica while all nodes run. Each then finds its damage, and can copy what it lacks.
func (r *run) awaitAllMended() error {
	r.step = "while the replicas mend each other"
	return await(func() (last error) {
		for _, topic := range pairTopics {
			for _, n := range r.site.nodes {
				err := r.checkRecords(n, topic, r.ledger.topics[topic].start)
				if isViolation(err) {
					return fmt.Errorf("%s: %w", topic, err)
				}
				if err != nil {
					last = fmt.Errorf("%s: %w", topic, err)
				}
			}
		}
		return last
	})
}
