package config

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// This file has the defaults of our own container image. They cannot be variables of the image, since
// those would win over KAFKA_* and over the file.

// containerDirs are the places where the data may be: our own volume, the directory of our packages, and those of
// Kafka's images. packaging/Dockerfile creates them.
var containerDirs = []string{"/data", packageDir, "/var/lib/kafka/data", "/bitnami/kafka/data", "/tmp/kraft-combined-logs", "/tmp/kafka-logs"}

func (l *loader) inContainer() bool { return l.env[envContainer] == "true" }

// mountedFile returns the configuration file that was mounted into the container, where apache/kafka or
// bitnami/kafka looks for one.
func (l *loader) mountedFile() (name string, raw []byte, err error) {
	if !l.inContainer() {
		return "", nil, nil
	}
	ofBitnami := path.Join(l.bitnamiMount(), "server.properties")
	for _, name := range []string{"/mnt/shared/config/server.properties", ofBitnami} {
		raw, err := l.read(name)
		if err == nil {
			l.byImage = true
			l.bitnamiFile = name == ofBitnami
			return name, raw, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return "", nil, &Error{Key: name, Reason: "cannot be read: " + err.Error()}
		}
	}
	return "", nil, nil
}

// containerListeners serves clients on every interface, and tells them to use the port that is
// published on their own machine, unless they are in the container's network. Listeners that were
// written for Kafka are advertised as in Kafka.
func (l *loader) containerListeners() error {
	if !l.inContainer() || !l.hasRole("broker") {
		return nil
	}
	l.orElse("listeners", "PLAINTEXT://:9092")
	if l.values["listeners"].from == fromOwn && slices.Contains(l.listenerNames(), "PLAINTEXT") {
		l.advertiseReached = l.unset("advertised.listeners")
		l.orElse("advertised.listeners", "PLAINTEXT://localhost:9092")
	}
	return nil
}

// defaultDir is the data directory outside a container.
const defaultDir = "data"

// chooseDirs sets log.dirs if nobody has, or if the node's data is elsewhere (former.go).
func (l *loader) chooseDirs() error {
	fallback := defaultDir
	if l.inContainer() {
		fallback = l.containerDir()
	}
	l.dirsOrElse(fallback)
	l.keepFormerPlaces()
	if l.inContainer() {
		l.followVolume()
	}
	byVariable := l.values["log.dirs"].from == fromImage || l.values["log.dir"].from == fromImage
	if now := l.places(); byVariable && !l.anyFormatted(now.data) && l.anyFormatted([]string{fallback}) {
		l.warn("%s holds the data of a node, which is not used: log.dirs is %s", fallback, strings.Join(now.data, ","))
	}
	return nil
}

func (l *loader) dirsOrElse(dir string) {
	if l.unset("log.dir") {
		l.orElse("log.dirs", dir)
	}
}

// containerDir returns the directory that has data, or else the one on which the user has mounted a
// volume. Docker always mounts one on our own, so that comes last. A volume that lasts wins over one that does not.
func (l *loader) containerDir() string {
	mounted, mounts := containerDirs[0], l.mounts()
	for _, isWanted := range []func(mount) bool{mount.isUsersOwn, mount.isLastingVolume} {
		for _, dir := range slices.Backward(slices.Concat(containerDirs[1:], containerDirs[:1])) {
			if isWanted(mounts.holding(dir)) {
				mounted = dir
			}
		}
	}
	at := slices.IndexFunc(containerDirs, func(dir string) bool { return l.anyFormatted([]string{dir}) })
	if at < 0 {
		return mounted
	}
	if mounted != containerDirs[0] && mounted != containerDirs[at] {
		l.warnOfUnusedVolume(mounted, containerDirs[at])
	}
	return containerDirs[at]
}

// anyFormatted reports whether one of dirs is a data directory.
func (l *loader) anyFormatted(dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return l.exists(path.Join(dir, "meta.properties")) })
}
