package clientfile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

// This file decides which brokers a file names. A file that is meant for some cluster, but does not say which in a way
// that we can use, must not send a command to the default cluster.

// bootstrapKeys are Java's and librdkafka's names of the brokers.
var bootstrapKeys = []string{"bootstrap.servers", "metadata.broker.list"}

var (
	// brokerKey matches the letters of a key under which some program keeps the addresses of a cluster.
	brokerKey = pattern.Lazy(`(bootstrap(servers?|controllers|urls?|address(es)?)?|brokers|brokerlist|kafka(broker|servers?|hosts?|urls?))\d*$`)
	// noAddress matches the values of settings such as min.brokers.
	noAddress = pattern.Lazy(`(?i)^(\d*|true|false)$`)
	// printableKey leaves out a key that may be a piece of a secret.
	printableKey = pattern.Lazy(`^[\w.%\[\]-]{1,200}$`)
)

// keysWithBrokers returns the sorted keys that seem to name brokers.
func keysWithBrokers(s settings) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(key string) bool {
		return !brokerKey().MatchString(letters(key)) || noAddress().MatchString(s[key])
	})
}

func shownKey(key string) string {
	if printableKey().MatchString(key) {
		return key
	}
	return "a line"
}

// whyNoBrokers returns File.NoBrokers for settings under Kafka's names.
func whyNoBrokers(s settings) error {
	if s.get(bootstrapKeys...) != "" {
		return nil
	}
	if keys := keysWithBrokers(s); len(keys) > 0 {
		return errUnreadBrokers(keys[0])
	}
	names := known()
	if len(s) > 0 && !slices.ContainsFunc(slices.Collect(maps.Keys(s)), func(key string) bool { return isSetting(key, names) }) {
		return errNoClientSetting
	}
	return nil
}

var errNoClientSetting = errors.New("it has no Kafka client setting")

func errUnreadBrokers(key string) error {
	return fmt.Errorf("%s names a cluster, but the commands do not read that setting", shownKey(key))
}

// chooseBrokers sets bootstrap.servers if all clients and profiles of an application use the same brokers, and else
// NoBrokers.
func (f *File) chooseBrokers(base settings, profiles []settings) {
	key, brokers, err := f.brokersOf(base)
	for _, profile := range profiles {
		active := maps.Clone(base)
		maps.Copy(active, profile)
		if _, others, unusable := f.brokersOf(active); err == nil && (unusable != nil || !sameBrokers(brokers, others)) {
			err = errors.New("its brokers depend on the active profile")
		}
	}
	switch {
	case err != nil:
		f.NoBrokers = err
	case key == "" && len(f.s) == 0:
		f.NoBrokers = errNoClientSetting
	case key != "":
		f.s[bootstrapKeys[0]] = brokers
		if strings.Contains(base[key], "${") { // the application's environment may differ from ours
			f.note("%s has a placeholder, which resolves to %s here", shownKey(key), strings.Join(addresses(brokers), ","))
		}
	}
}

// brokersOf returns the brokers of an application, and a key that names them. Both are "" if it names none.
func (f *File) brokersOf(document settings) (chosen, brokers string, err error) {
	names, isUsed := knownByLetters(), false
	for _, key := range keysWithBrokers(document) {
		value, err := resolvePlaceholders(document[key], document, f.s["config.providers"])
		if err != nil || value == "" {
			return "", "", fmt.Errorf("%s has a placeholder without a value", shownKey(key))
		}
		if stem, ok := strings.CutSuffix(key, ".binder.brokers"); ok {
			value = withPort(value, document.get(stem+".binder.default-broker-port", stem+".binder.defaultBrokerPort"))
		}
		if chosen != "" && !sameBrokers(brokers, value) {
			return "", "", fmt.Errorf("%s and %s name different brokers", shownKey(chosen), shownKey(key))
		}
		if _, name, ok := splitFrameworkKey(key); !isUsed {
			chosen, brokers, isUsed = key, value, ok && slices.Contains(bootstrapKeys, names[letters(name)])
		}
	}
	if chosen != "" && !isUsed {
		return "", "", errUnreadBrokers(chosen)
	}
	return chosen, brokers, nil
}

// addresses returns none for a list that is not valid, and which may thus hold a secret.
func addresses(list string) []string {
	seeds, _ := Seeds(list)
	return seeds
}

// withPort gives a port to the addresses that lack one. port may be "" for Kafka's default.
func withPort(list, port string) string {
	seeds := addresses(list)
	for i, seed := range seeds {
		if _, _, err := net.SplitHostPort(seed); err != nil {
			seeds[i] = net.JoinHostPort(strings.Trim(seed, "[]"), cmp.Or(port, "9092"))
		}
	}
	return cmp.Or(strings.Join(seeds, ","), list)
}

func sameBrokers(a, b string) bool {
	sorted := func(list string) []string {
		return slices.Sorted(strings.SplitSeq(strings.ToLower(withPort(list, "")), ","))
	}
	return slices.Equal(sorted(a), sorted(b))
}
