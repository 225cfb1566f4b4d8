package moment

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

var noon = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

func noonIn(t *testing.T, zone string) time.Time {
	loc, err := time.LoadLocation(zone)
	if err != nil {
		t.Fatal(err)
	}
	return noon.In(loc)
}

func TestATimeMeansTheSameInEveryZone(t *testing.T) {
	for want, spellings := range map[string][]string{
		"2026-11-30T11:00:00.000Z": {
			"2026-11-30T11:00:00Z", "2026-11-30T11:00:00", "2026-11-30 11:00:00", "2026-11-30 11:00", "2026-11-30T11:00:00.000",
			"2026-11-30T13:00:00+02:00", "2026-11-30T12:00:00+0100", "2026-11-30 06:00:00-05", "2026-11-30 16:30 UTC+5:30",
			"2026-11-30 20:00:00.000 GMT+9", "2026-11-30 20:00:00 +0900 KST", "2026-11-30 20:00 Asia/Seoul", "2026-11-30 11:00:00,000 UTC",
			"1796036400", "@1796036400", "1796036400000", " @1796036400000 ", "1h", "@60m", "1 hour ago", "PT1H",
		},
		"2026-11-30T00:00:00.000Z": {"2026-11-30", "0.5d"},
		"2026-11-23T12:00:00.000Z": {"7d", "1w", "P7D", "6d24h"},
		"1970-01-01T00:00:01.000Z": {"@1000"},
		"2026-11-30T12:00:00.000Z": {"now", "0s"},
		"1970-01-01T00:00:00.000Z": {"0", "1970-01-01", "30000d"},
	} {
		for _, zone := range []string{"UTC", "Asia/Seoul", "America/New_York"} {
			for _, in := range spellings {
				if got, err := Parse(in, noonIn(t, zone)); err != nil || got.UTC().Format(Layout) != want {
					t.Errorf("in %s, %q is %v, %v; want %s", zone, in, got, err, want)
				}
			}
		}
	}
}

func TestSlipsAreRefusedWithTheirCause(t *testing.T) {
	for in, cause := range map[string]string{
		"":                               "is not a time",
		"yesterday":                      "is not a time",
		"01/02/2026":                     "is not a time",
		"-5m":                            "write 5m",
		"1000":                           "1970-01-01T00:00:01",
		"20261125":                       "write 2026-11-25",
		"202611252100":                   "write 2026-11-25T21:00:00Z",
		"1796036400000000":               "too large",
		"2026-25-11":                     "year, month, day",
		"1969-12-31":                     "before 1970",
		"2026-11-30T20:55:00":            "in 8 h 55 min",
		"2026-11-30 06:51:48.000":        "add Z or +09:00",
		"2026-11-30 06:00 CST":           "stands for several",
		"2026-10-25 02:30 Europe/Berlin": "+02:00 or +01:00",
		"2026-03-29 02:30 Europe/Berlin": "put forward",
		"1M":                             "minutes or months",
		"1y":                             "the units are",
		"99999999d":                      "too long",
	} {
		if got, err := Parse(in, noonIn(t, "Asia/Seoul")); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q is %v, %v; want an error with %q", in, got, err, cause)
		}
	}
}

func TestATimeIsDescribedWithZoneAndDistance(t *testing.T) {
	now := noonIn(t, "Asia/Seoul")
	for _, in := range []string{"2026-11-30 20:55 local", "2026-11-30 20:55 KST", "5m"} {
		at, err := Parse(in, now)
		if got, want := Describe(at, now), "2026-11-30T11:55:00.000Z (2026-11-30 20:55:00 +09:00, 5 min ago)"; err != nil || got != want {
			t.Errorf("%q: got %s, %v, want %s", in, got, err, want)
		}
	}
	at, err := ParseAny("2026-12-03 12:00:00.000", noon)
	if got, want := Describe(at, noon), "2026-12-03T12:00:00.000Z (in 3 days)"; err != nil || got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func TestANumberIsAnOffsetUnlessItCanOnlyBeATime(t *testing.T) {
	for in, want := range map[string]Place{
		"Earliest": {Start, 0}, "end": {End, 0}, "4,200": {Offset, 4200}, "-0": {Shift, 0}, "+7": {Shift, 7},
		"9999999999": {Offset, 9999999999}, "@1796036400": {Time, 1796036400000},
	} {
		if got, err := ParsePlace(in, noon); got != want || err != nil || got.CheckEnd(10, noon) != nil {
			t.Errorf("%q is %v, %v; want %v", in, got, err, want)
		}
	}
	for in, advice := range map[string]string{"1796036400000": "@1796036400000", "1796036400": "@1796036400", "20261125": "2026-11-25"} {
		p, _ := ParsePlace(in, noon)
		if err := p.CheckEnd(758, noon); err == nil || !strings.Contains(err.Error(), "write "+advice) {
			t.Errorf("%s beyond the end: %v", in, err)
		}
		if err := p.CheckEnd(p.N, noon); err != nil {
			t.Errorf("%s within the log: %v", in, err)
		}
	}
}

func FuzzGrammar(f *testing.F) {
	for _, s := range []string{"1h30.5m", "-2d", "P1DT2H", "2026-11-30 11:00:00.5 +01", "@1796036400", "1,000", "1.µs"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := ParseDuration(text)
		if again, againErr := ParseDuration(FormatDuration(d)); againErr != nil || again != d {
			t.Fatalf("%v is written as %s, which is %v, %v", d, FormatDuration(d), again, againErr)
		}
		if want, goErr := time.ParseDuration(text); goErr == nil && want.Abs() < 1<<62 && (err != nil || d != want) {
			t.Fatalf("%q is %v, %v, but %v in Go", text, d, err, want)
		}
		p, err := ParsePlace(text, noon)
		if err != nil || p.Kind != Time {
			return
		}
		shown, _, _ := strings.Cut(p.Describe(noon), " ")
		if again, err := ParsePlace(shown, noon); p.N < 0 || err != nil || again != p {
			t.Fatalf("%q is %v, shown as %s, which is %v, %v", text, p, shown, again, err)
		}
	})
}
