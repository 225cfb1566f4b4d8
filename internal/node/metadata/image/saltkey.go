package image

import "github.com/tidemark-io/tidemark/internal/protocol/recordschema"

// The key of SCRAM's made-up salts is stored as a secret setting of a broker that cannot exist. No request reads or
// changes that, and earlier releases and Apache Kafka carry it along without a warning (docs/formats/versions.md).
const (
	saltKeyBroker  = "-1"
	saltKeySetting = "delegation.token.secret.key"
)

// IsHidden reports whether a resource is that broker. What it has are no settings of an operator.
func (r Resource) IsHidden() bool { return r.Type == ResourceBroker && r.Name == saltKeyBroker }

// SaltKey returns the key from which nodes make up the salts of unknown users, or "" if none is stored yet.
func (c Configs) SaltKey() string {
	key, _ := c.Value(ResourceBroker, saltKeyBroker, saltKeySetting)
	return key
}

// SaltKeyRecord returns the record that stores that key.
func SaltKeyRecord(key string) *recordschema.ConfigRecord {
	return &recordschema.ConfigRecord{ResourceType: int8(ResourceBroker), ResourceName: saltKeyBroker, Name: saltKeySetting, Value: &key}
}
