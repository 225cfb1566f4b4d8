package cluster

import (
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func TestACertificateIsJudgedByThePartOfItsLifeThatIsLeft(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Unix(1_800_000_000, 0)
	for _, tc := range []struct {
		life, left         time.Duration
		warnings, problems int
	}{
		{730 * day, 31 * day, 0, 0},
		{730 * day, 29 * day, 1, 0},
		{730 * day, 2 * day, 0, 1},
		{730 * day, -time.Second, 0, 1},
		{90 * day, 15 * day, 0, 0},
		{day, 4 * time.Hour, 0, 0},
		{day, 2 * time.Hour, 1, 0},
		{time.Hour, 15 * time.Minute, 0, 0},
		{time.Hour, time.Minute, 0, 1},
	} {
		c := exposure.Certificate{NotBefore: now.Add(tc.left - tc.life), NotAfter: now.Add(tc.left)}
		d := description{Certificates: []cluster.Certificate{{Node: 1, Certificate: c}}}
		d.noteCertificates(now)
		if len(d.Warnings) != tc.warnings || len(d.Problems) != tc.problems {
			t.Errorf("%v of %v are left: warnings %q, problems %q", tc.left, tc.life, d.Warnings, d.Problems)
		}
	}
}
