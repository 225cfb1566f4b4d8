package scram

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// ParseArgument reads a credential in the form of kafka-storage.sh format --add-scram:
//
//	SCRAM-SHA-256=[name=alice,password=secret]
//	SCRAM-SHA-512=[name=alice,iterations=8192,salt="BASE64",saltedpassword="BASE64"]
//
// A value in double quotes may contain commas. freshSalt is used if the text has no salt. No
// error repeats a value, since any of them may be a piece of the password.
func ParseArgument(text string, freshSalt []byte) (Credential, error) {
	name, list, _ := strings.Cut(strings.TrimSpace(text), "=")
	m, ok := ByName(name)
	if !ok {
		return Credential{}, fmt.Errorf("it must begin with %s= or %s=", SHA256, SHA512)
	}
	list, opened := strings.CutPrefix(list, "[")
	list, closed := strings.CutSuffix(list, "]")
	if !opened || !closed {
		return Credential{}, errors.New("the part after the mechanism must stand in [ and ]")
	}
	values, err := parseValues(list)
	if err != nil {
		return Credential{}, err
	}
	c := Credential{Mechanism: m, User: values["name"], Salt: freshSalt, Iterations: MinIterations}
	if c.User == "" {
		return Credential{}, errors.New("name is missing")
	}
	if v, ok := values["iterations"]; ok {
		if c.Iterations, err = strconv.Atoi(v); err != nil || c.Iterations < MinIterations || c.Iterations > MaxIterations {
			return Credential{}, fmt.Errorf("iterations must be a number from %d to %d", MinIterations, MaxIterations)
		}
	}
	if v, ok := values["salt"]; ok {
		if c.Salt, err = base64.StdEncoding.DecodeString(v); err != nil || len(c.Salt) == 0 {
			return Credential{}, errors.New("salt must be Base64, and not empty")
		}
	}
	if password := values["password"]; password != "" {
		return NewCredential(m, c.User, password, c.Salt, c.Iterations)
	}
	if values["saltedpassword"] == "" || values["salt"] == "" {
		return Credential{}, errors.New("it needs a password, or a saltedpassword with its salt")
	}
	salted, err := base64.StdEncoding.DecodeString(values["saltedpassword"])
	if err != nil || len(salted) != m.Size() {
		return Credential{}, fmt.Errorf("saltedpassword must be %d bytes in Base64", m.Size())
	}
	c.StoredKey, c.ServerKey = m.Keys(salted)
	return c, nil
}

// parseValues reads KEY=VALUE pairs with commas between them.
func parseValues(list string) (map[string]string, error) {
	values := map[string]string{}
	for n := 1; list != ""; n++ {
		key, rest, ok := strings.Cut(list, "=")
		switch key = strings.TrimSpace(key); key {
		case "name", "password", "salt", "saltedpassword", "iterations":
		default:
			ok = false
		}
		if !ok {
			return nil, fmt.Errorf("part %d is none of name=, password=, salt=, saltedpassword= and iterations=; "+
				"a value with a comma needs double quotes", n)
		}
		if _, twice := values[key]; twice {
			return nil, fmt.Errorf("%s is given twice", key)
		}
		values[key], list = cutValue(rest)
	}
	return values, nil
}

// cutValue returns the first value of a list, without its quotes, and what follows its comma.
func cutValue(list string) (value, rest string) {
	if quoted, ok := strings.CutPrefix(list, `"`); ok {
		if value, rest, ok = strings.Cut(quoted+",", `",`); ok {
			return value, strings.TrimSuffix(rest, ",")
		}
	}
	value, rest, _ = strings.Cut(list, ",")
	return value, rest
}
