package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/text/textfile"
)

// nearTimeout is for services on the machine itself. Outside of AWS nothing answers there.
const nearTimeout = 2 * time.Second

// near asks the services of the machine, without a proxy.
var near = &http.Client{Timeout: nearTimeout, Transport: &http.Transport{DisableKeepAlives: true}}

// ofMachine returns the credentials of the container's role, or else of the instance's.
func ofMachine(ctx context.Context) (Credentials, error) {
	if containerAddress() != "" {
		return ofContainer(ctx)
	}
	found, err := ofInstance(ctx)
	if err != nil {
		return found, fmt.Errorf("there is no AWS_ACCESS_KEY_ID, no default profile, and no role of a container or an instance (%w)", err)
	}
	return found, nil
}

func containerAddress() string {
	if path := os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); path != "" {
		return "http://169.254.170.2" + path
	}
	return os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
}

// ofContainer asks the agent of ECS or of EKS Pod Identity.
func ofContainer(ctx context.Context) (Credentials, error) {
	address := containerAddress()
	if address == "" {
		return Credentials{}, errors.New("the environment has no AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or AWS_CONTAINER_CREDENTIALS_FULL_URI")
	}
	if !private(address) {
		return Credentials{}, errors.New("AWS_CONTAINER_CREDENTIALS_FULL_URI must begin with https, or name this machine")
	}
	token := os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN")
	if file := os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); file != "" {
		text, err := textfile.ReadFile(file)
		if err != nil {
			return Credentials{}, err
		}
		token = strings.TrimSpace(string(text))
	}
	header := http.Header{}
	if token != "" {
		header.Set("Authorization", token)
	}
	body, err := ask(ctx, near, http.MethodGet, address, header, "")
	if err != nil {
		return Credentials{}, fmt.Errorf("the role of the container: %w", err)
	}
	return decode(body)
}

// private reports whether nobody else can read what is sent to an address.
func private(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	return u.Scheme == "https" || u.Hostname() == "localhost" || u.Hostname() == "fd00:ec2::23" || ip.IsLoopback() || ip.IsLinkLocalUnicast()
}

// ofInstance asks the metadata service of EC2, in its version 2.
func ofInstance(ctx context.Context) (Credentials, error) {
	if strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return Credentials{}, errors.New("AWS_EC2_METADATA_DISABLED is true")
	}
	service := strings.TrimRight(cmp.Or(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "http://169.254.169.254"), "/")
	token, err := ask(ctx, near, http.MethodPut, service+"/latest/api/token", http.Header{"X-Aws-Ec2-Metadata-Token-Ttl-Seconds": {"60"}}, "")
	if err != nil {
		return Credentials{}, err
	}
	header, roles := http.Header{"X-Aws-Ec2-Metadata-Token": {string(token)}}, service+"/latest/meta-data/iam/security-credentials/"
	role, err := ask(ctx, near, http.MethodGet, roles, header, "")
	if err != nil {
		return Credentials{}, err
	}
	body, err := ask(ctx, near, http.MethodGet, roles+url.PathEscape(strings.TrimSpace(string(role))), header, "")
	if err != nil {
		return Credentials{}, err
	}
	return decode(body)
}
