package slips

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// chore is what a person does to many files of node 1 with one command, while the node is stopped.
type chore struct {
	name string
	do   func(files tree, tpl *template)
	// needsPeers is set if the chore mixes two ages of one log. The oracle cannot say what an only copy must serve then.
	needsPeers bool
}

var chores = []chore{
	{name: "find-deleted", do: findDelete(named("*.deleted"))},
	{name: "find-indexes", do: findDelete(named("*index"))},
	{name: "find-snapshots", do: findDelete(named("*.snapshot"))},
	{name: "find-checkpoints", do: findDelete(named("*-checkpoint"))},
	{name: "find-empty", do: findDelete(isEmpty)},
	{name: "find-old-segments", do: findDelete(isOldest)},
	{name: "find-deleted-and-old-segments", do: findDelete(named("*.deleted"), isOldest)},
	{name: "find-ranges-and-old-segments", do: findDelete(named("*"+rangesSuffix), isOldest)},
	{name: "all-but-segments-in-partitions", do: findDelete(isBesideSegments)},
	{name: "all-but-segments", do: findDelete(isNoSegment)},
	{name: "all-but-newer-segments", do: findDelete(isBesideSegments, named("*-checkpoint"), isOldest)},
	{name: "rsync-twice-days-apart", do: rsyncTwice(0, 100)},
	{name: "rsync-twice-hours-apart", do: rsyncTwice(1, 100)},
	{name: "rsync-twice-minutes-apart", do: rsyncTwice(2, 100)},
	{name: "rsync-twice-cut-short", do: rsyncTwice(1, 50), needsPeers: true},
}

// nodeOneHome has both disks of node 1.
const nodeOneHome = "1"

func choreCells(tpl *template) (cells []cell) {
	for _, ch := range chores {
		c := cellOfNodeOne(tpl, fileSlip{name: "chore", apply: ch.apply}, ch.name)
		if _, changed := c.applySlip(); len(changed) > 0 && (tpl.size > 1 || !ch.needsPeers) {
			cells = append(cells, c)
		}
	}
	return cells
}

// apply is fileSlip.apply. Of a directory that has come or gone, it returns only the directory.
func (ch chore) apply(files tree, home string, tpl *template) (changed []string) {
	before := files.subtree(home)
	ch.do(files, tpl)
	after := files.subtree(home)
	all := maps.Clone(before)
	maps.Copy(all, after)
	for _, name := range all.paths() {
		was, existed := before[name]
		is, exists := after[name]
		inChanged := slices.ContainsFunc(changed, func(dir string) bool { return isWithin(name, dir) })
		if !inChanged && (existed != exists || !slices.Equal(was.data, is.data)) {
			changed = append(changed, name)
		}
	}
	return changed
}

// fileTest is a test of find(1), for a file that is no directory.
type fileTest func(files tree, name string) bool

// findDelete is "find DISKS -type f ( A -o B ) -delete".
func findDelete(tests ...fileTest) func(tree, *template) {
	return func(files tree, _ *template) {
		before := files.subtree(nodeOneHome)
		for name, e := range before {
			if !e.isDir && slices.ContainsFunc(tests, func(test fileTest) bool { return test(before, name) }) {
				delete(files, name)
			}
		}
	}
}

func named(pattern string) fileTest {
	return func(_ tree, name string) bool {
		matches, _ := path.Match(pattern, path.Base(name)) // the patterns are constants
		return matches
	}
}

func isEmpty(files tree, name string) bool { return len(files[name].data) == 0 }

func isNoSegment(_ tree, name string) bool { return !strings.HasSuffix(name, ".log") }

func inTopicPartition(name string) bool {
	return partitionOf(name) != "" && partitionOf(name) != metadataDir
}

func isBesideSegments(files tree, name string) bool {
	return inTopicPartition(name) && isNoSegment(files, name)
}

// isOldest stands for "-mtime". It takes all files of the two oldest segments of each topic, but never of the newest.
func isOldest(files tree, name string) bool {
	if !inTopicPartition(name) {
		return false
	}
	segments := slices.DeleteFunc(files.subtree(path.Dir(name)).paths(), func(other string) bool { return isNoSegment(files, other) })
	own := strings.TrimSuffix(name, path.Ext(name)) + ".log"
	return slices.Contains(segments[:max(0, min(2, len(segments)-1))], own)
}

// rsyncTwice is "rsync -a" to new disks, once at an earlier stop and once now, without --delete. So the files that the
// node has removed in between are there too. The second pass ends after so many percent of the files.
func rsyncTwice(firstPass, percent int) func(tree, *template) {
	return func(files tree, tpl *template) {
		now := files.subtree(nodeOneHome)
		files.remove(nodeOneHome)
		maps.Copy(files, tpl.older[firstPass].subtree(nodeOneHome))
		names := now.paths()
		for _, name := range names[:len(names)*percent/100] {
			files[name] = now[name]
		}
	}
}
