package config

import (
	"errors"
	"strconv"
)

const replaceAfterSetting = "broker.replace.after.ms"

// offOrASecond refuses a number that was meant as seconds or minutes, with which every restart would move replicas.
var offOrASecond = limit{words: "0, or at least 1000", check: func(v string) error {
	if ms, _ := strconv.ParseInt(trim(v), 10, 64); ms != 0 && ms < 1000 {
		return errors.New("must be 0 for never, or at least 1000 milliseconds")
	}
	return nil
}}
