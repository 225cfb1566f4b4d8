package sasl

import (
	"errors"
	"strings"
)

// invalidToken is Kafka's error message for any token that it refuses. Kafka first sends it as a challenge, for the
// client to confirm (RFC 7628, 3.2.2). We fail at once, because KafkaJS takes that challenge for a success.
const invalidToken = `{"status":"invalid_token"}`

// Bearer is the mechanism OAUTHBEARER (RFC 7628). It ignores the client's extensions, as Kafka does.
type Bearer struct {
	// Check returns what a valid token proves.
	Check func(token string) (Grant, error)

	name string
}

// Claimed implements Exchange.
func (b *Bearer) Claimed() string { return b.name }

// Next implements Exchange.
func (b *Bearer) Next(message []byte) ([]byte, *Grant, error) {
	authorizationID, token, ok := parseBearer(string(message))
	if !ok {
		return nil, nil, errors.New("the message does not hold a bearer token")
	}
	b.name = strings.Clone(authorizationID)
	grant, err := b.Check(token)
	switch {
	case err != nil:
		return nil, nil, &Refusal{Told: invalidToken, Err: err}
	case authorizationID != "" && authorizationID != grant.Principal.Name:
		return nil, nil, errForeignID()
	}
	b.name = grant.Principal.Name
	return []byte{}, &grant, nil
}

// parseBearer reads "n,,^Aauth=Bearer TOKEN^Akey=value^A^A".
func parseBearer(message string) (authorizationID, token string, ok bool) {
	authorizationID, pairs, ok := cutGS2(message)
	if !ok || !strings.HasPrefix(pairs, "\x01") || !strings.HasSuffix(pairs, "\x01\x01") {
		return "", "", false
	}
	found := 0
	for pair := range strings.SplitSeq(pairs, "\x01") {
		if value, isAuth := strings.CutPrefix(pair, "auth="); isAuth {
			scheme, rest, _ := strings.Cut(value, " ")
			token, ok = strings.TrimLeft(rest, " "), strings.EqualFold(scheme, "bearer")
			found++
		}
	}
	return authorizationID, token, ok && found == 1 && token != ""
}
