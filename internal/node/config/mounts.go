package config

import (
	"regexp"
	"slices"
	"strings"
)

// mount is a line of /proc/self/mountinfo; see proc_pid_mountinfo(5).
type mount struct {
	root      string // the directory of the file system that is mounted
	point     string // where this process sees it
	readOnly  bool
	fsType    string
	fsOptions string
}

// mountTable has the mounts of this process. A later one hides an earlier one at the same point.
type mountTable []mount

// mountEscapes undoes the kernel's escapes in a path.
var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// mounts returns nothing where the system does not tell.
func (l *loader) mounts() (table mountTable) {
	text, _ := l.read("/proc/self/mountinfo")
	for line := range strings.Lines(string(text)) {
		ofMount, ofFileSystem, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " - ")
		m, fs := strings.Split(ofMount, " "), strings.Split(ofFileSystem, " ")
		if len(m) < 6 || len(fs) < 3 {
			continue
		}
		table = append(table, mount{
			root:      mountEscapes.Replace(m[3]),
			point:     mountEscapes.Replace(m[4]),
			readOnly:  slices.Contains(strings.Split(m[5], ","), "ro"),
			fsType:    fs[0],
			fsOptions: fs[2],
		})
	}
	return table
}

// holding returns the mount on which an absolute path lies. It is the zero value if the table has none.
func (t mountTable) holding(path string) (found mount) {
	for _, m := range t {
		if within(path, m.point) && len(m.point) >= len(found.point) {
			found = m
		}
	}
	return found
}

// anonymousVolume matches the directories that Docker, Podman, containerd and CRI-O make for an image's VOLUME.
var anonymousVolume = regexp.MustCompile(`(/[0-9a-f]{64}/_data|/volumes/[0-9a-f]{64})$`)

// ephemeral says in words what a container's mount is, if the next container will not have its files. Otherwise it
// returns "".
func (m mount) ephemeral() string {
	switch {
	case m.point == "/":
		return "the container's own layer"
	case m.isInMemory() && m.root == "/": // a directory of the host's tmpfs stays
		return "the container's memory"
	case strings.Contains(m.root, "/kubernetes.io~empty-dir/"):
		return "an emptyDir of the pod"
	case anonymousVolume.MatchString(m.root):
		return "an anonymous volume"
	}
	return ""
}

func (m mount) isInMemory() bool { return m.fsType == "tmpfs" || m.fsType == "ramfs" }

// isUsersOwn reports whether the user has asked for a container's mount, and data may be written to it. A mount at /tmp
// is not meant for data, although two of containerDirs lie there.
func (m mount) isUsersOwn() bool {
	ofImage := m.point == containerDirs[0] && anonymousVolume.MatchString(m.root)
	return m.point != "" && m.point != "/" && m.point != "/tmp" && !m.readOnly && !ofImage
}

// isLastingVolume reports whether the user has mounted it for data, and the next container can have it too.
func (m mount) isLastingVolume() bool { return m.isUsersOwn() && m.ephemeral() == "" }
