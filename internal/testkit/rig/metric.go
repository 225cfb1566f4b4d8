package rig

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// Metric returns the value of a series, with its labels, from the admin listener at host:port. It
// asks as Superuser, which an open node ignores.
func Metric(ctx context.Context, admin, series string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+strings.TrimPrefix(admin, "http://")+"/metrics", nil)
	if err != nil {
		return "", err
	}
	req.SetBasicAuth(Superuser, PasswordOf(Superuser))
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		return "", err
	}
	_, rest, found := strings.Cut(string(page), "\n"+series+" ")
	if !found {
		return "", fmt.Errorf("%s/metrics (%s) does not show %s", admin, resp.Status, series)
	}
	value, _, _ := strings.Cut(rest, "\n")
	return value, nil
}
