package config

import (
	"strings"
	"testing"
)

// The lines of /proc/self/mountinfo in a container.
const ownLayer = "600 500 0:50 / / rw,relatime master:1 - overlay overlay rw,lowerdir=/l\n"

func volumeFrom(root, point string) string {
	return "601 600 8:1 " + root + " " + point + " rw,relatime - ext4 /dev/sda1 rw\n"
}

func namedVolume(point string) string {
	return volumeFrom("/var/lib/docker/volumes/shop"+strings.ReplaceAll(point, "/", "_")+"/_data", point)
}

func tmpfsAt(point string) string { return "602 600 0:60 / " + point + " rw - tmpfs tmpfs rw\n" }

var imagesVolume = volumeFrom("/var/lib/docker/volumes/"+strings.Repeat("0f", 32)+"/_data", "/data")

// inContainerWith returns the sources of a container. Its volumes are empty, but for the formatted directories.
func inContainerWith(mounts, env, file string, formatted ...string) ServerSources {
	files := disk{mountInfo: ownLayer + mounts}
	for _, dir := range formatted {
		files[dir+"/meta.properties"] = ""
	}
	src := files.with(inImage + env)
	src.FileName, src.File = "server.properties", []byte(file)
	src.IsEmptyDir = func(dir string) bool { return !strings.Contains(strings.Join(formatted, ","), dir) }
	return src
}

func TestTheFilesOfClusterInitFindTheVolume(t *testing.T) {
	const file = "log.dirs=/var/lib/tidemark/data\naudit.log.file=/var/lib/tidemark/audit.log"
	for name, tc := range map[string]struct {
		mounts, formatted string
		want, warning     string
	}{
		"at /data":             {namedVolume("/data"), "", "/data", ""},
		"at /data, again":      {namedVolume("/data"), "/data/data", "/data", ""},
		"where the files say":  {imagesVolume + namedVolume(packageDir), "", packageDir, ""},
		"at both":              {namedVolume("/data") + namedVolume(packageDir), "", packageDir, ""},
		"none":                 {imagesVolume, "", "/data", "/data/data is in an anonymous volume"},
		"a second one, later":  {namedVolume("/data") + namedVolume(packageDir), "/data/data", "/data", "the volume at /var/lib/tidemark is not used"},
		"data is in the layer": {namedVolume("/data"), packageDir + "/data", packageDir, "/var/lib/tidemark/data is in the container's own layer"},
	} {
		c := mustLoad(t, inContainerWith(tc.mounts, "", file, strings.Fields(tc.formatted)...))
		if c.MetadataDir != tc.want+"/data" || c.Audit.File != tc.want+"/audit.log" {
			t.Errorf("%s: the data is in %s, and the audit log is %s", name, c.MetadataDir, c.Audit.File)
		}
		if warnings := strings.Join(c.Warnings, "\n"); !strings.Contains(warnings, tc.warning) || tc.warning == "" && warnings != "" {
			t.Errorf("%s: %q, want %q", name, warnings, tc.warning)
		}
	}
	onAMachine := disk{mountInfo: ownLayer + namedVolume("/data")}.with("")
	onAMachine.File = []byte(file)
	if c := mustLoad(t, onAMachine); c.MetadataDir != packageDir+"/data" || len(c.Ephemeral) > 0 {
		t.Errorf("outside the image: %s, %v", c.MetadataDir, c.Ephemeral)
	}
}

func TestDataThatEndsWithTheContainerIsNamed(t *testing.T) {
	for _, tc := range []struct {
		mounts, env string
		want        EphemeralDir
	}{
		{namedVolume("/data"), "", EphemeralDir{}},
		{imagesVolume + namedVolume(packageDir), "", EphemeralDir{}},
		{namedVolume("/data") + tmpfsAt("/tmp/kafka-logs"), "", EphemeralDir{}},
		{namedVolume("/data") + namedVolume(`/my\040disk`), `TIDEMARK_LOG_DIRS=/link`, EphemeralDir{}},
		{"602 600 0:60 /shop /data rw - tmpfs tmpfs rw\n", "", EphemeralDir{}},
		{imagesVolume, "", EphemeralDir{"/data", "an anonymous volume"}},
		{tmpfsAt("/data"), "", EphemeralDir{"/data", "the container's memory"}},
		{volumeFrom("/var/lib/kubelet/pods/1/volumes/kubernetes.io~empty-dir/data", "/data"), "", EphemeralDir{"/data", "an emptyDir of the pod"}},
		{imagesVolume, "KAFKA_LOG_DIRS=/tmp/kraft-combined-logs", EphemeralDir{"/tmp/kraft-combined-logs", "the container's own layer"}},
		{namedVolume("/data"), "TIDEMARK_METADATA_LOG_DIR=/database", EphemeralDir{"/database", "the container's own layer"}},
	} {
		src := inContainerWith(tc.mounts, tc.env, "")
		src.RealPath = strings.NewReplacer("/link", "/my disk/logs").Replace
		got := append(mustLoad(t, src).Ephemeral, EphemeralDir{})[0]
		if got != tc.want {
			t.Errorf("%q with\n%s%v, want %v", tc.env, tc.mounts, got, tc.want)
		}
	}
}

func TestNoDirectoryIsBegunInTheLayerBesideAnEmptyVolume(t *testing.T) {
	const inLayer = "/tmp/kraft-combined-logs"
	for _, volume := range []string{"/data", packageDir, "/var/lib/kafka/data"} {
		mounts := imagesVolume + namedVolume(volume)
		_, err := LoadServer(inContainerWith(mounts, "KAFKA_LOG_DIRS="+inLayer, ""))
		if err == nil || !strings.Contains(err.Error(), "the volume at "+volume+" stays empty") {
			t.Errorf("beside %s: %v", volume, err)
		}
		// Both remedies of the message work, and a node that has data stays with it.
		mustLoad(t, inContainerWith(mounts, "KAFKA_LOG_DIRS="+volume, ""))
		mustLoad(t, inContainerWith(imagesVolume+namedVolume(inLayer), "KAFKA_LOG_DIRS="+inLayer, ""))
		wantWarning(t, mustLoad(t, inContainerWith(mounts, "KAFKA_LOG_DIRS="+inLayer, "", inLayer)), "own layer")
	}
}
