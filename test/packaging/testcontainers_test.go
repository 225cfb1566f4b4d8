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
// script in once it knows the published port, and waits for a line in the log or for the health check.
type moduleStart struct {
	options    runOptions
	port       int
	scriptPath string
	scriptMode os.FileMode
	script     []string
	readyLine  string // without one, the module waits for the image's health check
	// writesAsUser means that the module writes its script with "docker exec", and so needs a writable root.
	writesAsUser bool
}

// published is the address that Docker has given to the module's port.
const published = "localhost:32768"

func waitFor(script, thenRun string) string {
	return fmt.Sprintf("while [ ! -f %s ]; do sleep 0.1; done; %s", script, thenRun)
}

// moduleStarts follows modules/kafka of testcontainers-java 2.0.5 and of testcontainers-go 0.44.0, and the class
// KafkaContainer of testcontainers-python 4.15.0. It also follows the Kafka modules of testcontainers-dotnet 4.13.0 and
// testcontainers-node 12.1.0, and kafka::apache of Rust's testcontainers-modules 0.15.0.
func moduleStarts() map[string]moduleStart {
	const (
		running       = `Transitioning from RECOVERY to RUNNING`
		withZooKeeper = `\[KafkaServer id=\d+\] started`
		javaScript    = "/tmp/testcontainers_start.sh"
		goScript      = "/usr/sbin/testcontainers_start.sh"
		pythonScript  = "/tc-start.sh"
		dotnetScript  = "/testcontainers.sh"
		rustScript    = "/opt/kafka/testcontainers_start.sh"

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
	ofDotnet := slices.Concat(ofJavaAndGo, []string{
		"CLUSTER_ID=4L6g3nShT-eMCtK--X86sw", "KAFKA_BROKER_ID=1", "KAFKA_NODE_ID=1", "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094",
		"KAFKA_LISTENERS=PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
	})
	ofNode := slices.Concat(common, twoListeners, []string{
		"KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1", "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807",
		"KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE=false", "KAFKA_ADVERTISED_LISTENERS=BROKER://localhost:9092",
	})
	ofRust := []string{
		"CLUSTER_ID=5L6g3nShT-eMCtK--X86sw", "KAFKA_BROKER_ID=1", "KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
		"KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094", "KAFKA_INTER_BROKER_LISTENER_NAME=BROKER", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1",
		"KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://localhost:9092",
	}
	localZooKeeper := []string{"KAFKA_ZOOKEEPER_CONNECT=localhost:2181"}
	sh := []string{"sh"}
	dotnet := []string{"/bin/sh", "-c", waitFor(dotnetScript, dotnetScript)}
	node := []string{"-c", "echo 'Waiting for script...'; " + waitFor(javaScript, javaScript)}
	nodeAdvertises := "export KAFKA_ADVERTISED_LISTENERS=BROKER://" + hostName + ":9092,PLAINTEXT://" + published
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
			options: runOptions{entrypoint: sh, command: java[1:], env: slices.Concat(ofJavaAndGo, twoListeners, localZooKeeper)},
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
		".NET for Apache": {
			options: runOptions{entrypoint: dotnet, env: slices.Concat(ofDotnet, []string{"KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER"})},
			port:    9092, scriptPath: dotnetScript, scriptMode: 0o755, readyLine: running,
			script: []string{advertise("BROKER://127.0.0.2:9093,"), "exec /etc/kafka/docker/run\n"},
		},
		".NET for Confluent": {
			options: runOptions{entrypoint: dotnet, env: slices.Concat(ofDotnet, localZooKeeper)},
			port:    9092, scriptPath: dotnetScript, scriptMode: 0o755, readyLine: withZooKeeper,
			script: []string{skipChecks, zooKeeper("zookeeper.properties"), advertise("BROKER://127.0.0.2:9093,"), "exec /etc/confluent/docker/run\n"},
		},
		"Node with the tag 8.0.0": {
			options: runOptions{entrypoint: sh, command: node, env: slices.Concat(ofNode, kraft, []string{"CLUSTER_ID=4L6g3nShT-eMCtK--X86sw"})},
			port:    9093, scriptPath: javaScript, scriptMode: 0o777,
			script: []string{nodeAdvertises, "/etc/confluent/docker/run \n"},
		},
		"Node with a lower tag": {
			options: runOptions{entrypoint: sh, command: node, env: slices.Concat(ofNode, localZooKeeper)},
			port:    9093, scriptPath: javaScript, scriptMode: 0o777,
			script: []string{nodeAdvertises, skipChecks, zooKeeper("zookeeper.properties"), "/etc/confluent/docker/run \n"},
		},
		"Rust": {
			options: runOptions{entrypoint: []string{"bash"}, command: []string{"-c", waitFor(rustScript, "chmod 755 "+rustScript+" && "+rustScript)}, env: ofRust},
			port:    9092, scriptPath: rustScript, writesAsUser: true, readyLine: `Kafka Server started`,
			script: []string{advertise("BROKER://localhost:9093"), "/etc/kafka/docker/run \n"},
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
		t.Run(name+"/writable", func(t *testing.T) { m.repeat(t, img, true) })
		if !m.writesAsUser {
			t.Run(name+"/read-only", func(t *testing.T) { m.repeat(t, img, false) })
		}
	}
}

func (m moduleStart) repeat(t *testing.T, img image, writableRoot bool) {
	m.options.writableRoot = writableRoot
	c := startContainer(t, img, m.options)
	if m.readyLine == "" && c.healthy() {
		t.Fatal("the container is healthy before it has a server")
	}
	m.addScript(c)
	if m.readyLine == "" {
		c.until("a health check that passes", c.healthy)
	} else {
		c.awaitOutput(m.readyLine)
	}
	if complaint := shellComplaint.FindString(c.process.Log()); writableRoot && complaint != "" {
		t.Errorf("the module's script has failed: %s", complaint)
	}
	checkRecords(t, published, c.publish(published, m.port))
	c.stop()
}

func (m moduleStart) addScript(c *container) {
	script := strings.Join(m.script, "\n")
	if !m.writesAsUser {
		c.copyIn(m.scriptPath, []byte("#!/bin/bash\n"+script), m.scriptMode)
		return
	}
	// The module writes in place. The test renames, so that the waiting shell never finds half a script.
	write := fmt.Sprintf("echo '#!/usr/bin/env bash\n%s' >%s.part && mv %[2]s.part %[2]s", script, m.scriptPath)
	if out, err := c.exec("sh", "-c", write); err != nil {
		c.t.Fatalf("the module cannot write its script: %v\n%s", err, out)
	}
}
