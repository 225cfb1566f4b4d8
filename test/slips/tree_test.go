package slips

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The places in a tree. Node 1 is the one that slips. Its disk a has the metadata log.
const (
	diskA       = "1/a"
	diskB       = "1/b"
	bucketDir   = "bucket"
	metadataDir = "__cluster_metadata-0"
)

// tree holds the files of a stopped cluster and of its bucket, by their paths below the cluster's directory. Trees
// share the contents of files, so nobody changes those in place.
type tree map[string]entry

type entry struct {
	isDir bool
	data  []byte
}

// readTree reads some directories below root. It passes over files that a running node removes meanwhile.
func readTree(root string, dirs ...string) (tree, error) {
	files := tree{}
	add := func(name string, d fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !d.IsDir() {
			data, err = os.ReadFile(filepath.Join(root, name))
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil {
			files[name] = entry{isDir: d.IsDir(), data: data}
		}
		return err
	}
	for _, dir := range dirs {
		if err := fs.WalkDir(os.DirFS(root), dir, add); err != nil {
			return nil, err
		}
	}
	return files, nil
}

func (t tree) paths() []string { return slices.Sorted(maps.Keys(t)) }

func (t tree) write(root string) error {
	for _, name := range t.paths() {
		var err error
		if t[name].isDir {
			err = os.MkdirAll(filepath.Join(root, name), 0o755)
		} else {
			err = os.WriteFile(filepath.Join(root, name), t[name].data, 0o644)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func isWithin(name, dir string) bool {
	rest, found := strings.CutPrefix(name, dir)
	return found && (rest == "" || rest[0] == '/')
}

// subtree returns a file, or a directory with all that it holds.
func (t tree) subtree(top string) tree {
	part := tree{}
	for name, e := range t {
		if isWithin(name, top) {
			part[name] = e
		}
	}
	return part
}

func (t tree) remove(top string) {
	maps.DeleteFunc(t, func(name string, _ entry) bool { return isWithin(name, top) })
}

// graft copies part, whose top is from, to the path to, and makes the directory above that.
func (t tree) graft(part tree, from, to string) {
	t[path.Dir(to)] = entry{isDir: true}
	for name, e := range part {
		t[to+strings.TrimPrefix(name, from)] = e
	}
}

func (t tree) equal(other tree) bool {
	return maps.EqualFunc(t, other, func(a, b entry) bool { return a.isDir == b.isDir && bytes.Equal(a.data, b.data) })
}

var (
	partitionName = regexp.MustCompile(`^[\w.-]+-\d+$`)
	serialNumber  = regexp.MustCompile(`\d{10}[0-9a-f-]*`)
	randomID      = regexp.MustCompile(`^([\w-]{22}|[0-9a-f]{32})$`)
	idAndNumber   = regexp.MustCompile(`^[\w-]{22}-\d+\.tiered$`)
	plainNumber   = regexp.MustCompile(`^\d+$`)
)

// partitionOf returns the name of the partition directory that a path of a node is in, or "".
func partitionOf(name string) string {
	parts := strings.Split(name, "/")
	if parts[0] == bucketDir || len(parts) < 3 || !partitionName.MatchString(parts[2]) {
		return ""
	}
	return parts[2]
}

// patternOf returns a path without what differs between files of one kind: topics, ids and offsets.
func patternOf(name string) string {
	parts := strings.Split(name, "/")
	switch partition := partitionOf(name); {
	case parts[0] == bucketDir:
	case partition == metadataDir:
		parts = append([]string{"metadata"}, parts[3:]...)
	case partition != "":
		parts = append([]string{"partition"}, parts[3:]...)
	default:
		parts = append([]string{"disk-" + parts[1]}, parts[2:]...)
	}
	for i, part := range parts {
		switch {
		case isWithin(name, bucketDir) && randomID.MatchString(part):
			parts[i] = "ID"
		case strings.HasPrefix(part, "history-"): // which shelves have a file depends on timing
			parts[i] = "history"
		case idAndNumber.MatchString(part):
			parts[i] = "ID-P.tiered"
		case plainNumber.MatchString(part) && len(part) < 10:
			parts[i] = "P"
		default:
			parts[i] = serialNumber.ReplaceAllString(part, "#")
		}
	}
	return strings.Join(parts, ":")
}

// kinds returns the kinds of files of node 1 and of the bucket. For each directory that has a kind, it lists the files
// among which a slip takes one. Numbered files make three kinds: the first, the last, and those in the middle.
func (t tree) kinds() map[string][][]string {
	type seriesKey struct{ pattern, dir string }
	series := map[seriesKey][]string{}
	var keys []seriesKey
	for _, name := range t.paths() {
		if !isWithin(name, diskA) && !isWithin(name, diskB) && !isWithin(name, bucketDir) {
			continue
		}
		key := seriesKey{patternOf(name), name}
		if strings.Contains(key.pattern, "#") {
			key.dir = path.Dir(name)
			if isWithin(name, bucketDir) && !t[name].isDir && len(t[name].data) == 0 {
				key.pattern += "-empty" // a claim is named like a manifest
			}
		}
		if series[key] == nil {
			keys = append(keys, key)
		}
		series[key] = append(series[key], name)
	}
	kinds := map[string][][]string{}
	for _, key := range keys {
		add := func(position string, names []string) {
			kind := strings.ReplaceAll(key.pattern, "#", position)
			kinds[kind] = append(kinds[kind], names)
		}
		names := series[key]
		last := len(names) - 1
		add("last", names[last:])
		if last > 0 {
			add("first", names[:1])
		}
		if last > 1 {
			half := (last + 1) / 2
			add("middle", slices.Concat(names[half:last], names[1:half]))
		}
	}
	return kinds
}

// batch is a record batch in a segment or a slice.
type batch struct {
	first, last int64
	data        []byte
}

// batchesOf splits an undamaged segment or slice. Other files have no batches.
func batchesOf(name string, data []byte) (batches []batch) {
	const lengthAt, lastDeltaAt, headerBytes = 8, 23, 61
	for strings.HasSuffix(name, ".log") && len(data) >= headerBytes {
		size := lengthAt + 4 + int(binary.BigEndian.Uint32(data[lengthAt:]))
		if size < headerBytes || size > len(data) {
			break
		}
		first := int64(binary.BigEndian.Uint64(data))
		last := first + int64(binary.BigEndian.Uint32(data[lastDeltaAt:]))
		batches = append(batches, batch{first: first, last: last, data: data[:size]})
		data = data[size:]
	}
	return batches
}

// holds reports whether some segment or slice has a batch, byte for byte.
func (t tree) holds(b batch) bool {
	for name, e := range t {
		if strings.HasSuffix(name, ".log") && bytes.Contains(e.data, b.data) {
			return true
		}
	}
	return false
}
