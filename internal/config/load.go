package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/magiconair/properties"
)

// ServerSources are the places that a server's settings come from. Later ones win: file,
// environment, --set, flags.
type ServerSources struct {
	FileName string   // for error messages
	File     []byte   // contents of server.properties, or nil
	Env      []string // NAME=VALUE as in os.Environ; only TIDEMARK_* counts
	Set      []string // key=value, from --set
	Flags    Flags
	HostName string // this machine's name
}

// Flags are the server's own flags. Empty means that the flag was not given.
type Flags struct {
	DataDir string // --data-dir: log.dirs
	Listen  string // --listen HOST:PORT: the address of the one client listener
	Admin   string // --admin HOST:PORT: admin.listener
	NodeID  string // --node-id: node.id
}

// EnvPrefix is the prefix of environment variables that set a key:
// TIDEMARK_LOG_SEGMENT_BYTES is log.segment.bytes. An empty variable counts as not set,
// because Compose files and Helm charts pass an empty one for each value that the user
// left out.
const EnvPrefix = "TIDEMARK_"

// These variables belong to the commands that work on a cluster (package cli/app). They are
// no settings of a server.
const (
	envBootstrapServer = EnvPrefix + "BOOTSTRAP_SERVER"
	envCommandConfig   = EnvPrefix + "COMMAND_CONFIG"
)

// These variables stand for flags instead of keys.
const (
	envConfig  = EnvPrefix + "CONFIG" // read by the command line, not here
	envDataDir = EnvPrefix + "DATA_DIR"
	envListen  = EnvPrefix + "LISTEN"
	envAdmin   = EnvPrefix + "ADMIN"
)

// serviceLink matches the variables that Kubernetes sets in every container for each
// service of its namespace. If a service is called tidemark or tidemark-something, its
// variables have our prefix but are no settings.
var serviceLink = regexp.MustCompile(`^` + EnvPrefix + `(\w+_)?(SERVICE_(HOST|PORT(_\w+)?)=|PORT(_\d+_[A-Z]+)?=[a-z]+://|PORT_\d+_[A-Z]+_(PROTO|PORT|ADDR)=)`)

// given is a value and where it was found. Error messages name the place.
type given struct {
	value  string
	origin string
	inFile bool // found in the configuration file
}

// loader collects the static layer. Each source replaces the values of the ones before
// it.
type loader struct {
	values   map[string]given
	hostName string
	listen   given // HOST:PORT from --listen or TIDEMARK_LISTEN
}

// LoadServer reads, merges and checks all settings of a server. The error is an *Error, or
// Errors if several settings are wrong by themselves. It names the key, the value, the
// reason and the place. For an unknown key it suggests the one that looks most like it.
func LoadServer(src ServerSources) (ServerConfig, error) {
	l := &loader{values: map[string]given{}, hostName: src.HostName}
	for _, step := range []func(ServerSources) error{l.readFile, l.readEnv, l.readSet, l.readFlags} {
		if err := step(src); err != nil {
			return ServerConfig{}, err
		}
	}
	if err := l.checkEach(); err != nil {
		return ServerConfig{}, err
	}
	if err := l.derive(); err != nil {
		return ServerConfig{}, err
	}
	static := Layer{Source: SourceStatic, Values: map[string]string{}}
	for k, g := range l.values {
		static.Values[k] = g.value
	}
	c := ServerConfig{Node: Node{Static: static}, Warnings: l.warnings()}
	if err := l.build(&c); err != nil {
		return ServerConfig{}, err
	}
	return c, nil
}

func (l *loader) put(key, value, origin string) {
	l.values[key] = given{value: value, origin: origin}
}

func (l *loader) readFile(src ServerSources) error {
	if src.File == nil {
		return nil
	}
	// No expansion: ${...} is plain text, as in Kafka.
	ld := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	p, err := ld.LoadBytes(src.File)
	if err != nil {
		return &Error{Key: src.FileName, Reason: "is not a properties file: " + err.Error()}
	}
	for _, k := range p.Keys() {
		v, _ := p.Get(k)
		l.values[k] = given{value: v, origin: src.FileName, inFile: true}
	}
	return nil
}

func (l *loader) readEnv(src ServerSources) error {
	for _, kv := range slices.Sorted(slices.Values(src.Env)) {
		name, value, ok := strings.Cut(kv, "=")
		if !ok || value == "" || !strings.HasPrefix(name, EnvPrefix) || serviceLink.MatchString(kv) {
			continue
		}
		origin := "environment " + name
		switch name {
		case envConfig, envBootstrapServer, envCommandConfig:
		case envDataDir:
			l.put("log.dirs", value, origin)
		case envListen:
			l.listen = given{value: value, origin: origin}
		case envAdmin:
			l.put("admin.listener", value, origin)
		default:
			key := strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, EnvPrefix)), "_", ".")
			l.put(key, value, origin)
		}
	}
	return nil
}

func (l *loader) readSet(src ServerSources) error {
	for _, kv := range src.Set {
		k, v, ok := strings.Cut(kv, "=")
		if !ok || trim(k) == "" {
			return &Error{Key: "--set " + kv, Reason: "must be key=value"}
		}
		l.put(trim(k), v, "--set")
	}
	return nil
}

func (l *loader) readFlags(src ServerSources) error {
	f := src.Flags
	if f.DataDir != "" {
		l.put("log.dirs", f.DataDir, "--data-dir")
	}
	if f.Admin != "" {
		l.put("admin.listener", f.Admin, "--admin")
	}
	if f.NodeID != "" {
		l.put("node.id", f.NodeID, "--node-id")
		delete(l.values, "broker.id")
	}
	if f.Listen != "" {
		l.listen = given{value: f.Listen, origin: "--listen"}
	}
	return nil
}

// checkEach checks each setting by itself and returns all errors, so that nobody has to
// start the server once for every mistake.
func (l *loader) checkEach() error {
	var refused Errors
	for _, k := range slices.Sorted(maps.Keys(l.values)) {
		key, known := Lookup(ScopeBroker, k)
		err := Validate(ScopeBroker, k, l.values[k].value)
		if err == nil && known && l.alone() && l.hasRole("broker") {
			err = checkReplicas(key, l.values[k].value)
		}
		var e *Error
		if errors.As(l.locate(err), &e) && (known || l.whyIgnored(k) == "") {
			refused = append(refused, e)
		}
	}
	switch len(refused) {
	case 0:
		return nil
	case 1:
		return refused[0]
	}
	return refused
}

// checkReplicas refuses more replicas of an internal topic than a cluster of one can have.
// The topic could not be created, and its clients would wait for ever.
func checkReplicas(k Key, value string) error {
	if n, _ := strconv.Atoi(trim(value)); n <= 1 || !k.InForce || !slices.Contains(clusterOfOne, k.Name) {
		return nil
	}
	return &Error{Key: k.Name, Value: value, Reason: "this node is the whole cluster, so the topic could not be created and its coordinator could not work; write 1, or leave it out"}
}

// locate adds to an *Error where its value was found.
func (l *loader) locate(err error) error {
	var e *Error
	if errors.As(err, &e) && e.Origin == "" {
		e.Origin = l.values[e.Key].origin
	}
	return err
}

// refuse returns an *Error about a key, with its value and where that was found.
func (l *loader) refuse(key, format string, args ...any) *Error {
	g := l.values[key]
	return &Error{Key: key, Value: g.value, Reason: fmt.Sprintf(format, args...), Origin: g.origin}
}

func (l *loader) unset(key string) bool {
	_, ok := l.values[key]
	return !ok
}

func (l *loader) orElse(key, value string) {
	if l.unset(key) {
		l.put(key, value, "")
	}
}

// derive sets the settings that a server needs and that no source has set. The result is
// a cluster of one: a node that is broker and controller, listens on loopback, and has
// internal topics with one replica.
func (l *loader) derive() error {
	if l.unset("node.id") && !l.unset("broker.id") && l.values["broker.id"].value != "-1" {
		l.put("node.id", l.values["broker.id"].value, l.values["broker.id"].origin)
	}
	l.orElse("node.id", "1")
	if l.unset("broker.id") || trim(l.values["broker.id"].value) == "-1" {
		l.put("broker.id", l.values["node.id"].value, l.values["node.id"].origin)
	}
	l.orElse("process.roles", "broker,controller")
	l.orElse("controller.listener.names", defaultControllerListener)
	if l.unset("log.dirs") && l.unset("log.dir") {
		l.put("log.dirs", "data", "")
	}
	if err := l.deriveListeners(); err != nil {
		return err
	}
	if l.alone() {
		for _, k := range clusterOfOne {
			l.orElse(k, "1")
		}
	}
	return nil
}

// clusterOfOne lists the keys whose defaults need three brokers.
var clusterOfOne = []string{
	"offsets.topic.replication.factor",
	"transaction.state.log.replication.factor", "transaction.state.log.min.isr",
	"share.coordinator.state.topic.replication.factor", "share.coordinator.state.topic.min.isr",
}

// deriveListeners sets the default listeners. --listen replaces the address of the client
// listener.
func (l *loader) deriveListeners() error {
	roles := SplitList(l.values["process.roles"].value)
	controllerNames := SplitList(l.values["controller.listener.names"].value)
	if l.unset("listeners") {
		var list []string
		if slices.Contains(roles, "broker") {
			list = append(list, "PLAINTEXT://127.0.0.1:9092")
		}
		if slices.Contains(roles, "controller") && len(controllerNames) > 0 {
			list = append(list, controllerNames[0]+"://127.0.0.1:0")
		}
		l.put("listeners", strings.Join(list, ","), "")
	} else if l.needsOwnController(roles, controllerNames) {
		own := l.values["listeners"]
		l.put("listeners", own.value+","+controllerNames[0]+"://127.0.0.1:0", own.origin)
	}
	if l.listen.origin == "" {
		return nil
	}
	host, port, err := splitHostPort(l.listen.value)
	if err != nil {
		return &Error{Key: "listeners", Value: l.listen.value, Reason: "is not HOST:PORT: it " + err.Error(), Origin: l.listen.origin}
	}
	return l.replaceListen(host, port, controllerNames)
}

// needsOwnController reports whether a node that is its own controller has listeners for
// clients only. Nobody else has to reach its controller, so that listener need not be
// configured.
func (l *loader) needsOwnController(roles, controllerNames []string) bool {
	if !slices.Contains(roles, "broker") || !slices.Contains(roles, "controller") || len(controllerNames) == 0 {
		return false
	}
	if !l.unset("controller.quorum.voters") || !l.unset("controller.quorum.bootstrap.servers") {
		return false
	}
	return !slices.ContainsFunc(SplitList(l.values["listeners"].value), func(s string) bool {
		name, _, _ := strings.Cut(s, ":")
		return containsFold(controllerNames, name)
	})
}

func containsFold(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}

func (l *loader) replaceListen(host string, port int32, controllerNames []string) error {
	list := SplitList(l.values["listeners"].value)
	at := -1
	for i, s := range list {
		name, _, _ := strings.Cut(s, ":")
		if containsFold(controllerNames, name) {
			continue
		}
		if at >= 0 {
			return &Error{Key: "listeners", Value: l.values["listeners"].value, Origin: l.listen.origin,
				Reason: "has more than one client listener; change the one you mean in listeners instead of using " + l.listen.origin}
		}
		at = i
	}
	if at < 0 {
		return &Error{Key: "listeners", Value: l.values["listeners"].value, Origin: l.listen.origin, Reason: "has no client listener to move"}
	}
	name, _, _ := strings.Cut(list[at], ":")
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	list[at] = name + "://" + host + ":" + strconv.Itoa(int(port))
	l.put("listeners", strings.Join(list, ","), l.listen.origin)
	return nil
}

// warnings lists the given settings that have no effect yet.
func (l *loader) warnings() []string {
	var out []string
	for _, k := range slices.Sorted(maps.Keys(l.values)) {
		if l.values[k].origin == "" {
			continue
		}
		key, known := Lookup(ScopeBroker, k)
		if known {
			if w := key.Warning(l.values[k].value); w != "" {
				out = append(out, w)
			}
		} else if why := l.whyIgnored(k); why != "" {
			out = append(out, fmt.Sprintf("%s is ignored: %s", k, why))
		}
	}
	return out
}
