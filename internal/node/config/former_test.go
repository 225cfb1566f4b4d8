package config

import (
	"strings"
	"testing"
)

func TestNodeStaysWhereAnEarlierReleasePutItsData(t *testing.T) {
	const provider = "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"
	wide := "\xff\xfe"
	for _, c := range "log.dirs=/new\n" {
		wide += string(c) + "\x00"
	}
	// used is a disk on which a single node has run in each of dirs.
	used := func(dirs ...string) disk {
		d := disk{}
		for _, dir := range dirs {
			d[dir+"/meta.properties"], d[dir+"/__cluster_metadata-0/quorum-state"] = "", ""
		}
		return d
	}
	for _, tc := range []struct {
		name                    string
		files                   disk
		file, env               string
		data, metadata, warning string
	}{
		{"a variable of Kafka over the file", used("/old"), "log.dirs=/old", "KAFKA_LOG_DIRS=/new", "/old", "/old", "log.dirs=/new is not in force"},
		{"a variable for the metadata", used("/old"), "log.dirs=/old", "KAFKA_METADATA_LOG_DIR=/new", "/old", "/old", "metadata.log.dir=/new is not in force"},
		{"a further directory in front", used("/old"), "log.dirs=/old", "KAFKA_CFG_LOG_DIRS=/new,/old", "/old", "/old", "log.dirs=/new,/old is not in force"},
		{"a placeholder", used("${env:DIR}"), provider + "log.dirs=${env:DIR}", "DIR=/new", "${env:DIR}", "${env:DIR}", "is not in force"},
		{"a file in UTF-16", used("data"), wide, "", "data", "data", "is not in force"},
		{"the image's variable over TIDEMARK_DATA_DIR", used("/data"), "", inImage + "TIDEMARK_DATA_DIR=/new", "/data", "/data", "is not in force"},
		{"the image's variable over log.dir", used("/data"), "", inImage + "TIDEMARK_LOG_DIR=/new", "/data", "/data", "is not in force"},
		{"data in both places", used("/old", "/new"), "log.dirs=/old", "KAFKA_LOG_DIRS=/new", "/new", "/new", "/old holds the data of a node, which is not used"},
		{"data that has been moved", used("/new"), "log.dirs=/old", "KAFKA_LOG_DIRS=/new", "/new", "/new", ""},
		{"an own variable", used("/old"), "log.dirs=/old", "KAFKA_LOG_DIRS=/new TIDEMARK_LOG_DIRS=/new", "/new", "/new", ""},
		{"the log of a broker", disk{"/old/meta.properties": "", "/old/__cluster_metadata-0/partition.metadata": ""},
			"log.dirs=/old", "KAFKA_METADATA_LOG_DIR=/new", "/old", "/old", "metadata.log.dir=/new is not in force"},
		{"a new disk for the metadata", disk{"/old/meta.properties": ""}, "log.dirs=/old", "KAFKA_METADATA_LOG_DIR=/new", "/old", "/new", ""},
	} {
		src := tc.files.with(tc.env)
		src.File = []byte(tc.file)
		c := mustLoad(t, src)
		data, warnings := strings.Join(c.DataDirs, ","), strings.Join(c.Warnings, "\n")
		if data != tc.data || c.MetadataDir != tc.metadata || !strings.Contains(warnings, tc.warning) || tc.warning == "" && warnings != "" {
			t.Errorf("%s: data in %s, metadata in %s, warnings %q", tc.name, data, c.MetadataDir, warnings)
		}
	}
}
