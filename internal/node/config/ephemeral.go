package config

import (
	"path"
	"slices"
	"strings"
)

// This file keeps the data of a container on its volume, and names the data that is on none.

// packageDir is where the packages keep the data, and where the files of "cluster init" put it and the audit log.
const packageDir = "/var/lib/tidemark"

// EphemeralDir is a data directory that ends with the node's container.
type EphemeralDir struct {
	Path string
	// Place says in words where it lies, such as "the container's own layer".
	Place string
}

// followVolume lets a file that was written for a machine work in the image. What it puts below packageDir goes below
// the image's volume instead, unless packageDir has the data or a volume of its own. So a volume has the same content
// at either place.
func (l *loader) followVolume() {
	named, mounts := l.places().all(), l.mounts()
	isExplicit := func(key string) bool { return !l.unset(key) && l.values[key].from == fromOwn }
	isElsewhere := func(dir string) bool { return !within(dir, packageDir) }
	if slices.ContainsFunc(dirKeys, isExplicit) || slices.ContainsFunc(named, isElsewhere) || l.anyFormatted(named) {
		return
	}
	hasVolume := slices.ContainsFunc(named, func(dir string) bool { return l.mountOf(mounts, dir).isUsersOwn() })
	moved := onImageVolume(named...)
	switch hasMoved := l.anyFormatted(moved); {
	case hasMoved && hasVolume:
		l.warnOfUnusedVolume(packageDir, strings.Join(moved, ","))
	case !hasMoved && (hasVolume || len(mounts) == 0):
		return
	}
	for _, key := range dirKeys {
		if g, ok := l.values[key]; ok {
			g.value = strings.Join(onImageVolume(SplitList(g.value)...), ",")
			l.values[key] = g
		}
	}
	if g, ok := l.values["audit.log.file"]; ok && g.from != fromOwn {
		g.value = onImageVolume(trim(g.value))[0]
		l.values["audit.log.file"] = g
	}
}

// onImageVolume replaces packageDir in the paths that begin with it.
func onImageVolume(paths ...string) (moved []string) {
	for _, p := range paths {
		if clean := path.Clean(p); within(clean, packageDir) {
			p = containerDirs[0] + strings.TrimPrefix(clean, packageDir)
		}
		moved = append(moved, p)
	}
	return moved
}

func (l *loader) warnOfUnusedVolume(volume, data string) {
	l.warn("the volume at %s is not used, because the data of this node is in %s", volume, data)
}

// all returns each directory once.
func (p places) all() []string {
	if p.metadata == "" || (places{data: p.data}).uses(p.metadata) {
		return p.data
	}
	return append(slices.Clone(p.data), p.metadata)
}

func (l *loader) mountOf(mounts mountTable, dir string) mount {
	if l.src.RealPath != nil {
		dir = l.src.RealPath(dir)
	}
	return mounts.holding(dir)
}

// findEphemeral notes the directories that end with the container. They are allowed, because Kafka's own examples have
// them. But who has mounted a volume for data does not want one, so none is begun beside such a volume that stays empty.
func (l *loader) findEphemeral() error {
	if !l.inContainer() {
		return nil
	}
	dirs, mounts := l.places().all(), l.mounts()
	for _, dir := range dirs {
		place := l.mountOf(mounts, dir).ephemeral()
		if place == "" {
			continue
		}
		if volume, found := l.unusedVolume(mounts, dirs); found && !l.anyFormatted([]string{dir}) {
			return l.refuse(l.keyOfDir(dir), "would put data into %s, where it is lost with the container, while the volume at %s "+
				"stays empty; name %[2]s in its place, or mount the volume at %s", place, volume, dir)
		}
		l.ephemeral = append(l.ephemeral, EphemeralDir{Path: dir, Place: place})
		l.warn("%s is in %s, so a new container starts without its data; mount a volume there to keep it", dir, place)
	}
	return nil
}

// unusedVolume returns an empty one of containerDirs that lies on a lasting volume, which none of dirs uses.
func (l *loader) unusedVolume(mounts mountTable, dirs []string) (string, bool) {
	for _, volume := range containerDirs {
		m := mounts.holding(volume)
		isUsed := slices.ContainsFunc(dirs, func(dir string) bool { return l.mountOf(mounts, dir) == m })
		if m.isLastingVolume() && !isUsed && l.src.IsEmptyDir != nil && l.src.IsEmptyDir(volume) {
			return volume, true
		}
	}
	return "", false
}

// keyOfDir returns the setting that names one of the node's directories.
func (l *loader) keyOfDir(dir string) string {
	switch {
	case !slices.Contains(l.places().data, dir):
		return "metadata.log.dir"
	case l.unset("log.dirs"):
		return "log.dir"
	}
	return "log.dirs"
}
