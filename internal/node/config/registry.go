package config

import (
	"slices"
	"strconv"
)

// RegistrySetting is the setting that turns the schema registry on. It also stands for the registry's listener where
// an identity or a report names one.
const RegistrySetting = "schema.registry.listener"

// SubjectStrategy says under which subjects a topic's producers register their schemas.
type SubjectStrategy int8

// The strategies of Confluent's serializers.
const (
	TopicName       SubjectStrategy = iota // TOPIC-key and TOPIC-value
	TopicRecordName                        // TOPIC-, and the name of the record
	RecordName                             // the name of the record
)

const (
	strategyPackage   = "io.confluent.kafka.serializers.subject."
	topicNameStrategy = strategyPackage + "TopicNameStrategy"
)

// strategyNames are in the order of the constants.
var strategyNames = []string{
	topicNameStrategy, strategyPackage + "TopicRecordNameStrategy", strategyPackage + "RecordNameStrategy",
}

var subjectStrategies = oneOf(strategyNames...)

func parseSubjectStrategy(name string) SubjectStrategy {
	return SubjectStrategy(max(0, slices.Index(strategyNames, name)))
}

// RegistryIsLocal reports whether only this machine can reach the schema registry. An address without a host is on
// loopback.
func (c *ServerConfig) RegistryIsLocal() bool {
	host, _, _ := splitHostPort(c.RegistryListener)
	return host == "" || isLoopback(host)
}

// checkRegistry refuses a port of the schema registry that the node uses for something else.
func (l *loader) checkRegistry(c *ServerConfig) error {
	if !c.IsBroker {
		c.RegistryListener = "" // brokers and controllers may share a file
	}
	_, port, _ := splitHostPort(c.RegistryListener)
	if port == 0 {
		return nil
	}
	if _, adminPort, _ := splitHostPort(c.AdminListener); port == adminPort {
		return l.refuse(RegistrySetting, "has the port of admin.listener, %s", strconv.Itoa(int(port)))
	}
	for _, e := range slices.Concat(c.Listeners, c.ControllerListeners) {
		if e.Port == port {
			return l.refuse(RegistrySetting, "has the port of listener %s, %s", e.Listener, strconv.Itoa(int(port)))
		}
	}
	return nil
}
