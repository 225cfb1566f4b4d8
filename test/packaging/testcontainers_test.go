package packaging

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// moduleStart is what a Kafka module of Testcontainers does: it starts a container that waits for a script, copies the
// script in once it knows the published port, and waits for a line in the log.
type moduleStart struct {
	options    runOptions
	port       int
	scriptPath string
	scriptMode os.FileMode
	script     []string
	readyLine  string
}

// published is the address that Docker has given to the module's port.
const published = "localhost:32768"

func waitFor(script, thenRun string) string {
	return fmt.Sprintf("while [ ! -f %s ]; do sleep 0.1; done; %s", script, thenRun)
}

// moduleStarts follows modules/kafka of testcontainers-java 2.0.5 and of testcontainers-go 0.44.0, and the class
// KafkaContainer of testcontainers-python 4.15.0.
func moduleStarts() map[string]moduleStart {
	const (
		running       = `Transitioning from RECOVERY to RUNNING`
		withZooKeeper = `\[KafkaServer id=\d+\] started`
		javaScript    = "/tmp/testcontainers_start.sh"
		goScript      = "/usr/sbin/testcontainers_start.sh"
		pythonScript  = "/tc-start.sh"

		dropZooKeeper = "sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure"
		skipChecks    = "echo '' > /etc/confluent/docker/ensure"
		bashConfig    = "/etc/confluent/docker/bash-config"
		configure     = "/etc/confluent/docker/configure"
		launch        = "/etc/confluent/docker/launch"
	)
	format := func(id string) string {
		return "echo 'kafka-storage format --ignore-formatted -t " + id + " -c /etc/kafka/kafka.properties' >> " + configure
	}
	zooKeeper := func(file string) string {
		return "echo 'clientPort=2181' > " + file + "\necho 'dataDir=/var/lib/zookeeper/data' >> " + file + "\nzookeeper-server-start " + file + " &"
	}
	advertise := func(more string) string {
		return "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://" + published + "," + more
	}

	common := []string{
		"KAFKA_INTER_BROKER_LISTENER_NAME=BROKER", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1", "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1",
		"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0",
	}
	ofJavaAndGo := slices.Concat(common, []string{
		"KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1", "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1", "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807",
	})
	ofPython := slices.Concat(common, []string{"KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=10000000"})
	twoListeners := []string{
		"KAFKA_BROKER_ID=1", "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
	}
	kraft := []string{
		"KAFKA_NODE_ID=1", "KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
		"KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094", "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
	}
	// Of two values of a variable, the later one counts.
	ofJava := slices.Concat(ofJavaAndGo, kraft, []string{
		"CLUSTER_ID=4L6g3nShT-eMCtK--X86sw", "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094",
	})
	withListener := []string{
		"KAFKA_LISTENERS=CONTROLLER://0.0.0.0:9094,TC-0://kafka:19092,PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=TC-0:PLAINTEXT,BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
	}
	sh := []string{"sh"}
	java := []string{"sh", "-c", waitFor(javaScript, javaScript)}
	python := []string{"sh", "-c", waitFor(pythonScript, "sh "+pythonScript)}

	return map[string]moduleStart{
		"Java": {
			options: runOptions{command: java, env: ofJava},
			port:    9092, scriptPath: javaScript, scriptMode: 0o777, readyLine: running,
			script: []string{advertise("BROKER://" + hostName + ":9093"), "/etc/kafka/docker/run \n"},
		},
		"Java for Confluent with a listener": {
			options: runOptions{command: java, env: slices.Concat(ofJava, withListener)},
			port:    9092, scriptPath: javaScript, scriptMode: 0o777, readyLine: running,
			script: []string{advertise("BROKER://" + hostName + ":9093,TC-0://kafka:19092"), "/etc/confluent/docker/run \n"},
		},
		"deprecated class of Java": {
			options: runOptions{entrypoint: sh, command: java[1:], env: slices.Concat(ofJavaAndGo, twoListeners, []string{"KAFKA_ZOOKEEPER_CONNECT=localhost:2181"})},
			port:    9093, scriptPath: javaScript, scriptMode: 0o777, readyLine: withZooKeeper,
			script: []string{advertise("BROKER://" + hostName + ":9092"), skipChecks, zooKeeper("/tmp/zookeeper.properties"), "/etc/confluent/docker/run \n"},
		},
		"Go": {
			options: runOptions{
				entrypoint: sh, command: []string{"-c", waitFor(goScript, "bash "+goScript)},
				env: slices.Concat(ofJavaAndGo, twoListeners, kraft, []string{"KAFKA_REST_BOOTSTRAP_SERVERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094"}),
			},
			port: 9093, scriptPath: goScript, scriptMode: 0o755, readyLine: running,
			script: []string{
				"source " + bashConfig, advertise("BROKER://" + hostName + ":9092"), "echo Starting Kafka KRaft mode",
				dropZooKeeper, format(`"$(kafka-storage random-uuid)"`), skipChecks, configure, launch,
			},
		},
		"Python": {
			options: runOptions{command: python, env: slices.Concat(ofPython, twoListeners)},
			port:    9093, scriptPath: pythonScript, scriptMode: 0o644, readyLine: withZooKeeper,
			script: []string{
				zooKeeper("zookeeper.properties"), "export KAFKA_ZOOKEEPER_CONNECT='localhost:2181'",
				advertise("BROKER://$(hostname -i):9092"), ". " + bashConfig, configure, launch,
			},
		},
		"Python with KRaft": {
			options: runOptions{command: python, env: slices.Concat(ofPython, twoListeners, kraft, []string{"CLUSTER_ID=MkU3OEVBNTcwNTJENDM2Qk"})},
			port:    9093, scriptPath: pythonScript, scriptMode: 0o644, readyLine: `Kafka Server started`,
			script: []string{
				dropZooKeeper, format("MkU3OEVBNTcwNTJENDM2Qk"),
				advertise("BROKER://$(hostname -i | cut -d' ' -f1):9092"), ". " + bashConfig, configure, launch,
			},
		},
	}
}

// shellComplaint finds what a shell prints when a line of a script fails.
var shellComplaint = regexp.MustCompile(`.*(: line \d+: |sed: |hostname: ).*`)

// TestTestcontainersStartsTheImage repeats the start of each module. With a writable root, as the modules have it,
// every line of their scripts must work. With a read-only root their edits fail, which must not stop the server.
func TestTestcontainersStartsTheImage(t *testing.T) {
	t.Parallel()
	img := buildImage(t, "compat")
	for name, m := range moduleStarts() {
		for root, writable := range map[string]bool{"writable": true, "read-only": false} {
			t.Run(name+"/"+root, func(t *testing.T) {
				options := m.options
				options.writableRoot = writable
				c := startContainer(t, img, options)
				c.copyIn(m.scriptPath, []byte("#!/bin/bash\n"+strings.Join(m.script, "\n")), m.scriptMode)
				c.awaitLog(m.readyLine)
				if complaint := shellComplaint.FindString(c.process.Log()); writable && complaint != "" {
					t.Errorf("the module's script has failed: %s", complaint)
				}
				checkRecords(c, published, m.port)
				c.stop()
			})
		}
	}
}
